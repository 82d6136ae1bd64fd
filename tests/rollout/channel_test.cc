#include <gtest/gtest.h>

#include "agent/os/rollout/channel_index.h"
#include "agent/schema/codec.h"
#include "agent/tls/certificate.h"
#include "init/machine/signed_document.h"
#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

// A rack whose first machine is an arm64 one, and a channel that is imported.
class Channel : public testing::Test {
 protected:
  void SetUp() override {
    rack_.machines[0]->arch = "arm64";
    rack_.machines[0]->follower->look_again();
    rack_.servers.loop.run_for(10s);
  }

  void follow(const std::string& policy, const schema::RolloutSpec& spec = {}) {
    schema::ChannelRequest request;
    const tls::Certificate certificate = tls::make_certificate(key_.get(), {.subject = "channel"}).value();
    request.mutable_settings()->set_key(tls::write_pem(certificate.get()).value());
    request.mutable_settings()->set_policy(policy);
    request.mutable_settings()->set_interval(Duration(1min).count());
    *request.mutable_settings()->mutable_rollout() = spec;
    ASSERT_TRUE(rack_.call<Method::kChannelFollow>(request).ok());
  }

  std::string signed_index(const schema::ChannelIndex& index) const {
    const std::string text = machine::text_to_sign(schema::write_json(index));
    const std::string message = std::string(rollout::kIndexPreamble) + text;
    const std::unique_ptr<EVP_MD_CTX, tls::Freed<EVP_MD_CTX_free>> context(EVP_MD_CTX_new());
    std::array<unsigned char, 128> signature{};
    size_t size = signature.size();

    EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key_.get());
    EVP_DigestSign(context.get(), signature.data(), &size, reinterpret_cast<const unsigned char*>(message.data()),
                   message.size());
    return machine::with_signature(text, base64(std::as_bytes(std::span(signature).first(size))));
  }

  void offer(const std::string& version, Duration life = 24h) {
    schema::ChannelIndex index;
    index.set_format(1);
    index.set_name("stable");
    index.set_version(version);
    index.set_issued(rack_.servers.loop.wall().unix_ns);
    index.set_expires(index.issued() + life.count());
    for (const bool arm64 : {false, true}) {
      const std::string bytes = make_image({.version = version, .arm64 = arm64});
      ASSERT_TRUE(rack_.upload(bytes).ok());
      schema::ChannelImage& image = *index.add_images();
      image.set_arch(arm64 ? "arm64" : "x86-64");
      image.add_files()->set_sha256(digest_of(bytes));
      image.mutable_files(0)->set_size(bytes.size());
      digests_[image.arch()] = digest_of(bytes);
    }

    schema::ChannelRequest request;
    request.set_signed_index(signed_index(index));
    ASSERT_TRUE(rack_.call<Method::kChannelCheck>(request).ok());
    rack_.servers.loop.run_for(1min);
  }

  schema::ChannelReply status() { return rack_.call<Method::kChannelStatus>({}).value(); }
  int rollouts() { return rack_.call<Method::kRolloutList>({}).value().rollouts_size(); }

  Rack rack_{1};
  tls::Key key_ = tls::make_key().value();
  std::map<std::string, std::string> digests_;  // by architecture
};

TEST_F(Channel, OneRolloutCoversAMixedFleet) {
  follow("rollout");
  offer("2.0");
  ASSERT_EQ(status().state(), "rolling out") << status().problem();

  EXPECT_EQ(rack_.run_to_rest().rollout().status(), "complete");
  for (const auto& machine : rack_.machines) EXPECT_EQ(machine->runs.digest, digests_[machine->arch]);
  EXPECT_EQ(status().state(), "current");
  EXPECT_EQ(rollouts(), 1);
}

TEST_F(Channel, WaitsForItsPolicyItsWindowAndAValidIndex) {
  follow("announce");
  offer("2.0", 3min);
  EXPECT_EQ(status().state(), "available");

  schema::RolloutSpec leap_day;
  leap_day.set_window("0 3 29 2 *");
  leap_day.set_window_duration(Duration(1h).count());
  follow("rollout", leap_day);
  rack_.servers.loop.run_for(3min);

  follow("rollout");
  rack_.servers.loop.run_for(1min);
  EXPECT_TRUE(status().problem().contains("expired"));
  EXPECT_EQ(rollouts(), 0);
}

TEST_F(Channel, AFailedVersionIsNotTriedAgainButTheNextIs) {
  for (const auto& machine : rack_.machines) machine->trial = RackMachine::Trial::kFails;
  schema::RolloutSpec spec;
  spec.set_auto_revert(true);
  follow("rollout", spec);
  offer("2.0");
  ASSERT_EQ(rollouts(), 1);

  rack_.run_to_rest();
  rack_.servers.loop.run_for(3min);
  EXPECT_EQ(status().state(), "failed");
  EXPECT_EQ(rollouts(), 1);

  offer("2.1");
  EXPECT_EQ(rollouts(), 2);
}

}  // namespace
}  // namespace steppe::rollout_sim

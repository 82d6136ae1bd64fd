// Shows how little a second rollout carries, and what happens when its deltas fail.
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>

#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;

// All machines run version 2.0, whose extension the first one does not use.
class SmallUpdates : public testing::Test {
 protected:
  static constexpr uint64_t kChanged = 600'000;
  static constexpr uint64_t kOverhead = 20'000;

  SmallUpdates() {
    choose(*rack_.machines[0], {});
    EXPECT_TRUE(rack_.upload(extension_).ok());
    EXPECT_TRUE(rack_.publish(make_image({.extension = extension_, .content = content_})).ok());
    EXPECT_TRUE(rack_.start().ok());
    expect_all_done();

    rack_.uplink.carried = 0;
    for (const auto& machine : rack_.machines) machine->received = 0;
    spec_.set_image("3.0");
  }

  std::string noise(size_t size) {
    std::string bytes(size, '\0');
    rng_.fill(std::as_writable_bytes(std::span(bytes)));
    return bytes;
  }
  void choose(RackMachine& machine, const std::vector<std::string>& names) {
    machine.chosen = names;
    machine.follower->look_again();
    rack_.servers.loop.run_for(30s);
  }
  // Starts the rollout of 3.0, and returns the size of its image.
  uint64_t start_next() {
    const std::string image =
        make_image({.version = "3.0", .extension = extension_, .content = noise(kChanged) + content_});
    EXPECT_TRUE(rack_.publish(image).ok());
    EXPECT_TRUE(rack_.start(spec_).ok());
    return image.size();
  }
  RackMachine& first_to_receive(uint64_t bytes) {
    const auto has_them = [bytes](const auto& one) { return one->received >= bytes; };
    STEPPE_ASSERT(rack_.servers.run_until([&] { return std::ranges::any_of(rack_.machines, has_them); }, 1h));
    return **std::ranges::find_if(rack_.machines, has_them);
  }
  static void damage(const std::filesystem::path& path) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(static_cast<std::streamoff>(std::filesystem::file_size(path) * 3 / 4));
    file << "damage";
  }
  void expect_all_done() { EXPECT_EQ(rack_.run_to_rest().rollout().status_description(), "5 done"); }

  SeededRng rng_{1};
  std::string content_ = noise(2'000'000), extension_ = noise(900'000);
  Rack rack_{1};
  schema::RolloutSpec spec_;
};

TEST_F(SmallUpdates, TheChangeCrossesTheLinkOnce) {
  start_next();
  expect_all_done();

  EXPECT_LT(rack_.uplink.carried, kChanged + kOverhead);
  for (const auto& machine : rack_.machines) EXPECT_LT(machine->received, kChanged + kOverhead);
}

TEST_F(SmallUpdates, AnExtensionComesAsADeltaAndOnlyWhereItIsUsed) {
  extension_ += "a fix";
  ASSERT_TRUE(rack_.upload(extension_).ok());
  start_next();
  expect_all_done();
  EXPECT_TRUE(rack_.machines[0]->extensions.empty());
  EXPECT_EQ(rack_.machines[1]->extensions.back(), digest_of(extension_));
  EXPECT_LT(rack_.machines[1]->received, kChanged + kOverhead);

  choose(*rack_.machines[0], {"gpu"});
  EXPECT_EQ(rack_.machines[0]->extensions, std::vector{digest_of(extension_)});
}

TEST_F(SmallUpdates, AMachineThatWouldLoseAnExtensionIsSkipped) {
  extension_.clear();
  start_next();

  const schema::RolloutReply end = rack_.run_to_rest();
  EXPECT_EQ(end.rollout().nodes().at("skipped"), 4);
  EXPECT_TRUE(end.nodes(0).reason().starts_with("it would lose the extension gpu")) << end.nodes(0).reason();
  EXPECT_EQ(rack_.machines[0]->runs.version, "3.0");
}

// RackMachine::stage() checks the digest of every file that reaches a slot.
TEST_F(SmallUpdates, ADamagedDeltaNeverReachesASlot) {
  spec_.set_bandwidth(50'000);
  const uint64_t size = start_next();
  const RackMachine& canary = first_to_receive(1);
  for (const auto& file : std::filesystem::recursive_directory_iterator(rack_.folder)) {
    if (file.path().parent_path().filename() == "deltas") damage(file.path());
  }

  expect_all_done();
  EXPECT_GT(canary.received, size + kChanged);
}

TEST_F(SmallUpdates, ADamagedBaseCostsTheWholeFileAndAGarblingNeighbourASecondDelta) {
  RackMachine& unlucky = *rack_.machines[1];
  damage(unlucky.file_of(unlucky.runs.digest));
  for (const auto& machine : rack_.machines) machine->garbles = true;
  const uint64_t size = start_next();

  expect_all_done();
  EXPECT_GT(unlucky.received, size);
  EXPECT_LT(rack_.machines[4]->received, 2 * (kChanged + kOverhead));
}

TEST_F(SmallUpdates, ADeltaResumesAfterAPowerCutAndInAnotherRollout) {
  spec_.set_bandwidth(2'000);
  start_next();
  const RackMachine& canary = first_to_receive(kChanged / 4);
  for (const auto& machine : rack_.machines) machine->power_off(cluster::End::kPowerCut, 10s);
  first_to_receive(kChanged / 2);

  schema::RolloutChangeRequest abort;
  abort.set_rollout_id("latest");
  ASSERT_TRUE(rack_.call<endpoint::Method::kRolloutAbort>(abort).ok());
  rack_.run_to_rest();
  rack_.servers.loop.run_for(20min);
  ASSERT_LT(canary.received, kChanged);

  spec_.clear_bandwidth();
  ASSERT_TRUE(rack_.start(spec_).ok());
  expect_all_done();
  EXPECT_LT(canary.received, kChanged + kOverhead);
}

}  // namespace
}  // namespace steppe::rollout_sim

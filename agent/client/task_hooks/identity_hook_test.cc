#include "agent/client/task_hooks/identity_hook.h"

#include "agent/client/task_sources/sources_test_world.h"

namespace steppe::client::test {
namespace {

class IdentityHookTest : public SourcesWorld {
 protected:
  IdentityHookTest() {
    merge(task(), R"(identities { name: "cloud" env: true file: true ttl: 3600000000000
                                  change_mode: "signal" change_signal: "SIGHUP" })");
    servers_.open_task_api = [this](const kernel::Beneath&, std::stop_token stop) {
      return Result<io::Task<void>>(serve(std::move(stop)));
    };
  }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_identity_hook(context, input(), new_sources(context), &servers_);
  }

  io::Task<void> serve(std::stop_token stop) {
    ++sockets_;
    (void)co_await io::sleep_for(loop_, 24h, stop);
    --sockets_;
  }

  int sockets_ = 0;
};

TEST_F(IdentityHookTest, PrepareGivesTheTokenAndRenewsItAtHalfItsLife) {
  start();
  EXPECT_EQ(env_.variables["NOMAD_TOKEN_cloud"], "cloud-1");
  EXPECT_EQ(read("secrets/nomad_cloud.jwt"), "cloud-1");
  EXPECT_THAT(env_.variables["NOMAD_UNIX_ADDR"], testing::EndsWith("/secrets/api.sock"));

  loop_.run_for(29min);
  EXPECT_TRUE(signals_.empty());
  loop_.run_for(8min);
  EXPECT_EQ(read("secrets/nomad_cloud.jwt"), "cloud-2");
  EXPECT_THAT(signals_, testing::ElementsAre("SIGHUP"));
}

TEST_F(IdentityHookTest, AWrongRequestFailsTheTask) {
  servers_.answer = Error(Code::kInvalid, "no such identity");
  EXPECT_TRUE(fails_with(prepare(), Code::kInvalid, "identity: no such identity"));
}

TEST_F(IdentityHookTest, WithoutServersARestartUsesTheTokenUntilItIsDue) {
  start();
  servers_.answer = away_;
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(env_.variables["NOMAD_TOKEN_cloud"], "cloud-1");

  loop_.run_for(40min);
  const auto pending = begin_prepare();
  loop_.run_for(5min);
  EXPECT_FALSE(pending->has_value());
  EXPECT_THAT(events_, testing::ElementsAre(testing::HasSubstr("Waiting: ")));
  servers_.answer = {};
  EXPECT_TRUE(finish(pending).ok());
}

TEST_F(IdentityHookTest, AfterAKillTheFilesAgeDecidesTheRenewal) {
  start();
  const Duration real_now = std::chrono::system_clock::now().time_since_epoch();
  loop_.shift_wall(real_now - Duration(loop_.wall().unix_ns) + 25min);
  recover();

  loop_.run_for(1min);
  EXPECT_EQ(sockets_, 1);
  EXPECT_TRUE(signals_.empty());
  loop_.run_for(11min);
  EXPECT_EQ(read("secrets/nomad_cloud.jwt"), "cloud-2");
}

TEST_F(IdentityHookTest, TheSocketOutlastsAttemptsUntilRelease) {
  start();
  start();
  EXPECT_EQ(sockets_, 1);

  release();
  EXPECT_EQ(sockets_, 0);
  EXPECT_EQ(scope_->running(), 0u);
}

}  // namespace
}  // namespace steppe::client::test

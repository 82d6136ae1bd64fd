#include "agent/client/task_hooks/vault_hook.h"

#include "agent/client/task_sources/sources_test_world.h"

namespace steppe::client::test {
namespace {

class VaultHookTest : public SourcesWorld {
 protected:
  VaultHookTest() { merge(task(), R"(vault { role: "shop" })"); }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    const std::shared_ptr<TaskSources> sources = new_sources(context);
    sources_ = sources.get();
    return make_vault_hook(context, input(), sources);
  }

  void follow_secret() { sources_->want(TaskSources::Reader::kTemplates, {VaultRequest{"database/creds/shop"}}); }

  TaskSources* sources_ = nullptr;  // the hook's
};

TEST_F(VaultHookTest, PrepareGivesATokenThatIsRenewedForAsLongAsTheTaskLives) {
  start();
  EXPECT_EQ(env_.variables["VAULT_TOKEN"], "token-1");
  EXPECT_EQ(read("secrets/vault_token"), "token-1");

  loop_.run_for(1h);
  EXPECT_TRUE(vault_.is_valid("token-1"));
  EXPECT_EQ(vault_.logins, 1);
  EXPECT_TRUE(restarts_.empty());
}

TEST_F(VaultHookTest, ATokenThatCannotBeRenewedIsLeftAloneAlsoByTheNextAgent) {
  vault_.renewable = false;
  start();
  loop_.run_for(1h);
  recover();
  loop_.run_for(1h);
  EXPECT_EQ(vault_.logins, 1);
  EXPECT_TRUE(restarts_.empty());
}

TEST_F(VaultHookTest, ATokenThatEndedWhileTheMachineSleptIsReplacedAtOnce) {
  start();
  vault_.expire("token-1");
  loop_.shift_wall(24h);
  loop_.run_for(25s);
  EXPECT_EQ(vault_.logins, 2);
}

TEST_F(VaultHookTest, TheJobMayKeepTheTokenFromTheTask) {
  merge(task(), "vault { env: false disable_file: true }");
  start();
  EXPECT_TRUE(env_.variables.empty());
  EXPECT_FALSE(std::filesystem::exists(path_of("secrets/vault_token")));
}

TEST_F(VaultHookTest, ASealedVaultIsWaitedForAndARefusalFailsTheAttempt) {
  vault_.answer = Error(Code::kInvalid, "role not found");
  EXPECT_TRUE(fails_with(prepare(), Code::kUnavailable, "vault: role not found"));

  vault_.answer = Error(Code::kUnavailable, "Vault is sealed");
  const auto pending = begin_prepare();
  loop_.run_for(5min);
  EXPECT_EQ(events_with("Waiting: Vault is sealed"), 1u);
  vault_.answer = {};
  EXPECT_TRUE(finish(pending).ok());
}

TEST_F(VaultHookTest, AShortOutageLeavesTheTaskAlone) {
  start();
  vault_.answer = away_;
  loop_.run_for(40s);
  vault_.answer = {};
  loop_.run_for(10min);
  EXPECT_EQ(vault_.logins, 1);
  EXPECT_TRUE(restarts_.empty());
}

TEST_F(VaultHookTest, ARevokedTokenIsReplacedAndItsSecretsAreReadAgain) {
  start();
  follow_secret();
  loop_.run_for(1s);
  vault_.expire("token-1");
  loop_.run_for(1min);
  EXPECT_EQ(read("secrets/vault_token"), "token-2");
  EXPECT_EQ(env_.variables["VAULT_TOKEN"], "token-2");
  EXPECT_EQ(restarts_.size(), 1u);
  EXPECT_EQ(vault_.reads, 2);
}

TEST_F(VaultHookTest, TheTokenAndItsLeasesOutliveAKill) {
  start();
  follow_secret();
  loop_.run_for(5min);

  EXPECT_EQ(recover().variables["VAULT_TOKEN"], "token-1");
  follow_secret();
  loop_.run_for(1h);
  EXPECT_TRUE(vault_.is_valid("token-1"));
  EXPECT_TRUE(vault_.is_valid("lease-1"));
  EXPECT_EQ(vault_.reads, 1);
  EXPECT_TRUE(restarts_.empty());
}

TEST_F(VaultHookTest, ReleaseRevokesTheTokenAndARevivedTaskGetsANewOne) {
  start();
  release();
  EXPECT_FALSE(vault_.is_valid("token-1"));
  EXPECT_EQ(scope_->running(), 0u);

  start();
  loop_.run_for(10min);
  EXPECT_TRUE(vault_.is_valid("token-2"));
}

}  // namespace
}  // namespace steppe::client::test

#include "agent/client/task_hooks/secrets_hook.h"

#include "agent/client/task_sources/sources_test_world.h"

namespace steppe::client::test {
namespace {

class SecretsHookTest : public SourcesWorld {
 protected:
  SecretsHookTest() { merge(task(), R"(secrets { name: "db" provider: "nomad" path: "/app/db/" } templates {})"); }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_secrets_hook(context, input(), new_sources(context));
  }
};

TEST_F(SecretsHookTest, PrepareWaitsForTheVariableAndKeepsItOutOfTheEnvironment) {
  const auto pending = begin_prepare();
  loop_.run_for(1min);
  EXPECT_EQ(events_with("Missing: "), 1u);

  servers_.put("app/db", "hunter2");
  ASSERT_TRUE(finish(pending).ok());
  EXPECT_EQ(env_.secrets["secret.db.value"], "hunter2");
  EXPECT_TRUE(env_.variables.empty());
}

TEST_F(SecretsHookTest, ADenialIsWaitedOutAndAnUnknownProviderIsNot) {
  servers_.deny("app/db");
  const auto pending = begin_prepare();
  loop_.run_for(1min);
  EXPECT_EQ(events_with("Permission denied"), 1u);
  servers_.put("app/db", "hunter2");
  EXPECT_TRUE(finish(pending).ok());

  task().mutable_secrets(0)->set_provider("aws");
  EXPECT_TRUE(fails_with(prepare(), Code::kUnsupported, "aws"));
}

TEST_F(SecretsHookTest, WithoutServersARestartUsesWhatWasRead) {
  servers_.put("app/db", "hunter2");
  start();
  servers_.answer = away_;
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(env_.secrets["secret.db.value"], "hunter2");
}

TEST_F(SecretsHookTest, ADenialAfterAKillIsReportedAndOutlived) {
  servers_.put("app/db", "hunter2");
  start();
  servers_.deny("app/db");
  EXPECT_TRUE(recover().incomplete);
  loop_.run_for(5min);
  EXPECT_TRUE(env_.incomplete);
  EXPECT_EQ(events_with("Templates are not updated"), 1u);

  servers_.put("app/db", "hunter3");
  loop_.run_for(1min);
  EXPECT_FALSE(env_.incomplete);
  EXPECT_EQ(env_.secrets["secret.db.value"], "hunter3");
}

TEST_F(SecretsHookTest, ReleaseForgetsTheValues) {
  servers_.put("app/db", "hunter2");
  start();
  release();

  servers_.answer = away_;
  const auto pending = begin_prepare();
  loop_.run_for(5min);
  EXPECT_FALSE(pending->has_value());
}

TEST_F(SecretsHookTest, PrepareWaitsForAMissingItemAndNamesTheOthers) {
  (*task().mutable_env())["PASSWORD"] = "${secret.db.password}";
  servers_.put("app/db", "hunter2", "pasword");
  const auto pending = begin_prepare();
  loop_.run_for(1min);
  EXPECT_FALSE(pending->has_value());
  EXPECT_EQ(events_with(R"(the item "password" of the variable app/db: it has only "pasword")"), 1u);

  servers_.put("app/db", "hunter2", "password");
  ASSERT_TRUE(finish(pending).ok());
  EXPECT_EQ(env_.secrets["secret.db.password"], "hunter2");
}

TEST_F(SecretsHookTest, ARestartWaitsForADeletedItemOfTheGroupsMeta) {
  (*group().mutable_meta())["word"] = "${secret.db.value}";
  servers_.put("app/db", "hunter2");
  start();

  servers_.put("app/db", "hunter2", "other");
  const auto pending = begin_prepare();
  loop_.run_for(1min);
  EXPECT_FALSE(pending->has_value());
  EXPECT_EQ(events_with(R"(the item "value")"), 1u);
}

TEST_F(SecretsHookTest, AWaitShowsItsNewestError) {
  servers_.answer = away_;
  const auto pending = begin_prepare();
  loop_.run_for(5min);
  servers_.answer = Error(Code::kUnavailable, "the certificate has expired");
  loop_.run_for(5min);

  EXPECT_EQ(events_with("connection refused"), 1u);
  EXPECT_EQ(events_with("the certificate has expired"), 1u);
}

}  // namespace
}  // namespace steppe::client::test

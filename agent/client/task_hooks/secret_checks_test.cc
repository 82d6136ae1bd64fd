#include "agent/client/task_hooks/secret_checks.h"

#include "agent/client/hooks/hook_test_world.h"

namespace steppe::client::test {
namespace {

class SecretCheckTest : public TaskHookWorld {
 protected:
  SecretCheckTest() { merge(task(), R"(secrets { name: "db" })"); }

  std::unique_ptr<TaskHook> make(const TaskHookContext&) override { return make_secret_check_hook(input()); }
};

TEST_F(SecretCheckTest, AStoredJobWithAWrongLabelFails) {
  (*task().mutable_env())["WORD"] = "${secret.bd.word}";
  EXPECT_TRUE(fails_with(prepare(), Code::kInvalid, "${secret.bd.word}"));
}

TEST_F(SecretCheckTest, AnExpressionThatStaysTextFails) {
  (*task().mutable_config())["args"].mutable_list()->add_items()->set_text("${uper(secret.db.word)}");
  EXPECT_TRUE(fails_with(prepare(), Code::kInvalid, "cannot be evaluated"));
}

TEST_F(SecretCheckTest, MetaWithTheSecretOfAnotherTaskIsLeftOut) {
  (*group().mutable_meta())["word"] = "${secret.other.word}";
  EXPECT_FALSE(find_missing_item(input(), {}));
  EXPECT_FALSE(input().env().lookup("NOMAD_META_word"));
}

}  // namespace
}  // namespace steppe::client::test

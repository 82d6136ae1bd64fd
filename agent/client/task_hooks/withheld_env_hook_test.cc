#include "agent/client/task_hooks/withheld_env_hook.h"

#include "agent/client/hooks/hook_test_world.h"

namespace steppe::client::test {
namespace {

class WithheldEnvHookTest : public TaskHookWorld {
 protected:
  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_withheld_env_hook(context, input(), {"FLOOR", "OWN", "PWD", "RACK", "SITE", "ZONE"});
  }
};

TEST_F(WithheldEnvHookTest, EachWayToUseAVariableIsNamedAlsoForARunningTask) {
  task().add_templates()->set_embedded_tmpl(R"({{ env "SITE" }} {{ env "OWN" }})");
  (*task().mutable_env())["RACK"] = "${RACK}";
  (*task().mutable_env())["OWN"] = "mine";
  (*task().mutable_config())["command"].set_text("echo $FLOOR $PWD $ZONES ZONE");

  start();
  recover();
  loop_.run_for(100ms);
  EXPECT_EQ(events_with("does not pass FLOOR, RACK, SITE of"), 2U);
}

TEST_F(WithheldEnvHookTest, AContainersShellNeverHadThem) {
  task().set_driver("docker");
  facts_.driver.isolation = drivers::Isolation::kImage;
  task().add_templates()->set_embedded_tmpl("echo ${SITE}");
  (*task().mutable_config())["command"].set_text("echo $SITE");
  EXPECT_EQ(make(context()), nullptr);
}

}  // namespace
}  // namespace steppe::client::test

#include "agent/client/task_hooks/container_config_hook.h"

#include "agent/client/hooks/hook_test_world.h"
#include "agent/client/task_hooks/hook_test_driver.h"

namespace steppe::client::test {
namespace {

class ContainerConfigHookTest : public TaskHookWorld {
 protected:
  ContainerConfigHookTest() { facts_.driver.isolation = drivers::Isolation::kImage; }

  std::unique_ptr<TaskHook> make(const TaskHookContext&) override {
    return make_container_config_hook(input(), &driver_);
  }

  ParsingDriver driver_;
};

TEST_F(ContainerConfigHookTest, PrepareParsesOnceAndNamesMappedPorts) {
  merge(node_, R"(attributes { key: "cpu.numcores" value: "4" } node_resources { cpu { cpu_shares: 8000 } })");
  Result<HookOutput> output = prepare();
  ASSERT_TRUE(output.ok());
  EXPECT_EQ(driver_.looks, 1);
  EXPECT_EQ(output->container.value_or(drivers::Container()).mhz_per_core, 2000);
  EXPECT_THAT(output->process_env, testing::ElementsAre(testing::Pair("NOMAD_PORT_web_ui", "8080")));
}

TEST_F(ContainerConfigHookTest, AWrongBlockFailsTheTaskAtOnce) {
  merge(task(), R"(config { key: "bad" value { text: "x" } })");
  const Result<HookOutput> output = prepare();
  ASSERT_TRUE(fails_with(output, Code::kInvalid, "bad: unknown key"));
  EXPECT_EQ(hook().failure_event(output.error()).type, event::kDriverFailure);
}

TEST_F(ContainerConfigHookTest, ARunningContainerIsNotJudgedAgainAfterAKill) {
  start();
  EXPECT_FALSE(recover().incomplete);
  EXPECT_EQ(driver_.looks, 1);
}

TEST_F(ContainerConfigHookTest, AfterReleaseTheBlockIsReadAnew) {
  start();
  release();
  merge(task(), R"(config { key: "bad" value { text: "x" } })");
  EXPECT_TRUE(fails_with(prepare(), Code::kInvalid));
}

}  // namespace
}  // namespace steppe::client::test

#include "agent/client/task_hooks/validation_hook.h"

#include "agent/client/context/client_context.h"
#include "agent/client/hooks/hook_test_world.h"
#include "agent/client/task_hooks/hook_test_driver.h"

namespace steppe::client::test {
namespace {

class ValidationHookTest : public TaskHookWorld {
 protected:
  std::unique_ptr<TaskHook> make(const TaskHookContext&) override { return make_validation_hook(named_, users_); }

  ParsingDriver driver_;
  const drivers::Driver* named_ = &driver_;
  UserRules users_{.denied = {"root"}, .checked_drivers = {"fake"}};
};

TEST_F(ValidationHookTest, PrepareLeavesAContainersBlockToALaterHook) {
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(driver_.looks, 1);

  facts_.driver.isolation = drivers::Isolation::kImage;
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(driver_.looks, 1);
}

TEST_F(ValidationHookTest, ADeniedUserIsRefusedByNameAndByNumber) {
  for (const char* user : {"root", "0", "00:users"}) {
    task().set_user(user);
    EXPECT_TRUE(fails_with(prepare(), Code::kDenied, "is disabled")) << user;
  }
}

TEST_F(ValidationHookTest, AMissingDriverIsNamed) {
  named_ = nullptr;
  const Result<HookOutput> output = prepare();
  ASSERT_TRUE(fails_with(output, Code::kInvalid, "driver \"fake\" is not on this node"));
  EXPECT_EQ(hook().failure_event(output.error()).type, event::kFailedValidation);
}

TEST_F(ValidationHookTest, NewRulesSpareARecoveredTaskUntilItsNextStart) {
  task().set_user("app");
  start();
  users_.denied.insert("app");
  recover();
  loop_.run_for(1s);
  EXPECT_TRUE(failures_.empty());

  release();
  EXPECT_TRUE(fails_with(prepare(), Code::kDenied, "is disabled"));
}

}  // namespace
}  // namespace steppe::client::test

#include "agent/client/task_hooks/validation_hook.h"

#include <format>

#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

class ValidationHook final : public TaskHook {
 public:
  ValidationHook(const drivers::Driver* driver, const UserRules& users) : driver_(driver), users_(users) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    const std::string& driver = input.task->driver();
    if (driver_ == nullptr) co_return Error(Code::kInvalid, std::format("driver \"{}\" is not on this node", driver));

    const TaskEnv env = input.env();
    const std::string user = env.replace(input.task->user());
    if (!users_.allows(driver, user))
      co_return Error(Code::kDenied, std::format("running as user \"{}\" is disabled", user));

    // A container's is checked after the templates, whose variables it may use (container_config_hook.h).
    if (!input.is_container()) STEPPE_CO_TRY_VOID(driver_->validate(env.config(*input.task)));
    co_return HookOutput();
  }

  TaskEvent failure_event(const Error& error) const override {
    return event::with_driver_cause(event::with_detail(event::kFailedValidation, "validation_error", error.message()),
                                    error);
  }

 private:
  const drivers::Driver* driver_;
  const UserRules& users_;
};

}  // namespace

std::unique_ptr<TaskHook> make_validation_hook(const drivers::Driver* driver, const UserRules& users) {
  return std::make_unique<ValidationHook>(driver, users);
}

}  // namespace steppe::client

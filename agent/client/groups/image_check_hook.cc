#include "agent/client/groups/image_check_hook.h"

#include <format>

#include "agent/model/groups/task_check.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"

namespace steppe::client {
namespace {

// It has Docker's form, and is in the task's directory.
constexpr const char* kImageCheckFile = "private/healthcheck.json";

std::string image_check_json(const drivers::HealthCommand& command) {
  schema::OciHealthCheck check;
  check.add_test("CMD");
  check.mutable_test()->Add(command.argv.begin(), command.argv.end());
  check.set_interval(command.interval_ns);
  check.set_timeout(command.timeout_ns);
  check.set_retries(command.retries);
  return schema::write_json(check);
}

class ImageCheckHook final : public TaskHook {
 public:
  ImageCheckHook(const TaskHookContext& context, const TaskInput& input, std::shared_ptr<ImageChecks> checks)
      : context_(context), key_(input.alloc->id(), input.name()), checks_(std::move(checks)) {}
  ImageCheckHook(const ImageCheckHook&) = delete;
  ~ImageCheckHook() override { checks_->erase(key_); }

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    const drivers::HealthCommand command = input.container ? input.container->process.health : drivers::HealthCommand();
    if (model::asks_for_check(*input.task)) {
      (*checks_)[key_] = command;
      STEPPE_CO_TRY_VOID(
          co_await context_.files.store({input.name(), kImageCheckFile}, Secret(image_check_json(command))));
    } else if (!command.argv.empty() && !input.prepared_once) {
      TaskEvent event = driver_message(std::format(
          R"(The image's HEALTHCHECK is not run. Set {} in the task's meta: "image" runs it, and "off" hides this note)",
          job_settings::kCheck.key));
      event.details[model::kImageCheckUnused] = "true";
      context_.task.emit_event(std::move(event));
    }
    co_return HookOutput();
  }

  io::Task<HookEnv> recover(const TaskInput& input) override {
    if (!model::asks_for_check(*input.task)) co_return HookEnv();

    const Result<std::string> text = co_await context_.files.read({input.name(), kImageCheckFile}, Bytes::mib(8));
    schema::OciHealthCheck check;
    const Result<> read = text.ok() ? schema::read_json(*text, &check) : Result<>(text.error());
    if (read.ok()) (*checks_)[key_] = model::health_command_of(check);
    else context_.logger.warn("the image's HEALTHCHECK is unknown until the task restarts", {{"error", read.error()}});
    co_return HookEnv();
  }

 private:
  const TaskHookContext context_;
  const ImageChecks::key_type key_;
  const std::shared_ptr<ImageChecks> checks_;
};

}  // namespace

std::unique_ptr<TaskHook> make_image_check_hook(const TaskHookContext& context, const TaskInput& input,
                                                std::shared_ptr<ImageChecks> checks) {
  if (!input.is_container() || model::task_check_of(*input.task).source == model::TaskCheck::Source::kOff)
    return nullptr;
  return std::make_unique<ImageCheckHook>(context, input, std::move(checks));
}

}  // namespace steppe::client

#include "agent/client/task_hooks/dispatch_hook.h"

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

class DispatchHook final : public TaskHook {
 public:
  explicit DispatchHook(const TaskHookContext& context) : context_(context) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    TaskFile file = without_dots({input.name() + "/local", input.env().replace(input.task->dispatch_payload().file())});
    const Result<bool> written = co_await context_.files.write(std::move(file), Secret(input.alloc->job().payload()));
    if (!written.ok()) co_return written.error().wrap("dispatch_payload");
    co_return HookOutput();
  }

 private:
  const TaskHookContext context_;
};

}  // namespace

std::unique_ptr<TaskHook> make_dispatch_hook(const TaskHookContext& context, const TaskInput& input) {
  if (input.task->dispatch_payload().file().empty()) return nullptr;
  return std::make_unique<DispatchHook>(context);
}

}  // namespace steppe::client

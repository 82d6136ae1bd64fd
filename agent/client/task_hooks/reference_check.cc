#include "agent/client/task_hooks/reference_check.h"

#include <format>
#include <set>
#include <string>

#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

class ReferenceCheckHook final : public TaskHook {
 public:
  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    // The file of a mesh proxy may name variables that only Nomad's Envoy has, and the built-in proxy ignores them.
    if (input.started_at.unix_ns != 0 || !input.task->kind().empty()) co_return HookOutput();

    std::set<std::string> unknown;
    (void)input.env().config(*input.task, &unknown);
    if (unknown.empty()) co_return HookOutput();
    co_return Error(
        Code::kInvalid,
        std::format("config: this node and task have no ${{{0}}}. To pass that text on, write $$${{{0}}} in "
                    "the job file",
                    *unknown.begin()));
  }

  TaskEvent failure_event(const Error& error) const override {
    return event::with_detail(event::kFailedValidation, "validation_error", error.message());
  }
};

}  // namespace

std::unique_ptr<TaskHook> make_reference_check_hook() { return std::make_unique<ReferenceCheckHook>(); }

}  // namespace steppe::client

// The part of AllocRunner that its services use.
#include <algorithm>

#include "agent/client/alloc/alloc_runner.h"
#include "agent/client/containers/container_host.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::client {

const TaskSnapshot& AllocRunner::snapshot_of(const std::string& task) const {
  static const TaskSnapshot kNever;
  const auto found = std::ranges::find(tasks_, task, &TaskRunner::name);
  return found == tasks_.end() ? kNever : (*found)->snapshot();
}

TaskEnv AllocRunner::environment_of(const std::string& task) const {
  const auto found = std::ranges::find(tasks_, task, &TaskRunner::name);
  if (found != tasks_.end()) return (*found)->environment();
  EnvMap network;
  if (context_.containers != nullptr) context_.containers->add_variables(*alloc_, network);
  return TaskEnv({*alloc_, schema::Task::default_instance(), *context_.node, context_.region, {}, {}, network, {}});
}

io::Task<Result<std::unique_ptr<drivers::ExecSession>>> AllocRunner::exec_in(std::string task,
                                                                             drivers::ExecRequest request) {
  TaskRunner* runner = task.empty() && tasks_.size() == 1 ? tasks_[0].get() : this->task(task);
  if (runner == nullptr)
    co_return Error(Code::kInvalid, "a script check needs `task`, the name of a task of its group");
  co_return co_await runner->exec(std::move(request));
}

void AllocRunner::restart_unhealthy(const std::string& task, std::string reason) {
  for (const auto& runner : tasks_) {
    if (task.empty() || runner->name() == task) runner->restart_unhealthy(reason);
  }
}

void AllocRunner::tell(const std::string& task, std::string message) {
  for (const auto& runner : tasks_) {
    if (task.empty() || runner->name() == task)
      runner->record(event::with_message(event::kTaskSetup, to_utf8(message)));
  }
}

void AllocRunner::start_services() {
  if (context_.services == nullptr) return;
  services_.emplace(*context_.services, static_cast<ServiceOwner&>(*this), scope_);
  if (recovering_ && !stop_asked_ && !finished()) services_->step(AllocServices::Life::kRecovered);
}

void AllocRunner::step_services() {
  using Life = AllocServices::Life;
  if (!services_) return;
  services_->step(finished()                            ? Life::kFinished
                  : stop_asked_ || machine_->stopping() ? Life::kStopping
                                                        : Life::kRunning);
}

}  // namespace steppe::client

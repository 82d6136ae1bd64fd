#include "agent/cli/compose/service_restarts.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/blocking_reads.h"
#include "agent/cli/compose/local_project.h"
#include "agent/model/update_kind.h"
#include "init/io/scope.h"

namespace steppe::cli {
namespace {

// A node answers a restart when the task runs again, or after 30 seconds. An agent takes 100 connections of one address.
constexpr size_t kRestartsTogether = 64;
// The servers hear of a start a moment after its node has answered. The new process must not be killed meanwhile.
constexpr Duration kReportDelay = std::chrono::seconds(1);

class Restarts {
 public:
  Restarts(Context& context, const schema::Job& job, std::vector<DueRestart> due, std::optional<Duration> timeout)
      : context_(context), job_(job), timeout_(timeout), scope_(context.loop()) {
    for (DueRestart& one : due) {
      const std::string group = one.alloc.task_group();
      compose::Names after = compose::with_dependencies(job, {group});
      after.erase(group);
      restarts_.push_back({std::move(one.alloc), std::move(one.tasks), std::move(after)});
    }
  }

  io::Task<Result<>> run() {
    Result<> outcome = co_await follow();
    co_await scope_.join();
    co_return outcome;
  }

 private:
  struct Restart {
    schema::AllocListStub before;
    compose::Names tasks;  // that have not started again yet
    compose::Names after;  // groups
    std::optional<MonoTime> begun = {}, answered = {}, kill_at = {};
  };

  MonoTime now() const { return context_.loop().now(); }

  io::Task<Result<>> follow() {
    BlockingRead watch(context_, project_path(job_.id()) + "/allocations", "Allocations");
    while (begin_due()) {
      // An answer of a node does not end the query, so it is short.
      MonoTime until = now() + kReportDelay;
      for (const Restart& restart : restarts_) {
        if (restart.kill_at && *restart.kill_at > now()) until = std::min(until, *restart.kill_at);
      }

      schema::JobAllocationsReply reply;
      STEPPE_CO_TRY_VOID(co_await watch.next(reply, until));
      STEPPE_CO_TRY_VOID(refusal_);

      std::vector<io::Task<Result<>>> kills;
      for (Restart& restart : restarts_) {
        if (restart.begun) STEPPE_CO_TRY_VOID(look_at(restart, reply, kills));
      }
      (void)co_await run_together(context_.loop(), std::move(kills), kWritesTogether);
    }
    co_return refusal_;
  }

  // Returns false when all have started again.
  bool begin_due() {
    compose::Names unfinished;
    size_t under_way = 0;
    for (const Restart& restart : restarts_) {
      if (!restart.tasks.empty()) unfinished.insert(restart.before.task_group());
      if (!restart.tasks.empty() && restart.begun && !restart.answered) ++under_way;
    }

    const auto is_unfinished = [&](const std::string& group) { return unfinished.contains(group); };
    for (Restart& restart : restarts_) {
      if (restart.begun || under_way == kRestartsTogether || std::ranges::any_of(restart.after, is_unfinished))
        continue;

      restart.begun = now();
      if (timeout_) restart.kill_at = now() + shutdown_delay(restart) + std::max(*timeout_, kReportDelay);
      scope_.spawn(ask_node(restart));
      ++under_way;
    }
    return !unfinished.empty();
  }

  // Only a restart of the whole allocation revives a task.
  static bool is_of_whole_alloc(const Restart& restart) {
    const auto is_dead = [&](const std::string& task) { return state_of_task(restart.before, task).state() == "dead"; };
    return std::ssize(restart.tasks) >= restart.before.task_states_size() ||
           std::ranges::any_of(restart.tasks, is_dead);
  }

  // The node first takes the group's services out of the catalogue.
  Duration shutdown_delay(const Restart& restart) const {
    const schema::TaskGroup* group = model::find_group(job_, restart.before.task_group());
    const bool is_delayed = group != nullptr && !group->services().empty() && is_of_whole_alloc(restart);
    return Duration(is_delayed ? group->shutdown_delay() : 0);
  }

  // "" stands for all tasks.
  io::Task<Result<>> request_restart(std::string alloc_id, std::string task) {
    schema::AllocRestartRequest request;
    request.set_all_tasks(task.empty());
    request.set_task_name(task);
    co_return co_await context_.put_into(std::format("/v1/client/allocation/{}/restart", alloc_id), {}, request,
                                         nullptr);
  }

  io::Task<void> ask_node(Restart& restart) {
    std::vector<io::Task<Result<>>> requests;
    for (const std::string& task : is_of_whole_alloc(restart) ? compose::Names{""} : restart.tasks)
      requests.push_back(request_restart(restart.before.id(), task));

    const Result<> done = co_await run_together(context_.loop(), std::move(requests), kWritesTogether);
    restart.answered = now();
    if (!done.ok() && refusal_.ok()) refusal_ = done.error().wrap(restart.before.task_group());
  }

  Result<> look_at(Restart& restart, const schema::JobAllocationsReply& reply, std::vector<io::Task<Result<>>>& kills) {
    const auto found = std::ranges::find(reply.allocations(), restart.before.id(), &schema::AllocListStub::id);
    const auto& alloc = found == reply.allocations().end() ? schema::AllocListStub::default_instance() : *found;
    std::erase_if(restart.tasks, [&](const std::string& task) {
      const int64_t started_at = state_of_task(alloc, task).started_at();
      return started_at != 0 && started_at != state_of_task(restart.before, task).started_at();
    });
    if (restart.answered && now() < *restart.answered + kReportDelay) return {};

    const bool is_late = restart.kill_at && now() >= *restart.kill_at;
    if (is_late) restart.kill_at.reset();
    for (const std::string& task : restart.tasks) {
      const schema::TaskState& state = state_of_task(alloc, task);
      if ((restart.answered && state.failed()) || alloc.desired_status() != "run" ||
          now() > *restart.begun + kStartLimit)
        return {Code::kUnavailable, std::format("{} has not started again", task)};
      if (is_late && state.state() == "running") kills.push_back(kill_task(context_, alloc.id(), task));
    }
    return {};
  }

  Context& context_;
  const schema::Job& job_;
  const std::optional<Duration> timeout_;
  std::vector<Restart> restarts_;
  Result<> refusal_;  // the first of a node
  io::Scope scope_;
};

}  // namespace

io::Task<Result<>> restart_services(Context& context, const schema::Job& job, std::vector<DueRestart> due,
                                    std::optional<Duration> timeout) {
  Restarts restarts(context, job, std::move(due), timeout);
  co_return co_await restarts.run();
}

}  // namespace steppe::cli

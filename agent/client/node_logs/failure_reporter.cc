#include "agent/client/node_logs/failure_reporter.h"

#include "agent/logs/marks.h"
#include "agent/logs/search.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "init/io/backoff.h"

namespace steppe::client {
namespace {

constexpr size_t kMostWaitingFailures = 1000;
constexpr Duration kReportLimit = std::chrono::seconds(30);

bool exited_badly(const TaskEvent& exit) {
  return std::ranges::any_of(exit.details, [](const auto& detail) {
    return (detail.first == "exit_code" || detail.first == "signal") && detail.second != "0";
  });
}

// (blocks)
std::string read_last_lines(const std::string& alloc_dir, const schema::TaskFailure& failure, size_t stream) {
  schema::NodeOutputRequest request;
  request.set_until(failure.time());  // the task may run again by now
  request.mutable_search()->set_limit(logs::kFailureLines);
  request.mutable_search()->set_stream(std::string(logs::kStreamNames[stream]));

  const logs::Source source{.alloc_id = failure.alloc_id(), .task = failure.task(), .ended = true};
  const auto found = logs::search(alloc_dir, {source}, request, [] { return false; });
  if (!found.ok()) return {};

  std::string text;
  for (const schema::OutputLine& line : found->frame().lines()) text += line.text() + "\n";
  return logs::failure_excerpt(text);
}

bool may_succeed_later(Code code) {
  return code != Code::kInvalid && code != Code::kNotFound && code != Code::kDenied && code != Code::kUnsupported;
}

}  // namespace

const TaskEvent* last_failed_exit(const TaskSnapshot& task) {
  const TaskEvent* found = nullptr;
  bool requested = false;
  for (const TaskEvent& one : task.events) {
    if (one.type == event::kStarted) requested = false;
    if (one.type == event::kKilling || one.type == event::kRestartSignaled) requested = true;
    if (one.type == event::kTerminated && (task.failed || (!requested && exited_badly(one)))) found = &one;
  }
  return found;
}

void FailureReporter::look_at(const AllocRunner& alloc) {
  const std::string& id = alloc.alloc().id();
  for (const auto& task : alloc.tasks()) {
    const TaskEvent* exit = last_failed_exit(task->snapshot());
    if (exit == nullptr || waiting_.size() >= kMostWaitingFailures) continue;
    if (std::exchange(seen_[id][task->name()], exit->time) == exit->time) continue;

    schema::TaskFailure& failure = waiting_[id + "/" + task->name()];
    failure.set_alloc_id(id);
    failure.set_task(task->name());
    failure.set_time(exit->time.unix_ns);
    failure.set_reason(logs::failure_excerpt(exit->display()));
    queued_.pulse();
  }
}

io::Task<endpoint::Outcome<>> FailureReporter::report(schema::TaskFailure failure, std::stop_token stop) {
  io::Loop& loop = client_.loop();
  schema::TaskFailureReport request;
  request.set_node_id(client_.node().id());
  request.set_secret_id(client_.node().secret_id());
  request.mutable_write()->set_region(client_.context().region);
  *request.mutable_failure() = co_await io::run_blocking(loop, [&] {
    failure.set_standard_output(read_last_lines(client_.alloc_dir(), failure, 0));
    failure.set_standard_error(read_last_lines(client_.alloc_dir(), failure, 1));
    return failure;
  });

  endpoint::CallContext context{.home = &loop,
                                .token = Secret(request.secret_id()),
                                .peer = {.role = endpoint::CertificateRole::kClient},
                                .deadline = io::Deadline::in(loop, kReportLimit, std::move(stop))};
  STEPPE_CO_TRY_VOID(co_await servers_.call(endpoint::Method::kLogsReportFailure, request, std::move(context)));
  co_return endpoint::Outcome<>();
}

io::Task<void> FailureReporter::run(std::stop_token stop) {
  io::Backoff backoff(client_.loop(), rng_, {std::chrono::milliseconds(500), kReportLimit});
  while (!stop.stop_requested()) {
    if (waiting_.empty()) {
      (void)co_await queued_.wait({.stop = stop});
      continue;
    }

    auto next = waiting_.extract(waiting_.begin());
    const endpoint::Outcome<> sent = co_await report(next.mapped(), stop);
    if (!sent.ok()) client_.context().logger.debug("a failure's last lines are not stored", {{"error", sent.error()}});
    if (sent.ok() || !may_succeed_later(sent.error().code())) {
      backoff.reset();
      continue;
    }

    waiting_.insert(std::move(next));  // unless the task has failed again
    (void)co_await backoff.wait(stop);
  }
}

}  // namespace steppe::client

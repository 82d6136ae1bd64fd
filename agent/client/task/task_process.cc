#include "agent/client/task/task_process.h"

#include "agent/client/context/leftovers.h"

namespace steppe::client {
namespace {

using StartResult = Result<std::unique_ptr<drivers::Task>>;

// A start may fill a volume from an image, and a destroy removes a container's writable layer.
constexpr Duration kStartLimit = std::chrono::minutes(10), kDestroyLimit = std::chrono::minutes(10);
constexpr Duration kDriverCallLimit = std::chrono::seconds(30);
constexpr Duration kLeaveGrace = std::chrono::seconds(2);

Error no_answer(const Error& error) {
  return {error.code(), "the driver does not answer: a share or disk that the task uses may hang"};
}

}  // namespace

// The guard is a copy because the task may be collected while a reader of its statistics waits.
template <class F, class R>
io::Task<R> TaskProcess::ask(io::HangGuard guard, F call) {
  if (!task_) co_return Error(Code::kUnavailable, "the task is not running");

  auto work = [task = task_, call = std::move(call)]() mutable { return call(*task); };
  R result = co_await guard.run(std::move(work), io::Deadline::in(loop_, kDriverCallLimit, gone_.get_token()));
  if (!result.ok() && guard.stuck()) co_return no_answer(result.error());
  co_return result;
}

std::optional<drivers::TaskHandle> TaskProcess::handle() const {
  return task_ ? std::optional(task_->handle()) : std::nullopt;
}

io::Task<Result<>> TaskProcess::start(drivers::TaskConfig config) {
  starting_ = std::stop_source();
  const std::stop_callback relay(gone_.get_token(), [this] { starting_.request_stop(); });

  auto work = [driver = driver_, config = std::move(config)]() mutable { return driver->start(std::move(config)); };
  std::function<void(StartResult)> undo = [&loop = loop_, leaving = leaving_](StartResult late) {
    if (late.ok() && !*leaving) loop.run_on_spare_thread([task = *std::move(late)] { (void)task->destroy(); }, [] {});
  };
  const io::Deadline deadline = io::Deadline::in(loop_, kStartLimit, starting_.get_token());
  StartResult started = co_await starts_.run(std::move(work), deadline, std::move(undo));

  if (!started.ok()) co_return starts_.stuck() ? no_answer(started.error()) : started.error();
  task_ = *std::move(started);
  co_return Result<>();
}

io::Task<Result<>> TaskProcess::recover(std::optional<drivers::TaskHandle> handle, std::string id) {
  auto work = [driver = driver_, handle = std::move(handle), id = std::move(id)] {
    return handle ? driver->recover(*handle) : driver->recover_attempt(id);
  };
  const io::Deadline deadline = io::Deadline::in(loop_, kDestroyLimit, gone_.get_token());
  STEPPE_CO_TRY(task_, co_await starts_.run(std::move(work), deadline));
  co_return Result<>();
}

io::Task<uint64_t> TaskProcess::last_attempt(std::string alloc_id, std::string task) {
  // It only lists the agent's own run directory.
  return io::run_blocking(loop_, [driver = driver_, alloc_id = std::move(alloc_id), task = std::move(task)] {
    return client::last_attempt(*driver, alloc_id, task);
  });
}

io::Task<Result<TaskExit>> TaskProcess::wait(std::stop_token stop) {
  const std::shared_ptr<drivers::Task> task = task_;
  STEPPE_CO_TRY_VOID(co_await io::wait_ready(loop_, task->wait_fd(), io::Readiness::kReadable, {.stop = stop}));

  const Result<drivers::ExitResult> exit = task->reap();
  if (!exit.ok()) co_return TaskExit{.code = 1, .error = exit.error().message()};
  co_return TaskExit{exit->code, exit->signal, exit->oom_killed, exit->error, exit->lease_ended};
}

io::Task<Result<>> TaskProcess::stop(int signal, Duration grace) {
  return ask(signals_, [signal, grace](drivers::Task& task) { return task.stop(signal, grace); });
}

io::Task<Result<>> TaskProcess::kill() {
  return ask(kills_, [](drivers::Task& task) { return task.kill(); });
}

io::Task<Result<>> TaskProcess::signal(int number) {
  return ask(signals_, [number](drivers::Task& task) { return task.signal(number); });
}

io::Task<Result<>> TaskProcess::pause(MonoTime until) {
  return ask(signals_, [until](drivers::Task& task) { return task.pause(until); });
}

io::Task<Result<>> TaskProcess::resume() {
  return ask(signals_, [](drivers::Task& task) { return task.resume(); });
}

io::Task<Result<>> TaskProcess::extend_lease(MonoTime end) {
  return ask(signals_, [end](drivers::Task& task) { return task.extend_lease(end); });
}

io::Task<Result<drivers::TaskStats>> TaskProcess::stats() {
  return ask(readings_, [](drivers::Task& task) { return task.stats(); });
}

io::Task<Result<>> TaskProcess::write_logs(MonoTime until) {
  return ask(readings_, [until](drivers::Task& task) { return task.write_logs(until); });
}

io::Task<Result<kernel::Fd>> TaskProcess::held_socket() {
  return ask(signals_, [](drivers::Task& task) { return task.held_socket(); });
}

io::Task<Result<std::unique_ptr<drivers::ExecSession>>> TaskProcess::exec(drivers::ExecRequest request) {
  return ask(commands_,
             [request = std::move(request)](drivers::Task& task) mutable { return task.exec(std::move(request)); });
}

io::Task<Result<>> TaskProcess::destroy(std::shared_ptr<drivers::Task> ended) {
  // An allocation that is being removed has left already, and still waits for this.
  const io::Deadline deadline = gone_.stop_requested() ? io::Deadline::in(loop_, kDriverCallLimit)
                                                       : io::Deadline::in(loop_, kDestroyLimit, gone_.get_token());
  io::HangGuard guard(loop_);
  co_return co_await guard.run([ended = std::move(ended)] { return ended->destroy(); }, deadline);
}

void TaskProcess::leave() {
  if (std::exchange(*leaving_, true)) return;
  loop_.start_timer(loop_.now() + kLeaveGrace, [gone = gone_]() mutable { gone.request_stop(); });
}

}  // namespace steppe::client

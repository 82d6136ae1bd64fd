#pragma once

#include <memory>
#include <optional>
#include <string>

#include "agent/client/lifecycle/task_machine.h"
#include "drivers/api/driver.h"
#include "init/io/hang_guard.h"

namespace steppe::client {

// A task's current attempt in its driver. Any call of a driver may hang with a share that the task uses, so each has a
// deadline and runs on a spare thread. Loop thread only.
class TaskProcess {
 public:
  // `driver` is null on a node that lacks it; then nothing but exists(), handle() and leave() is called.
  TaskProcess(io::Loop& loop, drivers::Driver* driver) : loop_(loop), driver_(driver) {}

  bool exists() const { return task_ != nullptr; }
  std::optional<drivers::TaskHandle> handle() const;
  const std::vector<std::string>& warnings() const { return task_->warnings(); }
  std::string host_notice() const { return task_->host_notice(); }

  // A start that is given up, at the deadline or by give_up_start(), is undone if it succeeds after all.
  io::Task<Result<>> start(drivers::TaskConfig config);
  void give_up_start() { starting_.request_stop(); }

  // Takes hold of an attempt that an earlier agent began: by its handle, or without one by its id. kNotFound or kInvalid:
  // nothing of it is left. After any other error it may still run.
  io::Task<Result<>> recover(std::optional<drivers::TaskHandle> handle, std::string id);
  // The highest attempt of which the driver holds something; 0: none.
  io::Task<uint64_t> last_attempt(std::string alloc_id, std::string task);

  // Requires exists(). kCancelled when stopped first.
  io::Task<Result<TaskExit>> wait(std::stop_token stop);

  // These are kUnavailable unless exists().
  io::Task<Result<>> stop(int signal, Duration grace);
  io::Task<Result<>> kill();
  io::Task<Result<>> signal(int number);
  io::Task<Result<>> pause(MonoTime until);
  io::Task<Result<>> resume();
  io::Task<Result<>> extend_lease(MonoTime end);
  io::Task<Result<drivers::TaskStats>> stats();
  io::Task<Result<>> write_logs(MonoTime until);
  io::Task<Result<kernel::Fd>> held_socket();
  io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec(drivers::ExecRequest request);

  // Lets go of the attempt, for destroy().
  std::shared_ptr<drivers::Task> take() { return std::exchange(task_, nullptr); }
  io::Task<Result<>> destroy(std::shared_ptr<drivers::Task> ended);

  // The agent leaves: calls that do not return within a moment are given up, and what they start is kept.
  void leave();

 private:
  // Runs `call` with the attempt.
  template <class F, class R = std::invoke_result_t<F&, drivers::Task&>>
  io::Task<R> ask(io::HangGuard guard, F call);

  io::Loop& loop_;
  drivers::Driver* driver_;
  std::shared_ptr<drivers::Task> task_;

  // One for each purpose: a command that hangs must not hold up a kill.
  io::HangGuard starts_{loop_}, signals_{loop_}, kills_{loop_}, readings_{loop_}, commands_{loop_};
  std::stop_source starting_{std::nostopstate}, gone_;
  std::shared_ptr<bool> leaving_ = std::make_shared<bool>(false);
};

}  // namespace steppe::client

#include "agent/client/backups/node_backups.h"

#include <fcntl.h>

#include <cerrno>
#include <format>

#include "agent/client/task/task_runner.h"
#include "agent/volumes/restic/gateway.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/scratch.h"
#include "agent/volumes/restic/version.h"
#include "agent/volumes/standby.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr Duration kAnswerWait = std::chrono::seconds(10), kOrderLease = std::chrono::minutes(1);
constexpr size_t kCommandErrorBytes = 400;

Result<kernel::Fd> duplicate_of(int fd) {
  kernel::Fd copy(::fcntl(fd, F_DUPFD_CLOEXEC, 0));
  if (!copy.valid()) return Error::from_errno(errno, "duplicate the command's pipe");
  return copy;
}

}  // namespace

void NodeBackups::serve(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kClientBackupOrder>(node_.loop, std::bind_front(&NodeBackups::take_order, this));
}

// Before the first run, removes the temporary files that an earlier agent left.
io::Task<void> NodeBackups::remove_leftovers() {
  const Result<io::Permits::Held> turn = co_await removing_.take();
  if (std::exchange(has_removed_leftovers_, true)) co_return;

  const Result<> removed = co_await restic::remove_scratch(node_.loop, scratch());
  if (!removed.ok() && removed.error().code() != Code::kNotFound)
    node_.logger.warn("the temporary files of earlier backups stay", {{"error", removed.error()}});
}

io::Task<endpoint::Outcome<>> NodeBackups::take_order(const schema::BackupOrder& order, const endpoint::Call& call,
                                                      schema::BackupProgress& progress) {
  if (!node_.allocs_known || node_.client->stop.stop_requested())
    co_return Error(Code::kUnavailable, "the agent is starting or stopping");
  if (order.action() == schema::BackupOrder::STOP) {
    if (const auto run = runs_.find(order.ticket()); run != runs_.end()) run->second->stop.request_stop();
    co_return endpoint::Outcome<>();
  }
  if (!order.poll()) STEPPE_CO_TRY_VOID(co_await restic_.check(call.deadline().stop));
  if (node_.client->stop.stop_requested()) co_return Error(Code::kUnavailable, "the agent is stopping");
  if (order.action() == schema::BackupOrder::PROBE) co_return endpoint::Outcome<>();

  if (!runs_.contains(order.ticket())) {
    if (order.poll()) co_return Error(Code::kNotFound, "the agent has restarted while restic was running");
    runs_[order.ticket()] = std::make_shared<Run>(node_.loop);
    node_.client->spawn(supervise(order, runs_[order.ticket()]));
  }

  const std::shared_ptr<Run> run = runs_[order.ticket()];
  run->asked_at = node_.loop.now();
  (void)co_await run->ended.wait(io::Deadline::in(node_.loop, kAnswerWait, call.deadline().stop));
  progress.set_done(run->ended.is_set());
  // With the error's own code, the leader might take it for a lost call and ask again.
  if (!run->result.ok()) co_return Error(Code::kIo, to_utf8(run->result.error().message()));
  co_return endpoint::Outcome<>();
}

// The result is kept for as long as the leader asks, since an answer may be lost.
io::Task<void> NodeBackups::supervise(schema::BackupOrder order, std::shared_ptr<Run> run) {
  io::Scope work(node_.loop);
  work.spawn(carry_out(order, *run, run->stop.get_token()));
  while (node_.loop.now() < run->asked_at + kOrderLease) {
    if (!(co_await io::sleep_until(node_.loop, run->asked_at + kOrderLease, node_.client->stop)).ok()) break;
  }
  run->stop.request_stop();
  co_await work.join();
  runs_.erase(order.ticket());
}

io::Task<void> NodeBackups::carry_out(const schema::BackupOrder& order, Run& run, std::stop_token stop) {
  co_await remove_leftovers();

  schema::MomentRequest request;
  const bool reads_backup = order.action() != schema::BackupOrder::SAVE;
  const bool is_known = schema::BackupOrder::Action_IsValid(order.action());
  if (!is_known || !request.ParseFromString(order.moment()) ||
      (reads_backup && !restic::is_object_id(order.backup().id())))
    run.result = Error(Code::kInvalid, "the leader's order is malformed");
  else if (order.backup().dump()) run.result = co_await run_in_task(order, stop);
  else if (reads_backup) run.result = co_await fetch_files(order, request.instance(), stop);
  else run.result = co_await save_files(order, request, stop);
  run.ended.set();
}

io::Task<Result<schema::BackupObjectReply>> NodeBackups::ask_leader(std::string ticket, RestorePace* pace,
                                                                    schema::BackupObjectRequest step,
                                                                    io::Deadline deadline) {
  step.set_ticket(std::move(ticket));
  const auto reply = co_await node_.call<endpoint::Method::kBackupObject>(step, deadline);
  if (!reply.ok()) co_return Error(reply.error());
  if (pace != nullptr) STEPPE_CO_TRY_VOID(co_await pace->admit((*reply)->ByteSizeLong(), deadline.stop));
  co_return std::move(**reply);
}

NodeBackups::Done NodeBackups::run_restic(const schema::BackupOrder& order, restic::Run run, std::stop_token stop,
                                          RestorePace* pace) {
  run.password = Secret(order.password());
  run.scratch = scratch();
  STEPPE_CO_TRY_VOID(co_await restic::run_on(node_.loop, node_.client->context.rng,
                                             std::bind_front(&NodeBackups::ask_leader, this, order.ticket(), pace),
                                             std::move(run), {.stop = std::move(stop)}));
  co_return Result<>();
}

NodeBackups::Done NodeBackups::save_files(const schema::BackupOrder& order, schema::MomentRequest request,
                                          std::stop_token stop) {
  request.clear_max_bytes();
  STEPPE_CO_TRY(const HomeCopies::Moment moment, co_await copies_.take_for_backup(std::move(request), stop));
  restic::Run run{.arguments = restic::backup_arguments(order.backup()), .directory = moment.directory};
  co_return co_await run_restic(order, std::move(run), stop);
}

NodeBackups::Done NodeBackups::fetch_files(const schema::BackupOrder& order, schema::InstanceName instance,
                                           std::stop_token stop) {
  STEPPE_CO_TRY(HomeCopies::Filling filling, co_await copies_.begin_fill(instance, HomeCopies::Base::kEmpty, stop));
  restic::Run run{.arguments = {"restore", "--quiet", "--no-lock", "--target", filling.directory, order.backup().id()}};
  STEPPE_CO_TRY(const restic::Version version, co_await restic::installed_version(node_.loop, stop));
  if (version >= restic::kFirstWithSparseRestore) run.arguments.emplace_back("--sparse");
  RestorePace pace(node_.loop, filling.directory);
  STEPPE_CO_TRY_VOID(co_await run_restic(order, std::move(run), stop, &pace));
  STEPPE_CO_TRY_VOID(Result<>(pace.written()));

  STEPPE_CO_TRY(const schema::MomentManifest manifest, co_await copies_.complete_fill(std::move(filling), stop));
  if (volumes::instance_key(manifest.instance()) != volumes::instance_key(instance))
    co_return Error(Code::kCorrupt, "the backup is of another instance");
  co_return Result<>();
}

NodeBackups::Done NodeBackups::pipe_dump(const schema::BackupOrder& order, drivers::ExecSession& session,
                                         std::stop_token stop) {
  const bool saves = order.action() == schema::BackupOrder::SAVE;
  restic::Run run;
  if (saves) {
    session.close_stdin();
    run.arguments = restic::backup_arguments(order.backup());
    STEPPE_CO_TRY(run.input, duplicate_of(session.stdout_fd()));
  } else {
    run.arguments = {"dump", "--quiet", "--no-lock", order.backup().id(), restic::kDumpName};
    STEPPE_CO_TRY(run.output, duplicate_of(session.stdin_fd()));
  }

  std::string errors, ignored;
  io::Scope readers(node_.loop);
  readers.spawn(restic::collect_output(node_.loop, session.stderr_fd(), errors, kCommandErrorBytes, readers.token()));
  if (!saves) readers.spawn(restic::collect_output(node_.loop, session.stdout_fd(), ignored, 0, readers.token()));
  const Result<> piped = co_await run_restic(order, std::move(run), stop);

  // The load command sees the end of its input only after the whole dump. If restic has failed, the command is killed,
  // unless it has ended first and is the cause.
  if (piped.ok() && !saves) session.close_stdin();
  const io::Deadline until =
      piped.ok() ? io::Deadline{.stop = stop} : io::Deadline::in(node_.loop, std::chrono::seconds(1), stop);
  const Result<> ended = co_await io::wait_ready(node_.loop, session.wait_fd(), io::Readiness::kReadable, until);
  readers.request_stop();
  co_await readers.join();
  if (!ended.ok()) co_return piped.ok() ? ended : piped;

  STEPPE_CO_TRY(const drivers::ExitResult exit, session.reap());
  if (exit.success()) co_return piped;
  co_return Error(Code::kIo, std::format("the {} command ended with code {}: {}", saves ? "dump" : "load", exit.code,
                                         trim(errors)));
}

NodeBackups::Done NodeBackups::run_in_task(const schema::BackupOrder& order, std::stop_token stop) {
  const auto alloc = node_.client->allocs.find(order.alloc_id());
  TaskRunner* task = alloc == node_.client->allocs.end() ? nullptr : alloc->second->task(order.task());
  if (task == nullptr) co_return Error(Code::kNotFound, std::format("task \"{}\" does not run here", order.task()));

  drivers::ExecRequest command;
  command.argv = {order.command().begin(), order.command().end()};
  STEPPE_CO_TRY(std::unique_ptr<drivers::ExecSession> session, co_await task->exec(std::move(command)));
  const Result<> piped = co_await pipe_dump(order, *session, stop);

  // A command that is left running is killed and waited for.
  co_await io::run_blocking(node_.loop, [&session] {
    session.reset();
    return true;
  });
  co_return piped;
}

}  // namespace steppe::client

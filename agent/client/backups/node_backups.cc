#include "agent/client/backups/node_backups.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <format>

#include "agent/client/task/task_runner.h"
#include "agent/volumes/moment/manifest_file.h"
#include "agent/volumes/restic/gateway.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/restoring.h"
#include "agent/volumes/restic/scratch.h"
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

// Returns the order's first source. Without any, that is its own repository and backup.
schema::BackupSource first_source_of(const schema::BackupOrder& order) {
  if (!order.sources().empty()) return order.sources(0);
  schema::BackupSource source;
  *source.mutable_backup() = order.backup();
  source.set_ticket(order.ticket());
  source.set_password(order.password());
  return source;
}

bool is_well_formed(const schema::BackupOrder& order) {
  if (order.action() == schema::BackupOrder::SAVE || order.action() == schema::BackupOrder::SAMPLE) return true;
  const auto has_id = [](const schema::BackupSource& source) { return restic::is_object_id(source.backup().id()); };
  return schema::BackupOrder::Action_IsValid(order.action()) && has_id(first_source_of(order)) &&
         std::ranges::all_of(order.sources(), has_id);
}

// (blocks)
Result<> write_ordered_manifest(const std::string& directory, const std::string& bytes,
                                const schema::InstanceName& instance) {
  schema::MomentManifest manifest;
  if (!manifest.ParseFromString(bytes)) return {Code::kInvalid, "the leader's manifest is malformed"};
  *manifest.mutable_instance() = instance;
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  return volumes::write_manifest(tree, manifest);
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
  *progress.mutable_part() = *run->result;
  progress.mutable_skipped_files()->Assign(run->skipped_files.begin(), run->skipped_files.end());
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

  if (!is_well_formed(order)) {
    run.result = Error(Code::kInvalid, "the leader's order is malformed");
  } else if (order.action() == schema::BackupOrder::TRY) {
    run.result = co_await try_restore(order, stop);
  } else {
    const Result<> done = co_await save_or_restore(order, stop);
    if (!done.ok()) run.result = done.error();
  }
  run.ended.set();
}

NodeBackups::Done NodeBackups::save_or_restore(schema::BackupOrder order, std::stop_token stop) {
  schema::MomentRequest request;
  if (!request.ParseFromString(order.moment())) co_return Error(Code::kInvalid, "the leader's order is malformed");

  if (order.action() == schema::BackupOrder::SAMPLE) co_return co_await save_sample(order, stop);
  if (order.action() == schema::BackupOrder::FETCH_BESIDE)
    co_return co_await fetch_beside(order, request.instance(), stop);
  if (order.backup().dump()) co_return co_await run_in_task(order, stop);
  if (order.action() == schema::BackupOrder::SAVE) co_return co_await save_files(order, request, stop);
  co_return co_await fetch_files(order, request.instance(), stop);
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

restic::Runner NodeBackups::runner(const schema::BackupSource& source, std::stop_token stop, RestorePace* pace) {
  return [this, source, stop = std::move(stop), pace](restic::Run run) {
    run.password = Secret(source.password());
    run.scratch = scratch();
    return restic::run_on(node_.loop, node_.client->context.rng,
                          std::bind_front(&NodeBackups::ask_leader, this, source.ticket(), pace), std::move(run),
                          {.stop = stop});
  };
}

NodeBackups::Done NodeBackups::run_restic(const schema::BackupOrder& order, restic::Run run, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(co_await runner(first_source_of(order), std::move(stop))(std::move(run)));
  co_return Result<>();
}

NodeBackups::Done NodeBackups::save_sample(const schema::BackupOrder& order, std::stop_token stop) {
  std::vector<std::byte> content(restic::kSampleBytes.count);
  node_.client->context.rng.fill(content);
  STEPPE_CO_TRY(const std::string directory,
                co_await restic::make_scratch(node_.loop, node_.client->context.rng, scratch()));

  const auto write = [&]() -> Result<> {
    STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
    return tree.write("sample", content, 0600);
  };
  Result<> saved = co_await io::run_blocking(node_.loop, write);
  restic::Run run{.arguments = restic::backup_arguments(order.backup()), .directory = directory};
  if (saved.ok()) saved = co_await run_restic(order, std::move(run), stop);
  STEPPE_CO_TRY_VOID(co_await restic::remove_scratch(node_.loop, directory));
  co_return saved;
}

io::Task<Result<schema::BackupTrialPart>> NodeBackups::try_restore(const schema::BackupOrder& order,
                                                                   std::stop_token stop) {
  restic::Extraction extraction{.backup = order.backup()};
  STEPPE_CO_TRY(extraction.directory, co_await restic::make_scratch(node_.loop, node_.client->context.rng, scratch()));

  RestorePace pace(node_.loop, extraction.directory);
  auto part = co_await restic::try_restore(node_.loop, runner(first_source_of(order), stop, &pace), extraction,
                                           order.part(), stop);
  STEPPE_CO_TRY_VOID(co_await restic::remove_scratch(node_.loop, extraction.directory));
  STEPPE_CO_TRY_VOID(Result<>(pace.written()));
  co_return part;
}

NodeBackups::Done NodeBackups::save_files(const schema::BackupOrder& order, schema::MomentRequest request,
                                          std::stop_token stop) {
  STEPPE_CO_TRY(const HomeCopies::Moment moment, co_await copies_.take_for_backup(std::move(request), stop));
  const auto& skipped = moment.manifest.skipped_files();
  runs_.at(order.ticket())->skipped_files.assign(skipped.begin(), skipped.end());

  schema::Backup backup = order.backup();
  backup.set_partial(!moment.manifest.left_out().empty());
  restic::Run run{.arguments = restic::backup_arguments(backup), .directory = moment.directory};
  co_return co_await run_restic(order, std::move(run), stop);
}

// A dump is one file, and gets a directory of the same name.
NodeBackups::Done NodeBackups::fetch_source(const schema::BackupSource& source, std::string directory,
                                            std::stop_token stop) {
  restic::Extraction extraction{.backup = source.backup(), .directory = directory};
  if (source.backup().dump()) extraction.directory += std::format("/{}", restic::kDumpName);
  for (const std::string& name : source.directories()) extraction.paths.push_back("/" + name);

  RestorePace pace(node_.loop, directory);
  STEPPE_CO_TRY_VOID(co_await restic::restore_files(node_.loop, runner(source, stop, &pace), extraction, stop));
  co_return Result<>(pace.written());
}

NodeBackups::Done NodeBackups::fetch_files(const schema::BackupOrder& order, schema::InstanceName instance,
                                           std::stop_token stop) {
  STEPPE_CO_TRY(HomeCopies::Filling filling, co_await copies_.begin_fill(instance, HomeCopies::Base::kEmpty, stop));
  if (order.sources().empty()) {
    STEPPE_CO_TRY_VOID(co_await fetch_source(first_source_of(order), filling.directory, stop));
  } else {
    for (const schema::BackupSource& source : order.sources())
      STEPPE_CO_TRY_VOID(co_await fetch_source(source, filling.directory, stop));
    auto describe = std::bind_front(write_ordered_manifest, filling.directory, order.manifest(), instance);
    STEPPE_CO_TRY_VOID(co_await copies_.disk_of(instance).run(std::move(describe), {.stop = stop}));
  }

  STEPPE_CO_TRY(const schema::MomentManifest manifest, co_await copies_.complete_fill(std::move(filling), stop));
  if (volumes::instance_key(manifest.instance()) != volumes::instance_key(instance))
    co_return Error(Code::kCorrupt, "the backup is of another instance");
  co_return Result<>();
}

// The files pass through a copy under a name that no instance has, so the instance's standby copy stays.
NodeBackups::Done NodeBackups::fetch_beside(const schema::BackupOrder& order, schema::InstanceName instance,
                                            std::stop_token stop) {
  instance.set_name(instance.name() + " (beside)");
  schema::StandbyOrder step;
  *step.mutable_instance() = instance;
  step.set_id(Uuid::random(node_.client->context.rng).text());
  step.set_verb(volumes::standby_order::kInstall);
  step.set_with_generations(true);

  Result<> done = co_await fetch_files(order, instance, stop);
  if (done.ok()) {
    const auto installed = co_await copies_.install(step, stop);
    if (!installed.ok()) done = installed.error();
  }
  if (!done.ok() && done.error().code() == Code::kExists)
    done = Error(Code::kExists, "it has a volume from this backup already: use that, or delete it first");

  const Result<> discarded = co_await copies_.discard(step, node_.client->stop);
  co_return done.ok() ? discarded : done;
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
    run.arguments = {"dump", "--quiet", "--no-lock", first_source_of(order).backup().id(), restic::kDumpName};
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

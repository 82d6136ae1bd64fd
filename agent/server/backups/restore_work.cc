// A restore goes through these steps. Its row records them, so that the next leader goes on with it.
//
//   backup of  row                 step                                   after a change of leader
//   files      running             restic fills the node's standby copy   goes on at the node
//   files      with a failover id  the failover installs that copy        goes on (agent/server/standby/failover.h)
//   a dump     running, loading    the task's load command reads it       fails, since it must not be loaded twice
//   either     running, beside     restic fills new named volumes         goes on at the node
//
// The failover is an operation of its own. restore_planner.h goes on with the restore when that has ended.
// A restore that was running in a restored snapshot fails: it would overwrite what has been written since.
#include <format>

#include "agent/server/backups/backup_rules.h"
#include "agent/server/backups/repository_work.h"
#include "agent/server/backups/restore_plan.h"
#include "agent/server/homes/home_changes.h"
#include "agent/server/standby/failover.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/standby.h"
#include "init/base/text.h"

namespace steppe::server {

RepositoryWork::Done RepositoryWork::change_restore(BackupContext::Edit edit) {
  const auto if_unchanged = [&](const state::Snapshot& snapshot, schema::BackupRepository& row,
                                BackupContext::Writes& writes) -> Result<> {
    if (row.restore().id() != repository.restore().id() || row.restore().status() != kRestoreRunning)
      return {Code::kCancelled, "the restore was cancelled"};
    return edit(snapshot, row, writes);
  };
  co_return co_await context.change(repository.path(), if_unchanged);
}

RepositoryWork::Done RepositoryWork::order_restore(schema::BackupOrder::Action action, schema::BackupOrder order) {
  const schema::BackupRestore& restore = repository.restore();
  schema::MomentRequest wanted;
  *wanted.mutable_instance() = volumes::instance_of(home_of(context.core.store.snapshot(), repository));
  order.set_action(action);
  order.set_node_id(restore.node_id());
  order.set_moment(wanted.SerializeAsString());
  order.set_manifest(restore.manifest());
  *order.mutable_backup() = restore.backup();
  *order.mutable_sources() = restore.sources();

  const auto access = context.open(target, repository.path(), BackupContext::Rights::kRead);
  const std::string run_name = action == schema::BackupOrder::LOAD ? "" : restore.id();
  STEPPE_CO_TRY_VOID(co_await context.run_on_node(target, access, std::move(order), stop, run_name));
  co_return Result<>();
}

// A restore of the set's files may just have stopped the task.
RepositoryWork::Done RepositoryWork::await_running_task() {
  io::Loop& loop = context.core.loop;
  const MonoTime end = loop.now() + std::chrono::minutes(5);
  const auto runs = [&] {
    const state::Snapshot snapshot = context.core.store.snapshot();
    return !alloc_at_home(snapshot, home_of(snapshot, repository)).empty();
  };
  while (!runs() && loop.now() < end)
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop, std::chrono::milliseconds(200), stop));
  co_return Result<>();
}

RepositoryWork::Done RepositoryWork::load_dump() {
  if (repository.restore().loading())
    co_return Error(Code::kUncertain, "the leader changed while the dump was loaded, so a part of it may be missing");
  STEPPE_CO_TRY_VOID(co_await await_running_task());

  schema::BackupOrder order;
  const auto begin = [&](const state::Snapshot& snapshot, schema::BackupRepository& row, BackupContext::Writes&) {
    const schema::Home home = home_of(snapshot, row);
    const model::BackupPolicy policy = backup_policy_of(snapshot, home);
    order.clear_command();
    set_task_command(order, alloc_at_home(snapshot, home), policy.task, policy.load);
    row.mutable_restore()->set_loading(true);
    return Result<>();
  };
  STEPPE_CO_TRY_VOID(co_await change_restore(begin));
  STEPPE_CO_TRY_VOID(co_await order_restore(schema::BackupOrder::LOAD, order));

  const auto end_loss = [&](const state::Snapshot& snapshot, schema::BackupRepository& row,
                            BackupContext::Writes& writes) {
    schema::Home home = home_of(snapshot, row);
    const schema::HomeCopy* copy = volumes::copy_on(std::as_const(home), row.restore().node_id());
    if (copy == nullptr || !volumes::has_lost_data(snapshot, home)) return Result<>();

    const schema::HomeCopy loaded = *copy;
    volumes::put_restored_copy(snapshot, home, loaded);
    writes = writes_for(snapshot, home);
    return Result<>();
  };
  co_return co_await change_restore(end_loss);
}

RepositoryWork::Done RepositoryWork::fetch_files() {
  STEPPE_CO_TRY_VOID(co_await order_restore(schema::BackupOrder::FETCH));

  const auto fail_over = [&](const state::Snapshot& snapshot, schema::BackupRepository& row,
                             BackupContext::Writes& writes) -> Result<> {
    const schema::Home home = home_of(snapshot, row);
    // The home may have returned while the files were fetched.
    if (!row.restore().overwrite()) STEPPE_TRY_VOID(check_nothing_is_replaced(snapshot, home, row.restore().backup()));

    schema::Failover failover;
    failover.set_node_id(row.restore().node_id());
    failover.set_copied_at(row.restore().backup().time());
    failover.set_replace(row.restore().overwrite());
    failover.mutable_choice()->set_partial(row.restore().backup().partial());  // Its plan has needed -partial.
    Core& core = context.core;
    STEPPE_TRY(writes, begin_failover(snapshot, volumes::instance_of(home), failover, core.rng, core.loop.wall()));

    schema::Standby begun;
    STEPPE_ASSERT(begun.ParseFromString(writes.back().value()));
    row.mutable_restore()->set_failover_id(begun.failover().id());
    repository.mutable_restore()->set_failover_id(begun.failover().id());
    return {};
  };
  co_return co_await change_restore(fail_over);
}

Result<> RepositoryWork::result_of_failover() {
  const state::Snapshot snapshot = context.core.store.snapshot();
  const std::string key = volumes::home_key(home_of(snapshot, repository));
  const schema::Failover failover = tables::kStandbys.find_or_new(snapshot, key).row.failover();
  if (failover.id() != repository.restore().failover_id())
    return {Code::kUncertain, "another failover has taken the place of the restore"};

  *repository.mutable_restore()->mutable_notes() = failover.notes();
  if (failover.status() == volumes::kFailoverFailed) return {Code::kIo, failover.error()};
  return {};
}

RepositoryWork::Done RepositoryWork::run_restore() {
  if (const state::Snapshot snapshot = context.core.store.snapshot();
      tables::kBackupRepositories.row_index(snapshot, repository.path()) <= snapshot.restored_index())
    co_return Error(Code::kUncertain, "the cluster's state was restored to a time when this restore was running");

  if (!repository.restore().beside().empty()) co_return co_await order_restore(schema::BackupOrder::FETCH_BESIDE);
  if (repository.restore().backup().dump()) co_return co_await load_dump();
  if (repository.restore().failover_id().empty()) STEPPE_CO_TRY_VOID(co_await fetch_files());
  co_return result_of_failover();
}

RepositoryWork::Done RepositoryWork::restore() {
  const Result<> done = co_await run_restore();
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the restore was stopped");
  if (done.ok() && awaits_failover(context.core.store.snapshot(), repository)) co_return Result<>();

  const auto& sources = repository.restore().sources();
  const std::string& id = sources.empty() ? repository.restore().backup().id() : sources[0].backup().id();
  if (done.ok()) context.core.log.info("backup restored", {{"repository", repository.path()}, {"id", id}});
  else context.core.log.warn("a restore failed", {{"repository", repository.path()}, {"error", done.error()}});

  const auto record = [&](const state::Snapshot&, schema::BackupRepository& row, BackupContext::Writes&) {
    row.mutable_restore()->set_status(done.ok() ? kRestoreComplete : kRestoreFailed);
    row.mutable_restore()->set_error(done.ok() ? "" : to_utf8(done.error().message()));
    row.mutable_restore()->set_ended_at(context.core.loop.wall().unix_ns);
    row.mutable_restore()->clear_manifest();
    *row.mutable_restore()->mutable_notes() = repository.restore().notes();
    if (done.ok() && (sources.empty() || sources[0].path() == row.path()))
      row.set_restored_at(row.restore().ended_at());
    return Result<>();
  };
  co_return co_await change_restore(record);
}

}  // namespace steppe::server

#include "agent/server/repositories/backup_duty.h"

#include <algorithm>
#include <set>

#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/repositories/backup_rules.h"
#include "agent/server/volumes/data_pieces.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/restic/scratch.h"

namespace steppe::server {
namespace {

// Each run holds up to two objects in the leader's memory, and a check runs restic there.
constexpr ptrdiff_t kMaxSaves = 2, kMaxChecks = 1, kMaxRestores = 4;
constexpr int kMaxRowChanges = 500;

}  // namespace

io::Task<endpoint::Outcome<>> BackupDuty::update_rows() {
  const state::Snapshot snapshot = core_.store.snapshot();
  const std::array indexes{snapshot.item_index(tables::kBackupSettings), snapshot.item_index(tables::kHomes),
                           snapshot.table_index(state::Table::kJobs), snapshot.restored_index()};
  if (indexes == rows_updated_at_) co_return endpoint::Outcome<>();

  const bool is_set_up = snapshot.item(tables::kBackupSettings, kBackupSettingsRow).has_value();
  std::map<std::string, schema::BackupRepository> missing;
  if (is_set_up) missing = wanted_repositories(snapshot);

  ItemBatch batch;
  tables::kBackupRepositories.each(snapshot, "", [&](const state::ItemView& item, const schema::BackupRepository& row) {
    // The row of a deleted namespace is made anew once a namesake has that instance.
    const bool is_taken_over = missing.contains(row.path()) && row.restore().status() != kRestoreRunning &&
                               is_of_former_namespace(snapshot, row);
    if (is_taken_over) {
      if (row.has_restore() && !predates_namespace(snapshot, row.namespace_(), row.restore().started_at()))
        *missing[row.path()].mutable_restore() = row.restore();
      return;
    }

    const bool is_used = missing.erase(row.path()) != 0 || row.has_latest() || row.has_restore();
    if ((!is_set_up || !is_used) && batch.size() < kMaxRowChanges)
      batch.erase(tables::kBackupRepositories, item.id()).if_index(item.modify_index());
  });
  for (auto& [path, row] : missing) {
    if (batch.size() >= kMaxRowChanges) break;
    row.set_created_at(core_.loop.wall().unix_ns);
    batch.put(tables::kBackupRepositories, path, row).if_index(tables::kBackupRepositories.row_index(snapshot, path));
  }

  const bool is_all = batch.size() < kMaxRowChanges;
  if (!batch.empty()) {
    const endpoint::Outcome<uint64_t> done = co_await batch.commit(core_);
    // The writer that came first wakes the duty.
    if (!done.ok() && done.error().code() == Code::kExists) co_return endpoint::Outcome<>();
    if (!done.ok()) co_return done.error();
  }
  if (is_all) rows_updated_at_ = indexes;
  co_return endpoint::Outcome<>();
}

void BackupDuty::stop_outdated(const state::Snapshot& snapshot) {
  const auto settings = tables::kBackupSettings.find(snapshot, kBackupSettingsRow);
  for (auto& [path, worker] : workers_) {
    const auto row = tables::kBackupRepositories.find(snapshot, path);
    const bool restores = row && row->restore().status() == kRestoreRunning;
    const bool goes_on = worker.kind == Kind::kRestore ? restores && row->restore().id() == worker.restore_id
                                                       : !restores && !backups_are_paused(snapshot);
    if (!goes_on || !settings || settings->configured_at() != worker.configured_at) worker.stop.request_stop();
  }
}

std::optional<BackupDuty::Kind> BackupDuty::work_due(const schema::BackupSettings& settings,
                                                     const schema::BackupRepository& repository, DutyPass& pass) const {
  if (repository.restore().status() == kRestoreRunning) return Kind::kRestore;

  const WallTime now = core_.loop.wall();
  const bool is_outdated = repository.error().empty() && is_of_rejected_copy(core_.store.snapshot(), repository);
  const WallTime due = is_outdated ? now : backup_due_at(settings, repository, now);
  if (due > now) pass.again_in(due - now);
  // A repository that gets no new backups is pruned only after a setup, which may have shortened the retention.
  const bool checks = repository.requested_at() == 0 && check_is_due(settings, repository, now) &&
                      repository.checked_at() < std::max(repository.latest().time(), settings.configured_at());
  if ((due > now && !checks) || !why_no_backup(core_.store.snapshot(), repository).empty()) return std::nullopt;
  return checks && (due > now || has_room_for(Kind::kCheck)) ? Kind::kCheck : Kind::kSave;
}

bool BackupDuty::has_room_for(Kind kind) const {
  const ptrdiff_t limit = kind == Kind::kSave ? kMaxSaves : kind == Kind::kCheck ? kMaxChecks : kMaxRestores;
  return std::ranges::count(workers_, kind, [](const auto& entry) { return entry.second.kind; }) < limit;
}

io::Task<void> BackupDuty::work(BackupTarget target, schema::BackupRepository repository, std::stop_token term) {
  const std::string path = repository.path();
  const Kind kind = workers_.at(path).kind;
  std::stop_source stop = workers_.at(path).stop;
  const std::stop_callback forward(term, [&stop] { stop.request_stop(); });

  RepositoryWork steps{context_, std::move(target), std::move(repository), stop.get_token()};
  Result<> recorded;
  if (kind == Kind::kSave) recorded = co_await steps.save();
  else if (kind == Kind::kCheck) recorded = co_await steps.prune_and_check();
  else recorded = co_await steps.restore();

  if (!recorded.ok() && !stop.stop_requested()) {
    core_.log.warn("the result of a backup or restore was not stored",
                   {{"repository", path}, {"error", recorded.error()}});
    (void)co_await io::sleep_for(core_.loop, std::chrono::seconds(5), stop.get_token());
  }
  workers_.erase(path);
  core_.duties.wake(Duty::kBackups);
}

io::Task<endpoint::Outcome<>> BackupDuty::pass(DutyPass& pass) {
  stop_outdated(core_.store.snapshot());
  STEPPE_CO_TRY_VOID(co_await update_rows());
  const state::Snapshot snapshot = core_.store.snapshot();
  if (!snapshot.item(tables::kBackupSettings, kBackupSettingsRow)) co_return endpoint::Outcome<>();
  STEPPE_CO_TRY(const BackupTarget target, context_.stored_target());

  // The one that has waited longest is first.
  std::vector<schema::BackupRepository> rows = tables::kBackupRepositories.list(snapshot);
  std::ranges::stable_sort(rows, {}, &schema::BackupRepository::attempted_at);
  int64_t newest_row = 0;
  for (const schema::BackupRepository& row : rows) newest_row = std::max(newest_row, row.created_at());

  for (schema::BackupRepository& row : rows) {
    if (workers_.contains(row.path())) continue;
    // A rebuild finds a home's backups only if the saved state has its job.
    if (row.job_id().empty() && row.attempted_at() < newest_row && newest_row <= core_.loop.wall().unix_ns)
      row.clear_attempted_at();

    const std::optional<Kind> kind = work_due(target.settings, row, pass);
    if (!kind || !has_room_for(*kind)) continue;
    workers_[row.path()] = {*kind, target.settings.configured_at(), row.restore().id()};
    pass.tasks.spawn(work(target, std::move(row), pass.tasks.token()));
  }
  co_return endpoint::Outcome<>();
}

std::string BackupDuty::activity(const std::string& path) const {
  const auto worker = workers_.find(path);
  if (worker == workers_.end()) return {};
  return worker->second.kind == Kind::kSave ? "saving" : worker->second.kind == Kind::kCheck ? "checking" : "restoring";
}

io::Task<void> BackupDuty::run(std::stop_token stop) {
  const Result<> removed = co_await restic::remove_scratch(core_.loop, context_.scratch());
  if (!removed.ok() && removed.error().code() != Code::kNotFound)
    core_.log.warn("the temporary files of earlier backups stay", {{"error", removed.error()}});
  co_await core_.duties.run(Duty::kBackups, std::bind_front(&BackupDuty::pass, this), std::move(stop));
}

}  // namespace steppe::server

#include "agent/server/backups/backup_duty.h"

#include <algorithm>
#include <set>

#include "agent/server/backups/backup_rules.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/volumes/data_pieces.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/scratch.h"

namespace steppe::server {
namespace {

// Each run holds up to two objects in the leader's memory, and a check runs restic there.
constexpr ptrdiff_t kMaxSaves = 2, kMaxChecks = 1;  // Trials have a limit of their own, as high as checks.
constexpr int kMaxRowChanges = 500, kMaxRowAttempts = 5, kJobsPerTurn = 32;
constexpr Duration kLongestBackupLook = std::chrono::minutes(1);  // The wall clock may jump.

// The job without a name has the cluster's own repository.
std::map<std::string, schema::BackupRepository> wanted_by_job(const state::Snapshot& snapshot,
                                                              const state::JobName& job) {
  auto wanted = repositories_for(snapshot, volumes::homes_of_job(snapshot, job.space, job.id));
  std::erase_if(wanted, [&](const auto& entry) { return entry.second.job_id() != job.id; });
  if (job == state::JobName()) wanted[restic::kClusterRepository].set_path(restic::kClusterRepository);
  return wanted;
}

// A repository belongs to only one of the jobs that share a volume.
void add_related_jobs(const state::Snapshot& snapshot, const state::JobName& job, std::set<state::JobName>& all) {
  for (const volumes::DataSet& set : volumes::data_sets(snapshot, volumes::homes_of_job(snapshot, job.space, job.id))) {
    for (const schema::Home& home : set.homes) all.insert({job.space, volumes::owner_of(home)});
  }
}

std::vector<schema::ItemWrite> repository_writes(const state::Snapshot& snapshot, const state::JobName& job,
                                                 WallTime now) {
  const auto& table = tables::kBackupRepositories;
  const bool is_set_up = snapshot.item(tables::kBackupSettings, kBackupSettingsRow).has_value();
  std::map<std::string, schema::BackupRepository> missing;
  if (is_set_up) missing = wanted_by_job(snapshot, job);

  std::vector<schema::ItemWrite> writes;
  for (const schema::BackupRepository& row : tables::kBackupRepositoriesByJob.list(snapshot, job.key())) {
    // The row of a deleted namespace is made anew once a namesake has that instance. While this server's clock is
    // behind the namesake's start, the new row would be taken over again and again.
    const bool is_taken_over = missing.contains(row.path()) && row.restore().status() != kRestoreRunning &&
                               is_of_former_namespace(snapshot, row) &&
                               (row.has_latest() || !predates_namespace(snapshot, job.space, now.unix_ns));
    if (is_taken_over) {
      if (row.has_restore() && !predates_namespace(snapshot, job.space, row.restore().started_at()))
        *missing[row.path()].mutable_restore() = row.restore();
      continue;
    }

    const bool is_used = missing.erase(row.path()) != 0 || row.has_latest() || row.has_restore();
    if (!is_set_up || !is_used) writes.push_back(table.erase(row.path(), table.row_index(snapshot, row.path())));
  }

  for (auto& [path, row] : missing) {
    row.set_created_at(now.unix_ns);
    writes.push_back(table.put(path, row, table.row_index(snapshot, path)));
  }
  return writes;
}

// A repository that gets no new backups is pruned only after a setup, which may have shortened the retention.
bool needs_check(const schema::BackupSettings& settings, const schema::BackupRepository& repository, WallTime now) {
  return repository.requested_at() == 0 && check_is_due(settings, repository, now) &&
         repository.checked_at() < std::max(repository.latest().time(), settings.configured_at());
}

}  // namespace

BackupDuty::BackupDuty(BackupContext& context)
    : context_(context),
      core_(context.core),
      secret_change_(context, {.try_take =
                                   [this](const std::string& path) {
                                     return workers_.try_emplace(path, Worker{Kind::kKeys}).second;
                                   },
                               .give_back = [this](const std::string& path) { end_work(path); }}) {}

io::Task<endpoint::Outcome<>> BackupDuty::try_update_rows(const std::set<state::JobName>& jobs) {
  ItemBatch batch;
  int read = 0;
  for (const state::JobName& job : jobs) {
    if (++read % kJobsPerTurn == 0) co_await io::yield(core_.loop);

    std::vector<schema::ItemWrite> writes = repository_writes(core_.store.snapshot(), job, core_.loop.wall());
    for (schema::ItemWrite& write : writes) {
      batch.add(std::move(write));
      if (batch.size() == kMaxRowChanges) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
    }
  }

  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  co_return endpoint::Outcome<>();
}

// The duty and a request may write the same rows at once.
io::Task<endpoint::Outcome<>> BackupDuty::update_rows(std::set<state::JobName> jobs) {
  jobs.emplace();
  for (int attempt = 1;; ++attempt) {
    endpoint::Outcome<> done = co_await try_update_rows(jobs);
    if (done.ok() || done.error().code() != Code::kExists || attempt == kMaxRowAttempts) co_return done;
  }
}

io::Task<endpoint::Outcome<>> BackupDuty::update_rows_of(std::string_view space, std::string_view job_id) {
  const state::Snapshot snapshot = core_.store.snapshot();
  std::set<state::JobName> jobs{{std::string(space), std::string(job_id)}};
  for (const volumes::DataSet& set :
       volumes::data_sets(snapshot, volumes::homes_named(snapshot, space, job_id).homes)) {
    for (const schema::Home& home : set.homes) jobs.insert({home.namespace_(), volumes::owner_of(home)});
  }
  return update_rows(std::move(jobs));
}

io::Task<endpoint::Outcome<>> BackupDuty::update_all_rows() {
  const state::Snapshot snapshot = core_.store.snapshot();
  std::set<state::JobName> jobs;
  for (const state::ItemKind& table : {tables::kHomes.kind(), tables::kBackupRepositories.kind()}) {
    state::each_item_below(snapshot, table.name, "", [&](const state::ItemView& item) {
      const state::RowOwners owners = table.owners(snapshot, item);
      jobs.insert(owners.jobs.begin(), owners.jobs.end());
      return true;
    });
  }
  return update_rows(std::move(jobs));
}

void BackupDuty::stop_outdated(const state::Snapshot& snapshot) {
  const auto settings = tables::kBackupSettings.find(snapshot, kBackupSettingsRow);
  for (auto& [path, worker] : workers_) {
    const auto row = tables::kBackupRepositories.find(snapshot, path);
    const bool restores = row && row->restore().status() == kRestoreRunning;
    // The restore of one service reads the repository of its project. A trial only reads, too.
    const bool may_write =
        row && !backups_are_paused(snapshot) && set_of(snapshot, *row).state != volumes::DataState::kRestoring;
    const bool goes_on = !restores && (may_write || worker.kind == Kind::kTrial);
    if (!goes_on || !settings || settings->configured_at() != worker.configured_at) worker.stop.request_stop();
  }
}

std::optional<schema::BackupRepository> BackupDuty::idle_repository(const std::string& path) {
  std::optional<schema::BackupRepository> row = tables::kBackupRepositories.find(core_.store.snapshot(), path);
  if (!row || workers_.contains(path)) return std::nullopt;

  // A rebuild finds a home's backups only if the saved state has its job.
  const int64_t now = core_.loop.wall().unix_ns;
  if (row->created_at() <= now) newest_row_ = std::max(newest_row_, row->created_at());
  if (row->job_id().empty() && row->attempted_at() < newest_row_ && newest_row_ <= now) row->clear_attempted_at();
  return row;
}

std::optional<BackupDuty::Kind> BackupDuty::work_due(const schema::BackupSettings& settings,
                                                     const schema::BackupRepository& repository) const {
  const state::Snapshot snapshot = core_.store.snapshot();
  if (repository.restore().status() == kRestoreRunning) return std::nullopt;
  if (repository.trial().requested_at() != 0) return Kind::kTrial;

  const WallTime now = core_.loop.wall();
  const bool is_outdated = repository.error().empty() && has_outdated_backup(snapshot, repository);
  const bool is_due = is_outdated || backup_due_at(settings, repository, now) <= now;
  const std::optional<WallTime> trial_at = trial_due_at(settings, repository, now);

  std::optional<Kind> kind;
  if (is_due && (repository.requested_at() != 0 || !is_initialising(snapshot, settings, repository)))
    kind = Kind::kSave;
  else if (needs_check(settings, repository, now)) kind = Kind::kCheck;
  else if (trial_at && *trial_at <= now && (repository.job_id().empty() || !trial_node(snapshot, repository).empty()))
    kind = Kind::kTrial;
  return kind && why_no_backup(snapshot, repository).empty() ? kind : std::nullopt;
}

void BackupDuty::look_at(const schema::BackupSettings& settings, const std::string& path) {
  const std::optional<schema::BackupRepository> row = idle_repository(path);
  if (!row) return;

  const WallTime now = core_.loop.wall();
  Duration wait = kLongestBackupLook;
  for (const WallTime due : {backup_due_at(settings, *row, now), check_due_at(settings, *row, now),
                             trial_due_at(settings, *row, now).value_or(now)}) {
    if (due > now) wait = std::min(wait, due - now);
  }
  looks_.set(path, core_.loop.now() + wait);

  // A node may still be at the backup that an earlier leader has begun.
  if (const std::optional<Kind> kind = work_due(settings, *row))
    waiting_[*kind].emplace(row->saving_since() != 0 ? -1 : row->attempted_at(), path);
}

void BackupDuty::start_waiting(const BackupTarget& target, Kind kind, DutyPass& pass) {
  auto& queue = waiting_[kind];
  while (!queue.empty() && has_room_for(kind)) {
    const std::string path = queue.extract(queue.begin()).value().second;
    std::optional<schema::BackupRepository> row = idle_repository(path);
    // Whatever has changed its work also causes another look.
    if (!row || work_due(target.settings, *row) != kind) continue;

    // Two backups of one set would pause the same tasks, which a node refuses.
    const auto is_being_saved = [&](const schema::BackupRepository& other) {
      return workers_.contains(other.path()) && workers_.at(other.path()).kind == Kind::kSave;
    };
    if (kind == Kind::kSave && std::ranges::any_of(set_of(core_.store.snapshot(), *row).repositories, is_being_saved)) {
      looks_.set(path, core_.loop.now() + std::chrono::seconds(1));
      continue;
    }

    const bool checks_first = kind == Kind::kSave && row->saving_since() == 0 && has_room_for(Kind::kCheck) &&
                              needs_check(target.settings, *row, core_.loop.wall());
    workers_[path] = {checks_first ? Kind::kCheck : kind, target.settings.configured_at()};
    pass.tasks.spawn(work(target, *std::move(row), pass.tasks.token()));
  }
}

bool BackupDuty::has_room_for(Kind kind) const {
  const ptrdiff_t limit = kind == Kind::kSave ? kMaxSaves : kMaxChecks;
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
  else recorded = co_await steps.verify();

  if (!recorded.ok() && !stop.stop_requested()) {
    core_.log.warn("the result of a backup was not stored", {{"repository", path}, {"error", recorded.error()}});
    (void)co_await io::sleep_for(core_.loop, std::chrono::seconds(5), stop.get_token());
  }
  end_work(path);
}

void BackupDuty::end_work(const std::string& path) {
  workers_.erase(path);
  looks_.set(path, core_.loop.now());
  core_.duties.wake(Duty::kBackups);
}

io::Task<void> BackupDuty::find_changed_jobs(DutyPass& pass) {
  Changes& changes = pass.changes;
  if (changes.has_keys(tables::kBackupSettings) || changes.has_keys(tables::kBackupWriter)) {
    waiting_.clear();
    newest_row_ = 0;
    co_await pass.add_all(watch::jobs_of(tables::kHomes));
    co_await pass.add_all(watch::jobs_of(tables::kBackupRepositories));
  }

  for (const NodeId& node : changes.nodes) {
    if (!(co_await pass.yield()).ok()) break;
    for (const schema::Home& home : volumes::homes_on(core_.store.snapshot(), node.text()))
      changes.jobs.insert({home.namespace_(), volumes::owner_of(home)});
  }

  if (!core_.store.snapshot().item(tables::kBackupSettings, kBackupSettingsRow)) co_return;
  for (const state::JobName& job : std::set(changes.jobs)) {
    if (!(co_await pass.yield()).ok()) break;
    add_related_jobs(core_.store.snapshot(), job, changes.jobs);
  }
}

io::Task<endpoint::Outcome<>> BackupDuty::pass(DutyPass& pass) {
  stop_outdated(core_.store.snapshot());
  co_await find_changed_jobs(pass);
  STEPPE_CO_TRY_VOID(co_await update_rows(pass.changes.jobs));
  const auto settings = tables::kBackupSettings.find(core_.store.snapshot(), kBackupSettingsRow);
  if (!settings) co_return endpoint::Outcome<>();

  for (const state::JobName& job : pass.changes.jobs) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    for (const auto& row : tables::kBackupRepositoriesByJob.list(core_.store.snapshot(), job.key()))
      looks_.set(row.path(), core_.loop.now());
  }
  for (const std::string& path : looks_.take_due(core_.loop.now())) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    look_at(*settings, path);
  }
  look_at(*settings, restic::kClusterRepository);

  STEPPE_CO_TRY(const BackupTarget target, context_.stored_target());
  if (is_changing_secret(target.keys)) pass.tasks.spawn(secret_change_.run(pass.tasks.token()));
  for (const Kind kind : {Kind::kCheck, Kind::kSave, Kind::kTrial}) start_waiting(target, kind, pass);
  pass.again_at(looks_.next());
  co_return endpoint::Outcome<>();
}

std::string BackupDuty::activity(const std::string& path) const {
  const auto worker = workers_.find(path);
  if (worker == workers_.end()) return {};
  if (worker->second.kind == Kind::kTrial) return "verifying";
  if (worker->second.kind == Kind::kKeys) return "changing its key";
  return worker->second.kind == Kind::kSave ? "saving" : "checking";
}

io::Task<void> BackupDuty::run(std::stop_token stop) {
  const Result<> removed = co_await restic::remove_scratch(core_.loop, context_.scratch());
  if (!removed.ok() && removed.error().code() != Code::kNotFound)
    core_.log.warn("the temporary files of earlier backups stay", {{"error", removed.error()}});
  co_await core_.duties.run(Duty::kBackups, std::bind_front(&BackupDuty::pass, this), std::move(stop));
}

}  // namespace steppe::server

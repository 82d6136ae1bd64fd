#include "agent/server/backups/backup_rules.h"

#include <algorithm>
#include <format>

#include "agent/model/settings/job_settings.h"
#include "agent/model/volume_owner.h"
#include "agent/server/volumes/data_pieces.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/together_homes.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;

constexpr Duration kBackupRetry = 5min, kTrialRetry = 1h;
constexpr int64_t kMaxKeptBackups = 1000, kCheckedParts = 20;

// A time that is far in the future means that a clock was wrong.
WallTime due_after(int64_t last_ns, Duration wait, WallTime now) {
  return WallTime{last_ns} - now > wait ? now : WallTime{last_ns} + wait;
}

void trim_target(schema::BackupSettings& settings) {
  while (settings.target().size() > 1 && settings.target().ends_with('/') && !settings.target().ends_with("://"))
    settings.mutable_target()->pop_back();
}

std::array<int64_t, 4> kept_counts(const schema::BackupSettings& settings) {
  return {settings.keep_last(), settings.keep_daily(), settings.keep_weekly(), settings.keep_monthly()};
}

void copy_retention(const schema::BackupSettings& from, schema::BackupSettings& to) {
  to.set_keep_last(from.keep_last());
  to.set_keep_daily(from.keep_daily());
  to.set_keep_weekly(from.keep_weekly());
  to.set_keep_monthly(from.keep_monthly());
}

// A copy that was released with its dead node is not rejected: its backup may be all that is left of the data.
bool is_of_rejected_copy(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  const schema::Home home = home_of(snapshot, repository);
  const std::string& node_name = repository.latest().node_name();
  if (!repository.has_latest() || home.copies().empty() || home.copies(0).node_name() == node_name) return false;

  return std::ranges::any_of(home.copies(), [&](const schema::HomeCopy& copy) {
    const auto node = volumes::find_node(snapshot, copy.node_id());
    return copy.node_name() == node_name && copy.released() && node && node->status() == state::NodeStatus::kReady;
  });
}

// Returns the payload of another instance that has taken over all volumes of the latest backup on their node.
std::optional<volumes::BackupPayload> heir_of_volumes(const state::Snapshot& snapshot,
                                                      const schema::BackupRepository& repository) {
  const schema::Backup& latest = repository.latest();
  if (latest.volumes().empty()) return std::nullopt;

  const std::string word = model::volume_owner(latest.volumes(0));
  for (const schema::Home& home : volumes::homes_named(snapshot, repository.namespace_(), word).homes) {
    if (home.job_id().empty() || home.copies(0).node_name() != latest.node_name()) continue;
    for (volumes::BackupPayload& payload :
         volumes::backup_payloads(snapshot, volumes::data_set(snapshot, volumes::home_key(home)))) {
      const schema::MomentRequest saved = volumes::moment_request(snapshot, payload.homes);
      const auto is_saved = [&](const std::string& name) {
        return std::ranges::any_of(saved.volumes(), [&](const auto& volume) { return volume.data().name() == name; });
      };
      if (!payload.is_dump && std::ranges::all_of(latest.volumes(), is_saved)) return std::move(payload);
    }
  }
  return std::nullopt;
}

// Scripts match these words of the field Skipped.
std::string words_for_skipping(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  if (set.state != set.home_state) return set.cause;
  if (set.homes.size() == 1 && volumes::has_lost_data(snapshot, set.homes[0])) return "it has lost its data";
  return set.state == volumes::DataState::kAway ? "its home is not up" : set.cause;
}

}  // namespace

WallTime restore_forgotten_at(const schema::BackupRestore& restore) { return WallTime{restore.ended_at()} + 7 * 24h; }

bool has_failed_restore(const schema::BackupRepository& repository, WallTime now) {
  const schema::BackupRestore& restore = repository.restore();
  return restore.status() == kRestoreFailed && !restore.dismissed() && now < restore_forgotten_at(restore);
}

schema::BackupSettings first_backup_settings() {
  schema::BackupSettings settings;
  settings.set_verify_interval(Duration(24h).count());
  settings.set_keep_last(8);
  settings.set_keep_daily(7);
  settings.set_keep_weekly(4);
  settings.set_keep_monthly(6);
  return settings;
}

void keep_backup_settings(const schema::BackupSettings& before, schema::BackupSettings& settings) {
  trim_target(settings);
  schema::BackupSettings merged = before;
  if (!settings.target().empty() && settings.target() != before.target()) {
    merged.clear_endpoint();
    merged.clear_region();
    merged.clear_ca_certificate();
  }
  merged.MergeFrom(settings);

  // Four zeros are no retention: a program that knows of none sends them.
  if (kept_counts(merged) == kept_counts({})) copy_retention(before, merged);
  settings = std::move(merged);
}

bool keeps_fewer_backups(const schema::BackupSettings& before, const schema::BackupSettings& settings) {
  return !std::ranges::equal(kept_counts(before), kept_counts(settings), std::less_equal<>());
}

Result<> complete_backup_settings(schema::BackupSettings& settings) {
  if (settings.interval() == 0) settings.set_interval(Duration(6h).count());
  if (settings.prune_interval() == 0) settings.set_prune_interval(Duration(24h).count());
  for (const int64_t interval : {settings.interval(), settings.prune_interval()}) {
    if (Duration(interval) < 5s || Duration(interval) > std::chrono::days(366))
      return {Code::kInvalid, "an interval must be from 5s to a year"};
  }

  const Duration between_trials(settings.verify_interval());
  if (between_trials != 0s && (between_trials < 5s || between_trials > std::chrono::days(366)))
    return {Code::kInvalid, "the interval of trial restores must be 0, or from 5s to a year"};

  const std::array kept = kept_counts(settings);
  if (kept == kept_counts({})) copy_retention(first_backup_settings(), settings);
  if (std::ranges::min(kept) < 0 || std::ranges::max(kept) > kMaxKeptBackups)
    return {Code::kInvalid, std::format("each number of backups to keep must be from 0 to {}", kMaxKeptBackups)};

  trim_target(settings);
  if (settings.target().starts_with("s3://")) return {};
  if (!settings.target().starts_with('/'))
    return {Code::kInvalid, "the target must be an absolute directory or s3://BUCKET/PREFIX"};
  if (!(settings.endpoint() + settings.region() + settings.ca_certificate()).empty())
    return {Code::kInvalid, "an endpoint, region or certificate needs an s3:// target"};
  return {};
}

bool backups_are_paused(const state::Snapshot& snapshot) {
  return !snapshot.item(tables::kBackupWriter, kBackupSettingsRow);
}

bool target_may_be_foreign(const state::Snapshot& snapshot) {
  const auto item = snapshot.item(tables::kBackupRepositories, restic::kClusterRepository);
  if (!backups_are_paused(snapshot) || !item || item->create_index() <= snapshot.restored_index()) return false;

  const schema::BackupRepository row = tables::kBackupRepositories.decode_or_blank(*item);
  return row.attempted_at() == 0 && !row.has_latest();
}

std::map<std::string, schema::BackupRepository> repositories_for(const state::Snapshot& snapshot,
                                                                 const std::vector<schema::Home>& homes) {
  std::map<std::string, schema::BackupRepository> wanted;
  for (const volumes::DataSet& set : volumes::data_sets(snapshot, homes)) {
    for (const volumes::BackupPayload& payload : volumes::backup_payloads(snapshot, set)) {
      const schema::BackupRepository repository = payload.repository();
      wanted[repository.path()] = repository;
    }
  }
  return wanted;
}

std::map<std::string, schema::BackupRepository> wanted_repositories(const state::Snapshot& snapshot) {
  auto wanted = repositories_for(snapshot, tables::kHomes.list(snapshot));
  wanted[restic::kClusterRepository].set_path(restic::kClusterRepository);
  return wanted;
}

bool is_of_former_namespace(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  const int64_t time = repository.has_latest() ? repository.latest().time() : repository.created_at();
  return predates_namespace(snapshot, repository.namespace_(), time);
}

schema::Home home_of(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  schema::Home home;
  home.set_namespace_(repository.namespace_());
  if (!model::volume_of_owner(repository.job_id())) home.set_job_id(repository.job_id());
  home.set_task_group(repository.task_group());
  home.set_name(repository.instance());
  return tables::kHomes.find(snapshot, volumes::home_key(home)).value_or(home);
}

volumes::DataSet set_of(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  return volumes::data_set(snapshot, volumes::home_key(home_of(snapshot, repository)));
}

std::vector<schema::BackupRepository> repositories_named(const state::Snapshot& snapshot, std::string_view space,
                                                         std::string_view word) {
  std::map<std::string, schema::BackupRepository> rows;
  const auto add = [&](const std::vector<schema::BackupRepository>& more) {
    for (const schema::BackupRepository& row : more) rows.try_emplace(row.path(), row);
  };
  if (word.empty()) return {};
  add(tables::kBackupRepositoriesByJob.list(snapshot, state::job_key(space, word)));

  const volumes::NamedHomes named = volumes::homes_named(snapshot, space, word);
  if (!named.volume.empty() && (rows.empty() || model::volume_of_owner(word))) {
    add(tables::kBackupRepositoriesByJob.list(snapshot, state::job_key(space, model::volume_owner(named.volume))));
    add(tables::kBackupRepositoriesByVolume.list(snapshot, state::job_key(space, named.volume)));
  }
  for (const volumes::DataSet& set : volumes::data_sets(snapshot, named.homes)) add(set.repositories);

  std::vector<schema::BackupRepository> all;
  all.reserve(rows.size());
  for (auto& [path, row] : rows) all.push_back(std::move(row));
  return all;
}

bool awaits_failover(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  const schema::BackupRestore& restore = repository.restore();
  if (restore.status() != kRestoreRunning || restore.failover_id().empty()) return false;

  const std::string key = volumes::home_key(home_of(snapshot, repository));
  const schema::Failover failover = tables::kStandbys.find_or_new(snapshot, key).row.failover();
  return failover.id() == restore.failover_id() && failover.status() == volumes::kFailoverRunning;
}

// The dump of an instance comes before the files of its set.
std::optional<volumes::BackupPayload> payload_of(const state::Snapshot& snapshot,
                                                 const schema::BackupRepository& repository) {
  if (repository.job_id().empty()) return std::nullopt;
  for (volumes::BackupPayload& payload : volumes::backup_payloads(snapshot, set_of(snapshot, repository))) {
    if (payload.is_dump && repository.beside_dumps()) continue;
    if (std::ranges::contains(payload.homes, repository.instance(), &schema::Home::name)) return std::move(payload);
  }
  return std::nullopt;
}

std::string alloc_at_home(const state::Snapshot& snapshot, const schema::Home& home) {
  for (const auto& alloc : snapshot.allocs_by_job(home.namespace_(), home.job_id(), state::Incarnation::kCurrent)) {
    const bool runs = !alloc.terminal() && !alloc.migrate() && alloc.client_status() == state::ClientStatus::kRunning;
    if (runs && alloc.name() == home.name() && volumes::is_at_home(snapshot, alloc)) return alloc.id().text();
  }
  return {};
}

std::string why_no_backup(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  if (backups_are_paused(snapshot)) return "backups are paused";
  if (repository.job_id().empty()) return {};

  const schema::Home home = home_of(snapshot, repository);
  if (volumes::owners_word(snapshot, home).backups == false)
    return std::format("its job has {} = \"off\"", job_settings::kBackup.key);
  const std::optional<volumes::BackupPayload> payload = payload_of(snapshot, repository);
  if (!payload && !std::ranges::all_of(volumes::data_to_save(snapshot, home), volumes::is_unchanged))
    return "the volumes of edge nodes are not backed up";
  if (!payload) return "no job has this instance and its data";
  if (payload->repository().path() != repository.path()) return "it is backed up with " + payload->name;

  const volumes::DataSet set = set_of(snapshot, repository);
  if (!set.allows(volumes::DataAction::kBackUp)) return words_for_skipping(snapshot, set);
  if (const Result<> current = state::check_floor(snapshot, set.node_id()); !current.ok())
    return current.error().message();
  if (payload->is_dump && alloc_at_home(snapshot, home).empty()) return "its dump command needs a running task";
  return {};
}

bool has_outdated_backup(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  const auto payload = repository.has_latest() ? payload_of(snapshot, repository) : std::nullopt;
  return payload && (!std::ranges::is_permutation(payload->instances(), repository.latest().instances()) ||
                     is_of_rejected_copy(snapshot, repository));
}

bool is_initialising(const state::Snapshot& snapshot, const schema::BackupSettings& settings,
                     const schema::BackupRepository& repository) {
  const auto deployment = snapshot.latest_deployment(repository.namespace_(), repository.job_id());
  const auto payload = deployment && deployment->active() ? payload_of(snapshot, repository) : std::nullopt;
  return payload &&
         std::ranges::any_of(snapshot.allocs_by_deployment(deployment->id()), [&](const state::AllocView& alloc) {
           return !alloc.terminal() && !alloc.healthy().has_value() && alloc.create_time() > settings.configured_at() &&
                  std::ranges::contains(payload->homes, alloc.name(), &schema::Home::name) &&
                  !volumes::latest_holds(repository, alloc.name());
         });
}

void describe_repository(const state::Snapshot& snapshot, schema::BackupRepository& repository) {
  if (!repository.restore().sources().empty())
    *repository.mutable_restore()->mutable_backup() = repository.restore().sources(0).backup();

  const std::optional<volumes::BackupPayload> payload = payload_of(snapshot, repository);
  const bool goes_by_owner = model::volume_of_owner(repository.job_id()) ||
                             volumes::keeps_groups_together(snapshot, repository.namespace_(), repository.job_id());
  repository.set_set_name(payload ? payload->name : goes_by_owner ? repository.job_id() : repository.instance());

  // A service that was removed from the job has no payload, but the others in its backups may.
  std::optional<volumes::BackupPayload> successor = payload;
  schema::BackupRepository other = repository;
  for (const std::string& instance : repository.latest().instances()) {
    other.set_instance(instance);
    if (!successor) successor = payload_of(snapshot, other);
  }
  if (!successor) successor = heir_of_volumes(snapshot, repository);

  if (successor && successor->repository().path() != repository.path()) {
    // `backup run` takes such a row for one that has succeeded.
    repository.set_superseded_by(successor->repository().path());
    repository.set_attempted_at(std::max(repository.attempted_at(), repository.created_at()));
    repository.clear_requested_at();
    repository.clear_error();
    return;
  }

  repository.set_skipped(why_no_backup(snapshot, repository));
  if (!payload || payload->is_dump) return;
  for (const schema::Home& home : payload->homes) {
    if (volumes::lacks_its_data(snapshot, home)) repository.add_lacking_instances(home.name());
  }
  repository.set_needs_restore(!repository.lacking_instances().empty());
}

WallTime backup_due_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository,
                       WallTime now) {
  if (repository.requested_at() != 0 || repository.saving_since() != 0) return now;
  const Duration interval(settings.interval());
  return due_after(repository.attempted_at(), repository.error().empty() ? interval : std::min(interval, kBackupRetry),
                   now);
}

bool pruning_is_requested(const schema::BackupSettings& settings, const schema::BackupRepository& repository) {
  const bool fails = !repository.error().empty() || !repository.check_error().empty();
  return fails && std::max(repository.checked_at(), repository.created_at()) < settings.configured_at();
}

WallTime check_due_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository,
                      WallTime now) {
  const WallTime due = due_after(repository.checked_at(), Duration(settings.prune_interval()), now);
  return pruning_is_requested(settings, repository) ? std::min(due, WallTime{settings.configured_at()}) : due;
}

bool check_is_due(const schema::BackupSettings& settings, const schema::BackupRepository& repository, WallTime now) {
  return (repository.has_latest() || pruning_is_requested(settings, repository)) &&
         check_due_at(settings, repository, now) <= now;
}

std::optional<WallTime> trial_due_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository,
                                     WallTime now) {
  const Duration interval(settings.verify_interval());
  if (interval == 0s || !repository.has_latest()) return std::nullopt;
  return due_after(std::max(repository.trial().attempted_at(), repository.created_at()),
                   repository.trial().error().empty() ? interval : std::min(interval, kTrialRetry), now);
}

std::string trial_node(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  if (repository.job_id().empty()) return {};
  const volumes::DataSet set = set_of(snapshot, repository);
  return set.lacks_its_data() || !state::check_floor(snapshot, set.node_id()).ok() ? "" : set.node_id();
}

WallTime backup_stale_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository) {
  const int64_t since = repository.has_latest() ? repository.latest().time() : repository.created_at();
  return WallTime{since} + 2 * Duration(settings.interval());
}

// The check takes no lock: that of a leader which dies would keep backups out until it is stale.
std::vector<std::string> check_arguments(const schema::BackupRepository& repository, int64_t turn) {
  const std::string sample = std::format("--read-data-subset={}/{}", turn % kCheckedParts + 1, kCheckedParts);
  return {"check", "--quiet", "--no-lock", repository.check_error().empty() ? sample : "--read-data"};
}

std::vector<std::string> forget_arguments(const schema::BackupSettings& settings) {
  // By default restic would keep that many for each node that has been the home.
  return {"forget",
          "--quiet",
          "--group-by=",
          std::format("--keep-last={}", std::max<int64_t>(1, settings.keep_last())),
          std::format("--keep-daily={}", settings.keep_daily()),
          std::format("--keep-weekly={}", settings.keep_weekly()),
          std::format("--keep-monthly={}", settings.keep_monthly())};
}

}  // namespace steppe::server

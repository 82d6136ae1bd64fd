#include "agent/server/backups/restore_plan.h"

#include <format>
#include <set>

#include "agent/model/advice/command_line.h"
#include "agent/model/volume_owner.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/backups/restore_node.h"
#include "agent/server/volumes/data_pieces.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/item_index.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/sets/data_loss.h"
#include "agent/volumes/sets/restore_sources.h"
#include "agent/volumes/together_homes.h"
#include "init/base/ids.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

// What a request means. A payload may also have the homes of other jobs, which share a volume with it.
struct RestoreScope {
  std::string instance;
  std::string volume;  // is set if only that one is meant
  std::set<std::string> homes;  // by volumes::home_key()

  bool has(const schema::Home& home) const {
    return homes.contains(volumes::home_key(home)) && volumes::is_named_instance(home, instance);
  }
};

bool is_among(const auto& all, const schema::HomeData& data) {
  return std::ranges::any_of(all,
                             [&](const schema::MomentVolume& one) { return volumes::is_same_data(one.data(), data); });
}

// Unlike a moment's request, this also has the volumes of a home that is lost.
std::vector<schema::MomentVolume> volumes_at_stake(const state::Snapshot& snapshot,
                                                   const std::vector<schema::Home>& homes) {
  const schema::MomentRequest present = volumes::moment_request(snapshot, homes);
  std::vector<schema::MomentVolume> all(present.volumes().begin(), present.volumes().end());
  for (const schema::Home& home : homes) {
    for (const schema::HomeData& data : volumes::data_to_save(snapshot, home)) {
      if (!is_among(all, data)) *all.emplace_back().mutable_data() = data;
    }
  }
  return all;
}

// -overwrite is the owner's word for the instance that is named, and not for those that come back with it.
Result<> check_copy_is_not_newer(const state::Snapshot& snapshot, const schema::Home& home,
                                 const schema::Backup& backup, WallTime now) {
  const volumes::DataSet set = volumes::data_set(snapshot, volumes::home_key(home));
  if (!volumes::data_loss(snapshot, set, now).by_failover || set.standby.copied_at() <= backup.time()) return {};
  return {Code::kExists,
          std::format("{} would come back with it, and its standby copy on node {} is newer than the backup. First run "
                      "{}, and then this restore",
                      home.name(), set.standby.node_name(),
                      CommandLine("job home failover").in(home.namespace_()).operand(home.job_id()).quoted())};
}

// Plans the restore of one payload.
struct PayloadRestore {
  using Done = io::Task<endpoint::Outcome<>>;

  BackupContext& context;
  const BackupTarget& target;
  const schema::BackupRestoreRequest& request;
  const endpoint::Call& call;
  const RestoreScope& scope;
  volumes::BackupPayload payload;
  bool is_only_payload = false;

  state::Snapshot snapshot = context.core.store.snapshot();
  std::string from_space = request.from_namespace().empty() ? std::string(call.space()) : request.from_namespace();
  std::string from_job = request.from_job().empty() ? request.job_id() : request.from_job();
  std::map<std::string, schema::BackupRepository> repositories = {};  // that may have its data, by their paths
  std::vector<schema::BackupSource> offers = {};  // the named backup, and then each repository's latest, newest first
  std::string last_whole = {};  // the id of the newest backup of files that is not partial
  std::vector<schema::Home> homes = {};  // those of the payload that are restored
  std::vector<schema::Home> without_data = {};  // those of them that have no data on the chosen node
  volumes::RestoreSources chosen = {};
  schema::BackupRestore restore = {};

  // The owner is shown what it replaces and leaves out, in place of giving flags.
  bool is_previewed() const { return !request.plan_job().empty() || !request.confirmed().empty(); }
  bool is_from_elsewhere() const { return from_space != call.space() || from_job != request.job_id(); }
  std::string origin_of(const schema::Home& home) const {
    const bool is_renamed = is_from_elsewhere() && !home.job_id().empty();
    return is_renamed ? from_job + home.name().substr(home.job_id().size()) : home.name();
  }
  // An instance that has lost its data needs all of it.
  bool takes_one_volume() const { return !scope.volume.empty() && without_data.empty(); }

  void find_repositories();
  Done find_offers();
  Done choose_homes_and_node();
  io::Task<Result<schema::MomentManifest>> manifest_of(const schema::BackupSource& offer) const;
  Done choose_volumes();
  Result<> check_complete();
  endpoint::Outcome<> authorise() const;
  schema::BackupRepository planned_row();
  io::Task<endpoint::Outcome<schema::BackupRepository>> plan();
};

void PayloadRestore::find_repositories() {
  std::vector<schema::BackupRepository> rows = repositories_named(snapshot, from_space, from_job);
  for (const std::string& project : volumes::data_set(snapshot, volumes::home_key(payload.homes[0])).whole_jobs) {
    if (is_from_elsewhere() || project == from_job) continue;
    std::ranges::move(repositories_named(snapshot, from_space, project), std::back_inserter(rows));
  }
  if (is_from_elsewhere() && is_only_payload && rows.size() == 1) repositories[rows[0].path()] = rows[0];

  for (schema::Home home : payload.homes) {
    if (is_from_elsewhere()) {
      if (!scope.homes.contains(volumes::home_key(home))) continue;
      home.set_name(origin_of(home));
      home.set_namespace_(from_space);
      if (!home.job_id().empty()) home.set_job_id(from_job);
    }

    for (const schema::BackupRepository& row : rows) {
      // A volume's earlier backups may be in the repository of a job that it has had before.
      const bool has_had_it = !scope.volume.empty() || std::ranges::contains(row.held_instances(), home.name());
      if ((has_had_it && !request.backup_id().empty()) || volumes::latest_holds(row, home.name()))
        repositories[row.path()] = row;
    }

    // The target may have backups for which this cluster has no row.
    for (const bool beside_dumps : {false, payload.beside_dumps}) {
      const schema::BackupRepository own =
          volumes::BackupPayload{.homes = {home}, .beside_dumps = beside_dumps}.repository();
      repositories.try_emplace(own.path(), own);
    }
  }
}

PayloadRestore::Done PayloadRestore::find_offers() {
  std::vector<schema::Backup> all;
  std::map<std::string, std::string> paths;  // by the backup's id
  const auto offer = [&](const schema::Backup& backup) {
    schema::BackupSource source;
    source.set_path(paths.at(backup.id()));
    *source.mutable_backup() = backup;
    return source;
  };

  for (const auto& [path, row] : repositories) {
    STEPPE_CO_TRY(std::vector<schema::Backup> backups, co_await visible_backups(context, target, row, call));
    // A dump is of one instance.
    const bool is_own = row.instance() == origin_of(payload.homes[0]) || is_from_elsewhere();
    if (payload.homes.size() > 1 || !is_own || payload.beside_dumps)
      std::erase_if(backups, std::mem_fn(&schema::Backup::dump));
    if (payload.is_dump) std::erase_if(backups, std::not_fn(&schema::Backup::dump));

    for (const schema::Backup& backup : backups) paths[backup.id()] = path;
    if (!backups.empty()) offers.push_back(offer(backups.front()));
    std::ranges::move(backups, std::back_inserter(all));
  }

  std::ranges::stable_sort(offers, std::greater(), [](const auto& one) { return one.backup().time(); });
  std::ranges::stable_sort(all, std::greater(), &schema::Backup::time);
  const auto whole = std::ranges::find_if(all, [](const schema::Backup& one) { return !one.partial() && !one.dump(); });
  if (whole != all.end()) last_whole = whole->id();

  STEPPE_CO_TRY(const schema::Backup named, restic::choose_backup(all, request.backup_id()));
  if (!request.backup_id().empty()) offers.insert(offers.begin(), offer(named));
  co_return endpoint::Outcome<>();
}

PayloadRestore::Done PayloadRestore::choose_homes_and_node() {
  const schema::Backup& backup = offers.front().backup();
  if (backup.dump() && !request.beside()) {
    STEPPE_CO_TRY(*restore.mutable_node_id(), node_for_dump(snapshot, payload.homes[0], request.node_id()));
  } else {
    STEPPE_CO_TRY(*restore.mutable_node_id(),
                  co_await choose_restore_node(context, payload.homes, request.node_id(), call.deadline().stop));
  }

  // A node that the owner names may have files of its own.
  restore.set_overwrite(request.overwrite() || (is_previewed() && !request.beside() && !request.node_id().empty()));

  const auto has_no_data = [&](const schema::Home& home) {
    return !request.beside() &&
           (volumes::lacks_its_data(snapshot, home) || home.copies(0).node_id() != restore.node_id());
  };
  // If one instance came back alone, the others would wait for good, or start empty.
  const auto is_named = [&](const schema::Home& home) { return payload.homes.size() == 1 || scope.has(home); };
  const bool recovers =
      std::ranges::any_of(payload.homes, [&](const auto& home) { return is_named(home) && has_no_data(home); });
  for (const schema::Home& home : payload.homes) {
    if (recovers && has_no_data(home)) without_data.push_back(home);
    else if (!is_named(home)) continue;

    homes.push_back(home);
    if (!is_named(home)) STEPPE_CO_TRY_VOID(check_copy_is_not_newer(snapshot, home, backup, context.core.loop.wall()));
    if (restore.overwrite() || request.beside()) continue;

    const Result<> harmless = check_nothing_is_replaced(snapshot, home, backup);
    if (!harmless.ok() && !is_previewed()) co_return harmless.error();
    restore.set_overwrite(!harmless.ok());
  }
  co_return endpoint::Outcome<>();
}

// A dump has no manifest. Beside the live data, it becomes a file in one volume.
io::Task<Result<schema::MomentManifest>> PayloadRestore::manifest_of(const schema::BackupSource& offer) const {
  if (!offer.backup().dump())
    co_return co_await context.manifest_of(target, offer.path(), offer.backup().id(), call.deadline().stop);

  schema::MomentManifest manifest;
  manifest.add_volumes()->set_directory(restic::kDumpName);
  manifest.mutable_volumes(0)->mutable_data()->set_name(from_job + "-dump");
  co_return manifest;
}

PayloadRestore::Done PayloadRestore::choose_volumes() {
  const bool is_dump = offers.front().backup().dump();
  *chosen.manifest.mutable_instance() = volumes::instance_of(homes.front());
  if (!is_dump) chosen.wanted = volumes_at_stake(snapshot, homes);
  if (is_from_elsewhere()) chosen.from_job = from_job;
  chosen.takes_others = is_dump || (homes.size() == payload.homes.size() && (!is_from_elsewhere() || request.beside()));

  std::vector<schema::Home> others = volumes::homes_of_job(snapshot, call.space(), request.job_id());
  others.insert(others.end(), payload.homes.begin(), payload.homes.end());
  for (const schema::Home& home : others) {
    const schema::BackupRepository& first = repositories.at(offers.front().path());
    const bool is_near = std::ranges::contains(payload.homes, home.name(), &schema::Home::name) ||
                         std::ranges::contains(first.held_instances(), home.name());
    if (is_near && !std::ranges::contains(homes, home.name(), &schema::Home::name))
      std::ranges::move(volumes::data_at_stake(snapshot, home), std::back_inserter(chosen.untouched));
  }

  for (const schema::BackupSource& offer : offers) {
    if (offer.backup().dump() != is_dump) continue;
    STEPPE_CO_TRY(const schema::MomentManifest saved, co_await manifest_of(offer));
    if (takes_one_volume() && !is_dump) {
      chosen.takes_others = false;
      chosen.wanted.assign(saved.volumes().begin(), saved.volumes().end());
      std::erase_if(chosen.wanted, [&](const auto& volume) { return volume.data().name() != scope.volume; });
    }
    STEPPE_CO_TRY_VOID(chosen.take(offer, saved));
    if (!request.backup_id().empty()) {
      if (chosen.sources.empty() || payload.homes.size() == 1) break;
      // Other backups than the named one only give what would otherwise be missing.
      const std::vector<schema::MomentVolume> needed = volumes_at_stake(snapshot, without_data);
      std::erase_if(chosen.wanted, [&](const auto& volume) { return !is_among(needed, volume.data()); });
    }
    if (takes_one_volume() ? !chosen.sources.empty() : chosen.wanted.empty()) break;
  }
  co_return endpoint::Outcome<>();
}

Result<> PayloadRestore::check_complete() {
  const bool has_whole = offers.front().backup().partial() && !last_whole.empty();
  std::string other =
      has_whole ? std::format("Take the last whole one with -backup {:.8}", last_whole) : "Name another with -backup";
  if (is_previewed()) other = "Choose another backup";
  if (chosen.sources.empty()) return {Code::kInvalid, "the backup has none of its volumes. " + other};
  if (offers.front().backup().dump() || takes_one_volume()) return {};

  std::vector<std::string> gaps = chosen.left_out;
  const std::vector<schema::MomentVolume> needed = volumes_at_stake(snapshot, without_data);
  for (const schema::MomentVolume& volume : volumes_at_stake(snapshot, homes)) {
    const schema::HomeData& data = volume.data();
    if (volumes::is_unchanged(data) || is_among(chosen.manifest.volumes(), data)) continue;

    const std::string name = data.kind() + " " + data.name();
    restore.add_left_out(name);
    if (chosen.left_out.empty() && (is_from_elsewhere() || (homes.size() > 1 && is_among(needed, data))))
      gaps.push_back(name);
  }

  if (is_previewed() && restore.left_out().empty()) restore.mutable_left_out()->Assign(gaps.begin(), gaps.end());
  if (gaps.empty() || request.partial() || is_previewed()) return {};
  return {Code::kInvalid,
          std::format("the backup lacks {}. {}, or add -partial to restore the rest", join(gaps, "; "), other)};
}

// A dump stands for the volumes of the task that has made it, and for those of the task that loads it.
endpoint::Outcome<> PayloadRestore::authorise() const {
  const bool is_dump = offers.front().backup().dump();
  if (is_from_elsewhere() || request.beside()) {
    const schema::Home origin = home_of(snapshot, repositories.at(offers.front().path()));
    for (const schema::MomentVolume& volume : is_dump ? volumes_at_stake(snapshot, {origin}) : chosen.originals) {
      const endpoint::DataPiece piece =
          volume.bound_path().empty()
              ? data_piece(snapshot, from_space, restore.node_id(), volume.data().kind(), volume.data().name())
              : data_piece(snapshot, from_space, restore.node_id(), model::kHostPath, volume.bound_path());
      STEPPE_TRY_VOID(endpoint::authorise_data(call.identity(), endpoint::DataUse::kRead, piece));
    }
  }

  schema::MomentManifest written = chosen.manifest;
  if (is_dump && !request.beside())
    *written.mutable_volumes() = volumes::moment_request(snapshot, {homes[0]}).volumes();
  return authorise_installation(snapshot, call.identity(), call.space(), written, restore.node_id());
}

// The restore is stored with the home whose repository it reads, or else with the first that gets a volume.
schema::BackupRepository PayloadRestore::planned_row() {
  const schema::BackupSource& first = chosen.sources.front();
  std::ranges::stable_partition(homes, [&](const schema::Home& home) {
    return std::ranges::any_of(volumes::data_to_save(snapshot, home),
                               [&](const auto& data) { return is_among(chosen.manifest.volumes(), data); });
  });
  std::ranges::stable_partition(homes, [&](const auto& home) { return repository_of(home).path() == first.path(); });
  const bool has_own_dumps = !first.backup().dump() && !backup_policy_of(snapshot, homes.front()).task.empty();
  schema::BackupRepository row =
      volumes::BackupPayload{.homes = {homes.front()}, .beside_dumps = has_own_dumps}.repository();

  *restore.mutable_backup() = first.backup();
  if (!chosen.is_one_whole_backup || first.path() != row.path()) {
    *chosen.manifest.mutable_instance() = volumes::instance_of(homes.front());
    restore.set_manifest(chosen.manifest.SerializeAsString());
    restore.mutable_sources()->Add(chosen.sources.begin(), chosen.sources.end());
    restore.mutable_backup()->clear_id();
  }

  for (const schema::MomentVolume& volume : chosen.manifest.volumes()) {
    const schema::HomeData& data = volume.data();
    const bool is_own = std::ranges::any_of(homes, [&](const schema::Home& home) {
      const schema::HomeCopy* copy = volumes::copy_on(home, restore.node_id());
      return copy != nullptr && std::ranges::contains(copy->data(), data.name(), &schema::HomeData::name);
    });
    if (request.beside()) restore.add_beside(data.name());
    if (restore.overwrite() && !is_own && !first.backup().dump())
      restore.add_foreign_data(data.kind() + " " + data.name());
  }

  const auto node = volumes::find_node(snapshot, restore.node_id());
  restore.set_node_name(node ? std::string(node->name()) : restore.node_id());
  restore.set_name(homes.size() == 1 && payload.homes.size() > 1 ? row.instance() : payload.name);
  restore.set_id(Uuid::random(context.core.rng).text());
  restore.set_status(kRestoreRunning);
  restore.set_started_at(context.core.loop.wall().unix_ns);
  *row.mutable_restore() = restore;
  return row;
}

// kNotFound: the payload has no such backup.
io::Task<endpoint::Outcome<schema::BackupRepository>> PayloadRestore::plan() {
  if (is_from_elsewhere()) {
    for (const endpoint::DataUse use : {endpoint::DataUse::kList, endpoint::DataUse::kRead})
      STEPPE_CO_TRY_VOID(endpoint::authorise_data(call.identity(), use, {.space = from_space}));
  }

  find_repositories();
  STEPPE_CO_TRY_VOID(co_await find_offers());
  STEPPE_CO_TRY_VOID(co_await choose_homes_and_node());
  STEPPE_CO_TRY_VOID(co_await choose_volumes());
  STEPPE_CO_TRY_VOID(check_complete());
  if (request.beside()) chosen.rename_beside();
  STEPPE_CO_TRY_VOID(authorise());
  co_return planned_row();
}

// An instance that gets no backups now is restored by its row. Of a set that does get them, it must be named. So must a
// volume that is gone, if there is another of its name.
void add_payloads_of_rows(const state::Snapshot& snapshot, const schema::BackupRestoreRequest& request,
                          std::vector<schema::BackupRepository> rows, RestoreScope& scope,
                          std::vector<volumes::BackupPayload>& payloads) {
  std::ranges::stable_sort(rows, std::greater(), [](const auto& row) { return row.latest().time(); });
  const bool has_payloads = !payloads.empty();
  for (const schema::BackupRepository& row : rows) {
    const schema::Home home = home_of(snapshot, row);
    const bool is_project = volumes::keeps_groups_together(snapshot, row.namespace_(), row.job_id());
    const bool is_covered = (has_payloads && (is_project || !row.held_instances().empty())) ||
                            (!scope.volume.empty() && !payloads.empty()) ||
                            latest_repository(snapshot, home).value_or(row).path() != row.path();
    if (wants_backups(snapshot, home) || (is_covered && request.instance().empty())) continue;
    if (row.job_id() != request.job_id() && scope.volume.empty() && !scope.homes.contains(volumes::home_key(home)))
      continue;

    scope.homes.insert(volumes::home_key(home));
    payloads.push_back({.homes = {home},
                        .name = home.job_id().empty() ? row.job_id() : home.name(),
                        .beside_dumps = row.beside_dumps()});
  }
}

std::vector<volumes::BackupPayload> payloads_asked_for(const state::Snapshot& snapshot,
                                                       const schema::BackupRestoreRequest& request,
                                                       std::string_view space,
                                                       const std::vector<schema::BackupRepository>& rows,
                                                       RestoreScope& scope) {
  const volumes::NamedHomes named = volumes::homes_named(snapshot, space, request.job_id());
  const bool is_job = std::ranges::contains(rows, request.job_id(), &schema::BackupRepository::job_id) &&
                      !model::volume_of_owner(request.job_id());
  scope = {.instance = request.instance(), .volume = is_job ? "" : named.volume, .homes = {}};
  for (const schema::Home& home : named.homes) scope.homes.insert(volumes::home_key(home));

  std::vector<volumes::BackupPayload> payloads;
  // A job that is filled from another need not want backups itself.
  const bool takes_all = !request.from_job().empty() || !request.from_namespace().empty();
  for (const volumes::DataSet& set : volumes::data_sets(snapshot, named.homes)) {
    std::vector<volumes::BackupPayload> its = volumes::backup_payloads(snapshot, set);
    if (its.empty() && takes_all && !volumes_at_stake(snapshot, set.homes).empty())
      its.push_back({set.homes, set.name});
    std::ranges::move(its, std::back_inserter(payloads));
  }
  if (!takes_all) add_payloads_of_rows(snapshot, request, rows, scope, payloads);

  std::erase_if(payloads, [&](const volumes::BackupPayload& payload) {
    return std::ranges::none_of(payload.homes, std::bind_front(&RestoreScope::has, &scope)) ||
           (payload.is_dump && !scope.volume.empty());
  });
  return payloads;
}

// An instance with a dump command has two kinds of backup, and may lack one of them. Only a running task loads a dump.
bool can_do_without(const state::Snapshot& snapshot, const std::vector<volumes::BackupPayload>& payloads,
                    size_t position, const endpoint::Failure& why,
                    const std::vector<schema::BackupRepository>& planned) {
  const volumes::BackupPayload& payload = payloads[position];
  const auto is_its_dump = [&](const volumes::BackupPayload& other) {
    return other.is_dump && other.homes[0].name() == payload.homes[0].name();
  };
  if (!payload.is_dump)
    return why.code() == Code::kNotFound && payload.beside_dumps && std::ranges::any_of(payloads, is_its_dump);

  const volumes::DataSet set = volumes::data_set(snapshot, volumes::home_key(payload.homes[0]));
  const bool has_files = std::ranges::any_of(planned, [&](const schema::BackupRepository& row) {
    return !row.restore().backup().dump() && set.has_instance(row.job_id(), row.instance());
  });
  return has_files && (why.code() == Code::kNotFound || alloc_at_home(snapshot, payload.homes[0]).empty());
}

}  // namespace

bool has_live_data(const state::Snapshot& snapshot, const schema::Home& home) {
  if (home.copies().empty()) return !volumes::lacks_its_data(snapshot, home);

  const std::vector<schema::HomeData> data = volumes::data_to_save(snapshot, home);
  const auto is_deleted = [&](const schema::HomeData& one) {
    return volumes::was_deleted(snapshot, home.namespace_(), home.copies(0), one);
  };
  if (!data.empty() && std::ranges::all_of(data, is_deleted)) return false;
  return !volumes::lacks_its_data(snapshot, home) || volumes::loss_of(snapshot, home) == volumes::Loss::kStartedEmpty;
}

Result<> check_nothing_is_replaced(const state::Snapshot& snapshot, const schema::Home& home,
                                   const schema::Backup& backup) {
  if (has_live_data(snapshot, home) || backup.dump()) {
    return {Code::kExists, std::format("it has data on node {}: add -overwrite to replace that by the backup",
                                       home.copies().empty() ? "" : home.copies(0).node_name())};
  }

  const volumes::DataSet set = volumes::data_set(snapshot, volumes::home_key(home));
  const bool has_copy = set.standby.has_moment() && node_is_up(snapshot, set.standby.node_id());
  if (!has_copy || set.standby.copied_at() <= backup.time()) return {};
  return {
      Code::kExists,
      std::format(
          "its standby copy on node {} is newer than the backup: run {}, or add -overwrite to give that copy up, "
          "with all the volumes that it holds",
          set.standby.node_name(),
          CommandLine("job home failover").in(home.namespace_()).operand(volumes::word_for(snapshot, home)).quoted())};
}

io::Task<Result<std::vector<schema::Backup>>> visible_backups(BackupContext& context, const BackupTarget& target,
                                                              const schema::BackupRepository& repository,
                                                              const endpoint::Call& call) {
  STEPPE_CO_TRY(std::vector<schema::Backup> backups,
                co_await context.list(target, repository.path(), call.deadline().stop));
  const state::Snapshot snapshot = context.core.store.snapshot();
  for (schema::Backup& backup : backups)
    backup.set_former_namespace(predates_namespace(snapshot, repository.namespace_(), backup.time()));

  const endpoint::DataPiece former{.space = repository.namespace_(), .of_former_namespace = true};
  if (!endpoint::data_lacks(call.identity(), endpoint::DataUse::kList, former).empty())
    std::erase_if(backups, [](const schema::Backup& backup) { return backup.former_namespace(); });
  co_return backups;
}

io::Task<endpoint::Outcome<std::vector<schema::BackupRepository>>> plan_restores(
    BackupContext& context, const BackupTarget& target, const schema::BackupRestoreRequest& request,
    const endpoint::Call& call, std::vector<schema::BackupRepository> rows) {
  const state::Snapshot snapshot = context.core.store.snapshot();
  RestoreScope scope;
  std::vector<volumes::BackupPayload> payloads = payloads_asked_for(snapshot, request, call.space(), rows, scope);
  const auto dumps = std::ranges::stable_partition(payloads, std::not_fn(&volumes::BackupPayload::is_dump));
  const size_t sets = payloads.size() - dumps.size();
  if (payloads.empty())
    co_return Error(Code::kNotFound,
                    std::format("job \"{}\" has no instance {}with backups, or with data to back up", request.job_id(),
                                request.instance().empty() ? "" : request.instance() + " "));
  const bool has_id = !request.backup_id().empty();
  const bool has_sets = std::ranges::any_of(payloads, [](const auto& payload) { return payload.homes.size() > 1; });
  if (has_id && sets > 1 && !has_sets && !volumes::keeps_groups_together(snapshot, call.space(), request.job_id()))
    co_return endpoint::bad_request("each instance has backups of its own: name one instance");

  std::vector<schema::BackupRepository> planned;
  for (size_t i = 0; i < payloads.size(); ++i) {
    PayloadRestore one{context, target, request, call, scope, payloads[i], sets == 1};
    const endpoint::Outcome<schema::BackupRepository> row = co_await one.plan();
    const bool id_may_be_elsewhere = has_id && (!planned.empty() || i + 1 < payloads.size());

    if (row.ok()) {
      planned.push_back(*row);
    } else if (row.error().http_status() == 403) {
      co_return row.error();
    } else if (!has_id && can_do_without(snapshot, payloads, i, row.error(), planned)) {
      continue;
    } else if (row.error().code() != Code::kNotFound || !id_may_be_elsewhere) {
      co_return endpoint::bad_request(one.payload.name + ": " + row.error().message());
    }
  }
  co_return planned;
}

}  // namespace steppe::server

#include "agent/server/repositories/restore_plan.h"

#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/model/group_data.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/codec.h"
#include "agent/server/repositories/backup_rules.h"
#include "agent/server/volumes/data_pieces.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moment/manifest_file.h"
#include "agent/volumes/standby.h"
#include "agent/volumes/together_homes.h"
#include "init/base/ids.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr size_t kMaxProbes = 8, kMaxRefusalsShown = 4;

// A node need not have the dynamic volumes, since the failover creates them.
volumes::VolumeGroup group_to_place(const state::Snapshot& snapshot, schema::Home home) {
  volumes::VolumeGroup group;
  if (home.copies().empty()) home.add_copies();
  for (const schema::HomeData& data : volumes::data_at_stake(snapshot, home)) {
    if (!data.volume_id().empty())
      group.volumes.push_back(volumes::move_from("", home.namespace_(), data.name(), data.volume_id()));
  }
  home.mutable_copies(0)->clear_data();
  group.homes.push_back(std::move(home));
  return group;
}

// The home comes first while it is up, and then the node with most free memory.
std::vector<MoveTarget> restore_targets(const state::Snapshot& snapshot, const schema::Home& home,
                                        const std::string& named) {
  const volumes::VolumeGroup group = group_to_place(snapshot, home);
  const std::string own = home.copies().empty() ? "" : home.copies(0).node_id();
  std::vector<MoveTarget> targets = move_targets(snapshot, group);
  for (MoveTarget& target : targets) {
    // The instance's own allocation holds its ports and memory at its home.
    if (target.node_id == own) target.refusal.clear();
    else if (target.refusal.empty()) target.refusal = target_refusal(snapshot, group, target.node_id);
  }

  std::ranges::stable_partition(targets, [&](const MoveTarget& target) { return target.node_id == own; });
  // Groups that stay together must meet again, on the node to which the first of them was restored.
  for (const schema::Home& other : volumes::homes_kept_together(snapshot, home.namespace_(), home.job_id())) {
    const schema::HomeCopy* copy = volumes::home_copy(snapshot, other);
    if (copy != nullptr)
      std::ranges::stable_partition(targets,
                                    [&](const MoveTarget& target) { return target.node_id == copy->node_id(); });
  }
  if (!named.empty()) std::erase_if(targets, [&](const MoveTarget& target) { return target.node_id != named; });
  return targets;
}

io::Task<Result<std::string>> choose_restore_node(BackupContext& context, schema::Home home, std::string named,
                                                  std::stop_token stop) {
  const std::vector<MoveTarget> targets = restore_targets(context.core.store.snapshot(), home, named);
  std::vector<std::string> refusals;
  size_t probes = 0;
  for (const MoveTarget& target : targets) {
    std::string why = target.refusal;
    if (why.empty()) {
      if (++probes > kMaxProbes) break;
      // After a rebuild, lost nodes count as ready for a while.
      const Result<> probed = co_await context.probe(target.node_id, stop);
      if (probed.ok()) co_return target.node_id;
      why = probed.error().message();
    }
    if (refusals.size() < kMaxRefusalsShown)
      refusals.push_back(std::format("{}: {}", node_for_people(context.core.store.snapshot(), target.node_id), why));
  }

  if (!refusals.empty()) co_return Error(Code::kInvalid, "no node can take it: " + join(refusals, "; "));
  co_return Error(Code::kInvalid,
                  named.empty() ? "no node is ready and eligible" : "that node is not ready and eligible");
}

Result<std::string> node_for_dump(const state::Snapshot& snapshot, const schema::Home& home, const std::string& named) {
  if (backup_policy_of(snapshot, home).task.empty())
    return {Code::kInvalid,
            std::format("the backup is a dump, and no task has meta {}", job_settings::kBackupLoad.key)};
  if (alloc_at_home(snapshot, home).empty()) {
    return {
        Code::kInvalid,
        std::format(
            "the backup is a dump, which only a running task can load: start the instance empty, with {} if its home "
            "is lost",
            CommandLine("job home release").in(home.namespace_()).operand(home.job_id()).placeholder("NODE").quoted())};
  }
  if (!named.empty() && named != home.copies(0).node_id())
    return {Code::kInvalid, "the backup is a dump, which is loaded on the node where the instance runs"};
  return home.copies(0).node_id();
}

// A backup may hold other volumes than its job has now. A dump is loaded into those of the running task.
io::Task<Result<schema::MomentManifest>> restored_volumes(BackupContext& context, const BackupTarget& target,
                                                          const schema::BackupRepository& repository,
                                                          std::stop_token stop) {
  const schema::Backup& backup = repository.restore().backup();
  schema::MomentManifest manifest;
  if (backup.dump()) {
    const state::Snapshot snapshot = context.core.store.snapshot();
    *manifest.mutable_volumes() = volumes::moment_request(snapshot, home_of(snapshot, repository)).volumes();
    co_return manifest;
  }

  restic::Run run{.arguments = {"dump", "--quiet", "--no-lock", backup.id(), std::string(volumes::kManifestFile)}};
  STEPPE_CO_TRY(const std::string json, co_await context.run_here(target, repository.path(),
                                                                  BackupContext::Rights::kRead, std::move(run), stop));
  STEPPE_CO_TRY_VOID(schema::read_json(json, &manifest).wrap("the backup's manifest"));
  co_return manifest;
}

void name_foreign_data(const schema::Home& home, const schema::MomentManifest& manifest,
                       schema::BackupRestore& restore) {
  const schema::HomeCopy* own = volumes::copy_on(home, restore.node_id());
  for (const schema::MomentVolume& volume : manifest.volumes()) {
    const schema::HomeData& data = volume.data();
    if (own == nullptr || !std::ranges::contains(own->data(), data.name(), &schema::HomeData::name))
      restore.add_foreign_data(data.kind() + " " + data.name());
  }
}

}  // namespace

Result<> check_nothing_is_replaced(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  const schema::Home home = home_of(snapshot, repository);
  const bool started_empty = !home.copies().empty() && volumes::loss_of(snapshot, home) == volumes::Loss::kStartedEmpty;
  if (!lacks_its_data(snapshot, home) || started_empty || repository.restore().backup().dump()) {
    return {Code::kExists, std::format("it has data on node {}: add -overwrite to replace that by the backup",
                                       home.copies().empty() ? "" : home.copies(0).node_name())};
  }

  const auto standby = volumes::usable_standby(snapshot, volumes::home_key(home));
  if (!standby || standby->copied_at() <= repository.restore().backup().time()) return {};
  return {Code::kExists,
          std::format(
              "its standby copy on node {} is newer than the backup: run {}, or add -overwrite to give that copy up, "
              "with all the volumes that it holds",
              standby->node_name(),
              CommandLine("job home failover").in(home.namespace_()).operand(home.job_id()).quoted())};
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

io::Task<endpoint::Outcome<schema::BackupRestore>> plan_restore(BackupContext& context, const BackupTarget& target,
                                                                schema::BackupRepository repository,
                                                                const schema::BackupRestoreRequest& request,
                                                                const endpoint::Call& call) {
  const std::stop_token stop = call.deadline().stop;
  STEPPE_CO_TRY(const std::vector<schema::Backup> backups, co_await visible_backups(context, target, repository, call));
  schema::BackupRestore& restore = *repository.mutable_restore();
  restore.Clear();
  STEPPE_CO_TRY(*restore.mutable_backup(), restic::choose_backup(backups, request.backup_id()));

  const state::Snapshot snapshot = context.core.store.snapshot();
  const schema::Home home = home_of(snapshot, repository);
  if (restore.backup().dump()) {
    STEPPE_CO_TRY(*restore.mutable_node_id(), node_for_dump(snapshot, home, request.node_id()));
  }
  if (!request.overwrite()) STEPPE_CO_TRY_VOID(check_nothing_is_replaced(snapshot, repository));
  if (!restore.backup().dump()) {
    STEPPE_CO_TRY(*restore.mutable_node_id(), co_await choose_restore_node(context, home, request.node_id(), stop));
  }

  STEPPE_CO_TRY(const schema::MomentManifest manifest, co_await restored_volumes(context, target, repository, stop));
  STEPPE_CO_TRY_VOID(authorise_installation(context.core.store.snapshot(), call.identity(), repository.namespace_(),
                                            manifest, restore.node_id()));
  if (request.overwrite()) name_foreign_data(home, manifest, restore);

  const auto node = volumes::find_node(snapshot, restore.node_id());
  restore.set_node_name(node ? std::string(node->name()) : restore.node_id());
  restore.set_id(Uuid::random(context.core.rng).text());
  restore.set_status(kRestoreRunning);
  restore.set_overwrite(request.overwrite());
  restore.set_started_at(context.core.loop.wall().unix_ns);
  co_return restore;
}

}  // namespace steppe::server

// Backups, pruning and checks. restore_work.cc has the restores, and trial_work.cc the trials.
#include "agent/server/backups/repository_work.h"

#include <fcntl.h>

#include <algorithm>
#include <format>

#include "agent/model/backup/dump_command.h"
#include "agent/model/volume_owner.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/backups/content_files.h"
#include "agent/server/backups/retention.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/table.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/check_error.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/scratch.h"
#include "agent/volumes/sets/restore_sources.h"
#include "init/base/text.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::server {
namespace {

// (blocks) Writes the two files that `cluster restore` takes.
Result<> write_state_files(const std::string& path, const SnapshotContent& state, const Secret& recovery_keys) {
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(path));
  STEPPE_TRY_VOID(directory.write(restic::kRecoveryKeyFile, as_bytes(recovery_keys.reveal()), 0600));

  STEPPE_TRY(kernel::Fd file, directory.open(restic::kStateFile, O_WRONLY | O_CREAT | O_EXCL, 0600));
  const SnapshotContent::Pieces next = state.from_start();
  for (std::string piece = next(); !piece.empty(); piece = next())
    STEPPE_TRY_VOID(bulk::write(file, restic::kStateFile, as_bytes(piece)));
  return file.close();
}

// The node leaves out a volume that has lost its files, unless a task may have emptied it. Either way, retention spares
// the last backup with those files.
schema::MomentRequest moment_for_backup(const state::Snapshot& snapshot, const volumes::BackupPayload& payload) {
  schema::MomentRequest request = volumes::moment_request(snapshot, payload.homes);
  const schema::Home& first = payload.homes.front();
  if (first.job_id().empty() && !volumes::owners_word(snapshot, first).backups)
    request.set_max_bytes(volumes::kLargestUnaskedPath.count);

  // UPGRADE-FROM(0.3.0): its nodes do so only with these.
  request.set_allow_emptied(true);
  request.set_allow_partial(true);
  for (schema::MomentVolume& volume : *request.mutable_volumes()) volume.set_has_files(volume.data().held_files());
  return request;
}

Result<Secret> recovery_key_lines(const Keyring& keyring) {
  if (keyring.recovery_key().empty() || !keyring.has(keyring.recovery_key()))
    return {Code::kUnavailable, "this server does not have the cluster's recovery key yet"};

  std::string lines;
  for (const auto& [id, key] : keyring.recovery_keys()) lines += base64(as_bytes(key.reveal())) + "\n";
  return Secret(std::move(lines));
}

// `restic init` writes a key and then the config, and refuses a repository that has a key. So an interrupted one would
// block all later ones. A repository that has only lost its config keeps its keys, since they open its data.
io::Task<Result<>> remove_unused_keys(std::shared_ptr<RepositoryAccess> access, io::Deadline deadline) {
  schema::BackupObjectRequest step;
  step.set_verb(schema::BackupObjectRequest::LIST);
  step.set_type("keys");
  STEPPE_CO_TRY(const auto keys, co_await access->handle(step, deadline));
  if (keys.objects().empty()) co_return Result<>();

  for (const char* type : {"snapshots", "index", "data"}) {
    step.set_type(type);
    STEPPE_CO_TRY(const auto listed, co_await access->handle(step, deadline));
    if (!listed.objects().empty()) co_return Result<>();
  }

  step.set_verb(schema::BackupObjectRequest::REMOVE);
  step.set_type("keys");
  for (const schema::BackupObject& key : keys.objects()) {
    step.set_name(key.name());
    STEPPE_CO_TRY_VOID(co_await access->handle(step, deadline));
  }
  co_return Result<>();
}

}  // namespace

io::Task<Result<std::string>> RepositoryWork::run_as_owner(std::vector<std::string> arguments, std::string directory) {
  return context.run_here(target, repository.path(), BackupContext::Rights::kOwn,
                          {.arguments = std::move(arguments), .directory = std::move(directory)}, stop);
}

RepositoryWork::Done RepositoryWork::prepare_to_write() {
  // A share that is not mounted looks like an empty target.
  STEPPE_CO_TRY(const bool is_there, co_await context.has_repository(target, restic::kClusterRepository, stop));
  if (!is_there) {
    co_return Error(Code::kNotFound,
                    std::format("server {} finds no backups in {}: mount it there, or run `steppe backup setup` again",
                                context.core.settings.name, target.settings.target()));
  }

  STEPPE_CO_TRY(const bool exists, co_await context.has_repository(target, repository.path(), stop));
  if (!exists) {
    const auto own = context.open(target, repository.path(), BackupContext::Rights::kOwn);
    STEPPE_CO_TRY_VOID(co_await remove_unused_keys(own, io::Deadline::in(context.core.loop, kTargetStepLimit, stop)));
    STEPPE_CO_TRY_VOID(co_await run_as_owner({"init", "--quiet"}));
    co_return Result<>();
  }

  // A leader removes the locks of its own runs. These are of one that has died, or of the owner's restic.
  schema::BackupObjectRequest step;
  step.set_verb(schema::BackupObjectRequest::LIST);
  step.set_type("locks");
  const auto access = context.open(target, repository.path(), BackupContext::Rights::kRead);
  STEPPE_CO_TRY(const auto locks,
                co_await access->handle(step, io::Deadline::in(context.core.loop, kTargetStepLimit, stop)));
  if (!locks.objects().empty()) STEPPE_CO_TRY_VOID(co_await run_as_owner({"unlock", "--quiet"}));
  co_return Result<>();
}

RepositoryWork::Done RepositoryWork::save_state(const schema::Backup& backup) {
  Core& core = context.core;
  STEPPE_CO_TRY(const Secret keys, recovery_key_lines(*core.keyring));
  const SnapshotContent state = context.capture_state();
  STEPPE_CO_TRY(const std::string directory, co_await restic::make_scratch(core.loop, core.rng, context.scratch()));

  Result<> saved = co_await bulk::run(core.loop, [&] { return write_state_files(directory, state, keys); });
  const auto list_content = [&, snapshot = core.store.snapshot()] {
    return content_to_save(snapshot, core.settings.content_directory, directory + "/left-out");
  };
  const Result<ContentToSave> content = co_await io::run_blocking(core.loop, list_content);
  if (saved.ok() && !content.ok()) saved = content.error();

  if (saved.ok()) {
    std::vector<std::string> arguments = restic::backup_arguments(backup);
    arguments.insert(arguments.end(), content->arguments.begin(), content->arguments.end());
    const Result<std::string> ran = co_await run_as_owner(std::move(arguments), directory);
    if (!ran.ok()) saved = ran.error();
  }
  if (saved.ok() && content->lacking > 0) {
    saved =
        Error(Code::kUnavailable, std::format("the state is saved without {} pushed files that server {} lacks: is its "
                                              "disk full?",
                                              content->lacking, core.settings.name));
  }
  if (saved.ok() && content->lost > 0) {
    saved = Error(Code::kNotFound, std::format("the state is saved without {} pushed files that no server has: push or "
                                               "remove what `steppe content list -namespace='*'` shows as missing",
                                               content->lost));
  }
  const Result<> removed = co_await restic::remove_scratch(core.loop, directory);
  co_return saved.ok() ? removed : saved;
}

io::Task<Result<std::string>> RepositoryWork::save_home(schema::Backup& backup, NodeRun run) {
  schema::BackupOrder order;
  {
    const state::Snapshot snapshot = context.core.store.snapshot();
    if (std::string why = why_no_backup(snapshot, repository); !why.empty()) co_return Error(Code::kUnavailable, why);

    const std::optional<volumes::BackupPayload> payload = payload_of(snapshot, repository);
    STEPPE_ASSERT(payload.has_value());
    for (const std::string& instance : payload->instances()) backup.add_instances(instance);

    const schema::Home& home = payload->homes.front();
    const model::BackupPolicy policy = backup_policy_of(snapshot, home);
    backup.set_node_name(home.copies(0).node_name());
    const schema::MomentRequest moment = moment_for_backup(snapshot, *payload);
    backup.set_dump(payload->is_dump);
    order.set_action(schema::BackupOrder::SAVE);
    order.set_node_id(home.copies(0).node_id());
    order.set_moment(moment.SerializeAsString());
    order.set_poll(run == NodeRun::kOfEarlierLeader);
    *order.mutable_backup() = backup;
    if (backup.dump()) set_task_command(order, alloc_at_home(snapshot, home), policy.task, policy.dump);
    for (int i = 0; !backup.dump() && i < moment.volumes_size(); ++i)
      backup.add_volumes(moment.volumes(i).data().name());
  }

  const auto note_run = [&](const state::Snapshot&, schema::BackupRepository& row, BackupContext::Writes&) {
    row.set_saving_since(backup.time());
    row.set_saving_node_id(order.node_id());
    return Result<>();
  };
  if (run == NodeRun::kNew) STEPPE_CO_TRY_VOID(co_await context.change(repository.path(), note_run));

  const auto access = context.open(target, repository.path(), BackupContext::Rights::kAppend);
  if (run == NodeRun::kOfEarlierLeader) access->inherit_locks();
  const auto ran = co_await context.run_on_node(target, access, order, stop, std::to_string(backup.time()));
  co_await context.close(access);
  STEPPE_CO_TRY_VOID(ran);
  *backup.mutable_skipped_files() = ran->skipped_files();

  const volumes::DataSet set = set_of(context.core.store.snapshot(), repository);
  if (set.node_id() != order.node_id() || !set.allows(volumes::DataAction::kBackUp))
    co_return Error(Code::kUnavailable, "the instance has left its home or lost its data during the backup");
  STEPPE_CO_TRY(const std::string id,
                co_await access->publish(io::Deadline::in(context.core.loop, kTargetStepLimit, stop)));
  co_return id;
}

io::Task<Result<schema::Backup>> RepositoryWork::save_and_read_back(WallTime time, NodeRun run) {
  if (run == NodeRun::kNew) {
    STEPPE_CO_TRY_VOID(co_await prepare_to_write());
    const auto own = context.open(target, repository.path(), BackupContext::Rights::kOwn);
    STEPPE_CO_TRY_VOID(co_await own->unmark_superseded(io::Deadline::in(context.core.loop, kTargetStepLimit, stop)));
  }

  schema::Backup wanted;
  wanted.set_time(time.unix_ns);
  wanted.set_node_name(context.core.settings.name);
  std::string published;
  if (repository.job_id().empty()) {
    STEPPE_CO_TRY_VOID(co_await save_state(wanted));
  } else {
    STEPPE_CO_TRY(published, co_await save_home(wanted, run));
  }

  STEPPE_CO_TRY(std::vector<schema::Backup> backups, co_await context.list(target, repository.path(), stop));
  for (schema::Backup& backup : backups) {
    if (backup.time() != wanted.time() || (!published.empty() && backup.id() != published)) continue;
    *backup.mutable_instances() = wanted.instances();
    *backup.mutable_volumes() = wanted.volumes();
    *backup.mutable_skipped_files() = wanted.skipped_files();
    if (!backup.partial()) co_return backup;

    STEPPE_CO_TRY(const auto manifest, co_await context.manifest_of(target, repository.path(), backup.id(), stop));
    for (const auto& volume : manifest.left_out()) backup.add_left_out(volumes::describe_left_out_volume(volume));
    co_return backup;
  }

  // With a time of its own choice, a node could make retention remove the good backups.
  if (!published.empty()) {
    // GCC 14 crashes on this list inside the macro.
    const std::vector<std::string> forget{"forget", "--quiet", published};
    STEPPE_CO_TRY_VOID(co_await run_as_owner(forget));
  }
  co_return Error(Code::kCorrupt, "the new backup is not in the repository with the time that it was given");
}

// UPGRADE-FROM(0.3.0): it cannot open such a repository, so this waits until the cluster can no longer go back.
RepositoryWork::Done RepositoryWork::mark_superseded(const schema::Backup& saved) {
  const state::Snapshot snapshot = context.core.store.snapshot();
  if (repository.job_id().empty() || saved.partial() || snapshot.cluster_version() < state::newest_cluster_version())
    co_return Result<>();

  std::map<std::string, schema::BackupRepository> near;
  std::vector<std::string> words{repository.job_id()};
  std::ranges::transform(saved.volumes(), std::back_inserter(words), model::volume_owner);
  for (const std::string& word : words) {
    for (schema::BackupRepository& row : repositories_named(snapshot, repository.namespace_(), word))
      near.try_emplace(row.path(), std::move(row));
  }

  for (auto& [path, row] : near) {
    if (path == repository.path() || !row.has_latest()) continue;
    describe_repository(snapshot, row);
    if (row.superseded_by() != repository.path()) continue;

    const auto own = context.open(target, path, BackupContext::Rights::kOwn);
    STEPPE_CO_TRY_VOID(co_await own->mark_superseded(io::Deadline::in(context.core.loop, kTargetStepLimit, stop)));
  }
  co_return Result<>();
}

RepositoryWork::Done RepositoryWork::save() {
  // If the node has given that run up, a new one begins.
  WallTime began{repository.saving_since()};
  Result<schema::Backup> saved = Error(Code::kNotFound, "no backup is under way");
  if (began.unix_ns != 0) saved = co_await save_and_read_back(began, NodeRun::kOfEarlierLeader);
  if (!saved.ok() && !stop.stop_requested()) {
    began = context.core.loop.wall();
    saved = co_await save_and_read_back(began, NodeRun::kNew);
  }

  Result<> marked;
  if (saved.ok()) marked = co_await mark_superseded(*saved);
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the backup was stopped");

  if (saved.ok()) context.core.log.info("backup saved", {{"repository", repository.path()}, {"id", saved->id()}});
  else context.core.log.warn("a backup failed", {{"repository", repository.path()}, {"error", saved.error()}});
  if (!marked.ok()) context.core.log.warn("a superseded repository is not marked yet", {{"error", marked.error()}});

  const auto record = [&](const state::Snapshot&, schema::BackupRepository& row, BackupContext::Writes&) -> Result<> {
    row.set_attempted_at(began.unix_ns);
    row.clear_saving_since();
    row.clear_saving_node_id();
    row.set_error(saved.ok() ? "" : to_utf8(saved.error().message()));
    if (saved.ok() && !row.has_latest() && row.has_trial()) row.mutable_trial()->clear_error();
    if (saved.ok()) *row.mutable_latest() = *saved;
    for (const std::string& instance : row.latest().instances()) {
      if (!std::ranges::contains(row.held_instances(), instance)) row.add_held_instances(instance);
    }
    for (const std::string& volume : row.latest().volumes()) {
      if (!std::ranges::contains(row.held_volumes(), volume)) row.add_held_volumes(volume);
    }

    if (saved.ok() && row.check_error().starts_with(restic::kCheckNotBegun)) {
      row.clear_check_error();
      row.clear_checked_at();
    }

    // `backup run` follows a repair, so it also repeats a check that has failed.
    if (saved.ok() && repository.requested_at() != 0 && !row.check_error().empty()) row.clear_checked_at();
    // A request that came during the backup gets another.
    const bool is_older = began.unix_ns == repository.saving_since() && began.unix_ns < row.requested_at();
    if (row.requested_at() == repository.requested_at() && !is_older) row.clear_requested_at();
    return {};
  };
  co_return co_await context.change(repository.path(), record);
}

RepositoryWork::Done RepositoryWork::prune_and_check() {
  Result<> done = co_await prepare_to_write();
  const bool has_begun = done.ok();
  if (!has_begun) done = done.error().wrap(restic::kCheckNotBegun);

  // The check comes first, so that nothing is removed from a damaged repository.
  if (done.ok()) {
    // A new leader takes its first turn from the clock, so that elections do not favour the first parts.
    const int64_t period = std::max(target.settings.interval(), target.settings.prune_interval());
    int64_t& turn =
        context.check_turns.try_emplace(repository.path(), context.core.loop.wall().unix_ns / period).first->second;
    const Result<std::string> checked = co_await run_as_owner(check_arguments(repository, turn++));
    if (!checked.ok()) done = checked.error();
  }
  if (done.ok()) done = co_await prune_repository(context, target, repository, stop);
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the check was stopped");
  if (!done.ok()) context.core.log.warn("a check failed", {{"repository", repository.path()}, {"error", done.error()}});

  const auto record = [&](const state::Snapshot&, schema::BackupRepository& row, BackupContext::Writes&) -> Result<> {
    // A `backup prune` that came meanwhile gets another pruning.
    if (row.spare_after() == repository.spare_after()) row.set_checked_at(context.core.loop.wall().unix_ns);
    if (done.ok()) *row.mutable_spared_ids() = repository.spared_ids();
    // An outage must not hide the damage that an earlier check has found.
    if (has_begun || !restic::may_be_damage(row.check_error()))
      row.set_check_error(done.ok() ? "" : to_utf8(done.error().message()));
    return {};
  };
  co_return co_await context.change(repository.path(), record);
}

void set_task_command(schema::BackupOrder& order, std::string alloc_id, std::string task, const std::string& script) {
  order.set_alloc_id(std::move(alloc_id));
  order.set_task(std::move(task));
  for (const std::string& argument : model::dump_command(script)) order.add_command(argument);
}

}  // namespace steppe::server

// Trial restores and samples. Their files go to scratch space, so they touch no task, volume or standby copy.
#include <format>

#include "agent/server/backups/backup_rules.h"
#include "agent/server/backups/repository_work.h"
#include "agent/state/floor/node_floor.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/restoring.h"
#include "agent/volumes/restic/scratch.h"
#include "agent/volumes/restic/trial_part.h"
#include "init/base/text.h"

namespace steppe::server {

// Without a node, this server makes the trial.
io::Task<Result<schema::BackupTrialPart>> RepositoryWork::try_on(std::string node_id, schema::Backup backup) {
  constexpr Bytes kDefaultTrialBytes = Bytes::gib(1);
  schema::BackupTrialPart wanted;
  wanted.set_first_file(restic::next_trial_file(repository.trial().part()));
  wanted.set_bytes(target.settings.verify_bytes() != 0 ? target.settings.verify_bytes() : kDefaultTrialBytes.count);

  if (!node_id.empty()) {
    schema::BackupOrder order;
    order.set_action(schema::BackupOrder::TRY);
    order.set_node_id(std::move(node_id));
    *order.mutable_backup() = std::move(backup);
    *order.mutable_part() = wanted;
    const auto access = context.open(target, repository.path(), BackupContext::Rights::kRead);
    STEPPE_CO_TRY(const schema::BackupProgress progress, co_await context.run_on_node(target, access, order, stop));
    co_return progress.part();
  }

  Core& core = context.core;
  restic::Extraction extraction{.backup = std::move(backup)};
  STEPPE_CO_TRY(extraction.directory, co_await restic::make_scratch(core.loop, core.rng, context.scratch()));
  auto part = co_await restic::try_restore(core.loop, context.reader(target, repository.path(), stop), extraction,
                                           wanted, stop);
  STEPPE_CO_TRY_VOID(co_await restic::remove_scratch(core.loop, extraction.directory));
  co_return std::move(part).wrap("server " + core.settings.name);
}

// It takes the backup that a restore would, which after a rebuild is newer than the row's.
io::Task<Result<schema::BackupTrial>> RepositoryWork::run_trial() {
  STEPPE_CO_TRY(const std::vector<schema::Backup> backups, co_await context.list(target, repository.path(), stop));
  STEPPE_CO_TRY(const schema::Backup backup, restic::choose_backup(backups, ""));

  schema::BackupTrial trial;
  trial.set_backup_id(backup.id());
  trial.set_node_name(context.core.settings.name);
  const std::string node_id = trial_node(context.core.store.snapshot(), repository);
  if (!node_id.empty())
    trial.set_node_name(set_of(context.core.store.snapshot(), repository).homes[0].copies(0).node_name());
  STEPPE_CO_TRY(*trial.mutable_part(), co_await try_on(node_id, backup));
  co_return trial;
}

RepositoryWork::Done RepositoryWork::verify() {
  const Result<schema::BackupTrial> tried = co_await run_trial();
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the trial restore was stopped");
  if (!tried.ok())
    context.core.log.warn("a trial restore failed", {{"repository", repository.path()}, {"error", tried.error()}});

  const auto record = [&](const state::Snapshot&, schema::BackupRepository& row, BackupContext::Writes&) {
    schema::BackupTrial& trial = *row.mutable_trial();
    const int64_t requested_at = trial.requested_at();
    if (tried.ok()) trial = *tried;
    else trial.set_error(to_utf8(tried.error().message()));

    // A request that came during the trial gets another.
    trial.set_requested_at(requested_at == repository.trial().requested_at() ? 0 : requested_at);
    trial.set_attempted_at(context.core.loop.wall().unix_ns);
    if (tried.ok()) row.set_restored_at(trial.attempted_at());
    return Result<>();
  };
  co_return co_await context.change(repository.path(), record);
}

// The repository's key stays, since restic takes seconds to make one.
RepositoryWork::Done RepositoryWork::remove_samples() {
  const auto access = context.open(target, repository.path(), BackupContext::Rights::kOwn);
  const io::Deadline deadline = io::Deadline::in(context.core.loop, kTargetStepLimit, stop);
  for (const char* type : {"snapshots", "index", "data"}) {
    schema::BackupObjectRequest step;
    step.set_verb(schema::BackupObjectRequest::LIST);
    step.set_type(type);
    STEPPE_CO_TRY(const auto listed, co_await access->handle(step, deadline));

    step.set_verb(schema::BackupObjectRequest::REMOVE);
    for (const schema::BackupObject& object : listed.objects()) {
      step.set_name(object.name());
      STEPPE_CO_TRY_VOID(co_await access->handle(step, deadline));
    }
  }
  co_return Result<>();
}

RepositoryWork::Done RepositoryWork::try_sample(std::string node_id) {
  STEPPE_CO_TRY_VOID(state::check_floor(context.core.store.snapshot(), node_id));
  STEPPE_CO_TRY_VOID(co_await context.probe(node_id, stop));

  // The path depends on the secret, because the target may still have the samples of another.
  STEPPE_CO_TRY(const Secret digest, restic::password_of(Secret(target.keys.secret()), "samples"));
  repository.set_path(std::format("samples/{:.8}", digest.reveal()));
  STEPPE_CO_TRY_VOID(co_await prepare_to_write());
  STEPPE_CO_TRY_VOID(co_await remove_samples());

  schema::BackupOrder order;
  order.set_action(schema::BackupOrder::SAMPLE);
  order.set_node_id(node_id);
  schema::Backup& sample = *order.mutable_backup();
  sample.set_time(context.core.loop.wall().unix_ns);
  sample.set_node_name(node_id);
  sample.set_bytes(restic::kSampleBytes.count);

  const auto access = context.open(target, repository.path(), BackupContext::Rights::kAppend);
  const auto saved = co_await context.run_on_node(target, access, order, stop);
  co_await context.close(access);
  STEPPE_CO_TRY_VOID(saved);
  STEPPE_CO_TRY(*sample.mutable_id(),
                co_await access->publish(io::Deadline::in(context.core.loop, kTargetStepLimit, stop)));

  STEPPE_CO_TRY_VOID(co_await try_on(node_id, sample));
  co_return co_await remove_samples();
}

}  // namespace steppe::server

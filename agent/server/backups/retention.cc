#include "agent/server/backups/retention.h"

#include <algorithm>
#include <format>

#include "agent/server/backups/backup_rules.h"
#include "agent/server/volumes/data_pieces.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr Duration kCountingLimit = std::chrono::seconds(15);  // The caller of a setup waits meanwhile.
constexpr size_t kMaxForgetArguments = 1000;

// Each rule keeps the newest backups first, so those of a deleted namespace take no other's place.
io::Task<Result<std::vector<int64_t>>> expired_times(BackupContext& context, const BackupTarget& target,
                                                     const schema::BackupRepository& repository, std::stop_token stop) {
  STEPPE_CO_TRY(const bool exists, co_await context.has_repository(target, repository.path(), stop));
  if (!exists) co_return std::vector<int64_t>();

  restic::Run run{.arguments = forget_arguments(target.settings)};
  run.arguments.insert(run.arguments.end(), {"--dry-run", "--no-lock", "--json"});
  STEPPE_CO_TRY(const std::string json, co_await context.run_here(target, repository.path(),
                                                                  BackupContext::Rights::kRead, std::move(run), stop));
  STEPPE_CO_TRY(std::vector<int64_t> times, restic::parse_expired(json));

  const state::Snapshot snapshot = context.core.store.snapshot();
  std::erase_if(times, [&](int64_t time) { return predates_namespace(snapshot, repository.namespace_(), time); });
  co_return times;
}

io::Task<Result<std::vector<std::string>>> ids_to_forget(BackupContext& context, const BackupTarget& target,
                                                         schema::BackupRepository& repository, std::stop_token stop) {
  std::vector<std::string> ids;
  STEPPE_CO_TRY(const std::vector<int64_t> expired, co_await expired_times(context, target, repository, stop));
  repository.clear_spared_ids();
  if (expired.empty()) co_return ids;

  STEPPE_CO_TRY(std::vector<schema::Backup> backups, co_await context.list(target, repository.path(), stop));
  for (const int64_t time : expired) {
    const auto backup = std::ranges::find(backups, time, &schema::Backup::time);
    if (backup != backups.end()) ids.push_back(backup->id());
  }

  // This cluster may have begun without the data of the one whose target it has taken over.
  std::erase_if(backups, [&](const schema::Backup& backup) { return backup.time() < repository.spare_after(); });
  const auto is_foreign = [&](const schema::Backup& backup) { return backup.time() < target.settings.taken_over_at(); };
  if (const auto last = std::ranges::find_if(backups, is_foreign);
      last != backups.end() && std::erase(ids, last->id()) != 0)
    repository.add_spared_ids(last->id());

  if (!repository.job_id().empty()) {
    restic::SizesByBackup& sizes = context.known_sizes[repository.path()];
    STEPPE_CO_TRY_VOID(co_await restic::measure_backups(
        context.core.loop, context.reader(target, repository.path(), stop), backups, sizes));
    for (const std::string& id : restic::backups_to_spare(backups, sizes)) {
      if (std::erase(ids, id) != 0) repository.add_spared_ids(id);
    }
  }
  ids.resize(std::min(ids.size(), kMaxForgetArguments));
  co_return ids;
}

// A repository that gets no new backups is pruned too, once after a setup.
std::map<std::string, schema::BackupRepository> pruned_repositories(const state::Snapshot& snapshot) {
  std::map<std::string, schema::BackupRepository> all = wanted_repositories(snapshot);
  for (schema::BackupRepository& row : tables::kBackupRepositories.list(snapshot)) {
    describe_repository(snapshot, row);
    if (row.superseded_by().empty()) all.emplace(row.path(), row);
  }
  return all;
}

}  // namespace

io::Task<Result<>> prune_repository(BackupContext& context, const BackupTarget& target,
                                    schema::BackupRepository& repository, std::stop_token stop) {
  const auto run = [&](std::vector<std::string> arguments) {
    return context.run_here(target, repository.path(), BackupContext::Rights::kOwn, {.arguments = std::move(arguments)},
                            stop);
  };
  STEPPE_CO_TRY(std::vector<std::string> arguments, co_await ids_to_forget(context, target, repository, stop));
  // A failed backup or pruning leaves data that no backup needs.
  const bool has_leftovers = !repository.check_error().empty() || pruning_is_requested(target.settings, repository);
  if (!arguments.empty()) arguments.insert(arguments.begin(), {"forget", "--quiet", "--prune"});
  else if (has_leftovers) arguments = {"prune", "--quiet"};
  else co_return Result<>();

  const Result<std::string> pruned = co_await run(std::move(arguments));
  if (pruned.ok()) co_return Result<>();
  if (pruned.error().code() != Code::kExhausted) co_return pruned.error();

  // restic repacks partly used packs before it deletes any. Without that, it needs room only for an index.
  STEPPE_CO_TRY_VOID(co_await run({"prune", "--quiet", "--max-repack-size=0"}));
  co_return Result<>();
}

io::Task<schema::Harms> retention_harms(BackupContext& context, const BackupTarget& target, std::stop_token stop) {
  const MonoTime end = context.core.loop.now() + kCountingLimit;
  const auto repositories = pruned_repositories(context.core.store.snapshot());

  schema::Harms harms;
  for (const auto& [path, repository] : repositories) {
    Result<std::vector<int64_t>> times = Error(Code::kTimeout, "there was no time to count them");
    if (context.core.loop.now() <= end) times = co_await expired_times(context, target, repository, stop);
    if (times.ok() && times->empty()) continue;

    const std::string removal = times.ok()
                                    ? std::format("removes {} backup{}", times->size(), times->size() == 1 ? "" : "s")
                                    : "may remove backups, which could not be counted,";
    harms.push_back(
        schema::make_harm(schema::HarmKind::kDeleteBackups, path,
                          std::format("This retention {} from the repository {} at its next pruning.", removal, path)));
  }
  co_return harms;
}

}  // namespace steppe::server

#include "agent/server/repositories/retention.h"

#include <algorithm>
#include <format>

#include "agent/server/repositories/backup_rules.h"
#include "agent/server/volumes/data_pieces.h"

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

}  // namespace

io::Task<Result<>> prune_repository(BackupContext& context, const BackupTarget& target,
                                    const schema::BackupRepository& repository, std::stop_token stop) {
  const auto is_former = [&](int64_t time) {
    return predates_namespace(context.core.store.snapshot(), repository.namespace_(), time);
  };
  std::vector<schema::Backup> backups;
  if (is_former(0)) {
    STEPPE_CO_TRY(backups, co_await context.list(target, repository.path(), stop));
  }

  restic::Run run{.arguments = forget_arguments(target.settings)};
  if (std::ranges::any_of(backups, is_former, &schema::Backup::time)) {
    STEPPE_CO_TRY(std::vector<int64_t> expired, co_await expired_times(context, target, repository, stop));
    if (expired.empty()) co_return Result<>();
    expired.resize(std::min(expired.size(), kMaxForgetArguments));

    run.arguments = {"forget", "--quiet"};
    for (const int64_t time : expired) {
      const auto backup = std::ranges::find(backups, time, &schema::Backup::time);
      if (backup != backups.end()) run.arguments.push_back(backup->id());
    }
  }

  run.arguments.emplace_back("--prune");
  STEPPE_CO_TRY_VOID(
      co_await context.run_here(target, repository.path(), BackupContext::Rights::kOwn, std::move(run), stop));
  co_return Result<>();
}

io::Task<std::string> describe_removal(BackupContext& context, const BackupTarget& target, std::stop_token stop) {
  const MonoTime end = context.core.loop.now() + kCountingLimit;
  const auto repositories = wanted_repositories(context.core.store.snapshot());
  size_t expired = 0, counted = 0;
  for (const auto& [path, repository] : repositories) {
    if (context.core.loop.now() > end) break;
    const Result<std::vector<int64_t>> times = co_await expired_times(context, target, repository, stop);
    if (!times.ok()) continue;
    expired += times->size();
    ++counted;
  }
  if (expired == 0 && counted == repositories.size()) co_return std::string();

  std::string text =
      std::format("This retention removes {} backup{} at the next pruning", expired, expired == 1 ? "" : "s");
  if (counted < repositories.size())
    text += std::format(", and perhaps more: only {} of {} repositories were counted", counted, repositories.size());
  co_return text;
}

}  // namespace steppe::server

#include "agent/client/node_logs/retention.h"

#include <algorithm>

#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

constexpr Duration kTrimPeriod = std::chrono::seconds(5);
constexpr uint64_t kAllocShare = 4;  // one allocation's older files take at most this part of the size

// How much the disk lacks of twice the room at which the node begins to stop tasks (runs_short()).
Result<uint64_t> missing_room(const std::string& alloc_dir) {
  STEPPE_TRY(const kernel::Beneath allocs, kernel::Beneath::at(alloc_dir));
  STEPPE_TRY(const kernel::Fd directory, allocs.open_directory(""));
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(directory));

  const uint64_t wanted = std::min(disk.total / 10, Bytes::gib(2).count);
  return wanted - std::min(wanted, disk.available);
}

}  // namespace

io::Task<void> LogRetention::run(std::stop_token stop) {
  {
    const auto turn = co_await turn_.take();
    auto found = co_await io::run_blocking(loop_, [this] { return logs::read_kept_logs(alloc_dir_); });
    if (found.ok()) records_ = *std::move(found);
    else logger_.warn("the logs of removed allocations cannot be read", {{"error", found.error()}});
  }

  while (!stop.stop_requested()) {
    if (records_.empty()) (void)co_await kept_.wait({.stop = stop});
    (void)co_await io::sleep_for(loop_, kTrimPeriod, stop);
    if (stop.stop_requested()) break;

    const auto turn = co_await turn_.take();
    co_await trim();
  }
}

io::Task<void> LogRetention::keep(std::vector<logs::Source> tasks) {
  if (tasks.empty() || settings_.retention_size.count == 0 || settings_.retention_age <= Duration::zero()) co_return;

  const logs::Source& alloc = tasks.front();
  schema::KeptOutputRecord record;
  record.set_space(alloc.space);
  record.set_job_id(alloc.job_id);
  record.set_parent_id(alloc.parent_id);
  record.set_group(alloc.group);
  record.set_kept_at(loop_.wall().unix_ns);
  for (const logs::Source& task : tasks) record.add_tasks(task.task);

  const auto turn = co_await turn_.take();
  const Bytes share{settings_.retention_size.count / kAllocShare};
  auto kept =
      co_await io::run_blocking(loop_, [&] { return logs::keep_logs(alloc_dir_, alloc.alloc_id, record, share); });
  if (!kept.ok() && kept.error().code() != Code::kNotFound)
    logger_.warn("the logs of an allocation are not kept", {{"alloc_id", alloc.alloc_id}, {"error", kept.error()}});
  if (!kept.ok() || kept->disk_bytes() == 0) co_return;

  records_[alloc.alloc_id] = *std::move(kept);
  kept_.pulse();
  co_await trim();
}

// Requires the turn.
io::Task<void> LogRetention::trim() {
  const uint64_t missing = co_await io::run_blocking(loop_, [this] { return missing_room(alloc_dir_).value_or(0); });
  uint64_t used = 0;
  for (const auto& [id, record] : records_) used += record.disk_bytes();
  const Bytes size = std::min(settings_.retention_size, Bytes{used - std::min(used, missing)});

  for (const std::string& id : logs::kept_logs_to_remove(records_, size, loop_.wall() + -settings_.retention_age)) {
    records_.erase(id);
    const Result<> removed = co_await io::run_blocking(loop_, [&] { return logs::remove_kept_logs(alloc_dir_, id); });
    if (!removed.ok()) logger_.warn("old logs are not removed", {{"alloc_id", id}, {"error", removed.error()}});
  }
}

}  // namespace steppe::client

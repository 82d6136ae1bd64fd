#include "tests/cluster/sim_device.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <format>

#include "init/base/assert.h"

namespace steppe::cluster {
namespace {

std::string variable_of(const drivers::TaskConfig& config, const std::string& name) {
  for (const std::string& entry : config.env) {
    if (entry.starts_with(name + "=")) return entry.substr(name.size() + 1);
  }
  return {};
}

}  // namespace

// A device keeps what it has downloaded, as the product's fetcher does.
io::Task<Result<>> SimDevice::fetch_ahead(Request request, io::Deadline deadline) {
  const std::string release = request.source.substr(request.source.rfind('/') + 1);
  if (!stock_.downloaded.contains(release)) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, std::chrono::seconds(5 + rng_.below(40)), deadline.stop));
    if (!online) co_return Error(Code::kUnavailable, "the network is unreachable");
    if (card_is_full) co_return Error::from_errno(ENOSPC, "write " + release);
    stock_.downloaded.insert(release);
  }
  co_return Result<>();
}

io::Task<Result<SimDevice::Notes>> SimDevice::fetch(const kernel::Beneath& task_dir, Request request,
                                                    io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(co_await fetch_ahead(request, std::move(deadline)));
  STEPPE_CO_TRY_VOID(task_dir.write("build", as_bytes(request.source), 0600, kernel::Beneath::Sync::kNo));
  co_return Notes();
}

std::optional<SimDevice::Exit> SimDevice::task_begins(const drivers::TaskConfig& config, std::function<void()> crash) {
  const std::string part = variable_of(config, "PART"), release = variable_of(config, "RELEASE");
  if (release.empty()) return std::nullopt;

  started_.insert(release);
  if (const auto had = stock_at_stop_.extract(part)) {
    if (!had.mapped().downloaded.contains(part + "-" + release))
      violate_(std::format("stopped too early: {} of {} was downloaded only after its predecessor had stopped", part,
                           release));
    if (part == "api" && !had.mapped().migrated.contains(release))
      violate_(std::format("down for a migration: the api stopped before that of {} had ended", release));
  }

  const std::string fault = variable_of(config, "FAULT");
  if (broken || fault == "early" || (broker_is_away_ && part != "migrate"))
    return Exit{std::chrono::milliseconds(100 + rng_.below(8000))};
  if (fault == "late") return Exit{kTimeToLateCrash};

  const auto task = std::make_shared<Task>(part, release, variable_of(config, "VALUE"), std::move(crash));
  task->began_at = loop_.now();
  tasks_[config.id] = task;
  if (part == "migrate") {
    const Duration time = std::chrono::seconds(5 + rng_.below(60));
    task->done_at = loop_.now() + time;
    return Exit{time, 0};
  }

  const std::string path = config.alloc_dir_path + "/update.lock";
  task->lock = kernel::Fd(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  STEPPE_ASSERT(task->lock);
  work(task);
  return std::nullopt;
}

// A task that waits this long for its template misses its deadline, and its allocation is unhealthy when it starts.
void SimDevice::set_online(bool is_online) {
  constexpr Duration kHealthyDeadline = std::chrono::minutes(5);
  if (online && !is_online) offline_since_ = loop_.now();
  if (!online && is_online && loop_.now() - offline_since_ >= kHealthyDeadline) is_recovering_ = true;
  online = is_online;
}

void SimDevice::set_broker_away(bool is_away) {
  broker_is_away_ = is_away;
  is_recovering_ = true;
  for (const auto& [id, task] : tasks_) {
    if (is_away && task->part != "migrate") task->crash();
  }
}

std::string SimDevice::value() const {
  const auto app = std::ranges::find_if(tasks_, [](const auto& task) { return task.second->part == "app"; });
  return app == tasks_.end() ? "" : app->second->value;
}

void SimDevice::task_ends(const std::string& id) {
  const auto ended = tasks_.extract(id);
  if (ended && ended.mapped()->part == "migrate" && ended.mapped()->done_at <= loop_.now())
    stock_.migrated.insert(ended.mapped()->release);
}

// Some pauses between batches are shorter than the way to the servers and back.
void SimDevice::work(const std::shared_ptr<Task>& task) {
  if (task->is_stopped) return;
  task->in_batch = ::flock(task->lock.get(), task->in_batch ? LOCK_UN : LOCK_EX | LOCK_NB) == 0 && !task->in_batch;

  const uint64_t longest_ms = task->in_batch ? 90'000 : rng_.chance(1, 2) ? 1'000 : 30'000;
  loop_.start_timer(loop_.now() + std::chrono::milliseconds(300 + rng_.below(longest_ms)),
                    [this, weak = std::weak_ptr(task)] {
                      if (const std::shared_ptr<Task> still = weak.lock()) work(still);
                    });
}

void SimDevice::task_is_stopped(const std::string& id) {
  const auto found = tasks_.find(id);
  if (found == tasks_.end() || std::exchange(found->second->is_stopped, true)) return;

  // The lock of an unhealthy allocation does not count.
  const bool lacks_verdict = is_recovering_ && loop_.now() - found->second->began_at < std::chrono::seconds(30);
  is_recovering_ = lacks_verdict;
  if (found->second->in_batch && !lacks_verdict) violate_("stopped under its lock: " + found->second->release);
  stock_at_stop_[found->second->part] = stock_;
}

std::multiset<std::string> SimDevice::releases() const {
  std::multiset<std::string> all;
  for (const auto& [id, task] : tasks_) {
    if (task->part != "migrate") all.insert(task->release);
  }
  return all;
}

}  // namespace steppe::cluster

#include "tests/cluster/sim_device.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <format>

#include "init/base/assert.h"

namespace steppe::cluster {
namespace {

std::string release_of(const drivers::TaskConfig& config) {
  constexpr std::string_view kVariable = "RELEASE=";
  for (const std::string& entry : config.env) {
    if (entry.starts_with(kVariable)) return entry.substr(kVariable.size());
  }
  return {};
}

}  // namespace

// A device keeps what it has downloaded, as the product's fetcher does.
io::Task<Result<SimDevice::Notes>> SimDevice::fetch(const kernel::Beneath& task_dir, Request request,
                                                    io::Deadline deadline) {
  const std::string release = request.source.substr(request.source.rfind('/') + 1);
  if (!downloaded_.contains(release)) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, std::chrono::seconds(5 + rng_.below(40)), deadline.stop));
    if (!online) co_return Error(Code::kUnavailable, "the network is unreachable");
    if (card_is_full) co_return Error::from_errno(ENOSPC, "write " + release);
    downloaded_.insert(release);
  }

  STEPPE_CO_TRY_VOID(task_dir.write("build", as_bytes(release), 0600, kernel::Beneath::Sync::kNo));
  co_return Notes();
}

bool SimDevice::task_begins(const drivers::TaskConfig& config) {
  const std::string release = release_of(config);
  started_.insert(release);
  if (const auto had = std::exchange(downloaded_at_stop_, std::nullopt); had && !had->contains(release))
    violate_(std::format("stopped too early: {} was downloaded only after its predecessor had stopped", release));
  if (broken || release.starts_with("bad")) return false;

  const std::string path = config.alloc_dir_path + "/update.lock";
  const auto task =
      std::make_shared<Task>(release, kernel::Fd(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)));
  STEPPE_ASSERT(task->lock);
  tasks_[config.id] = task;
  work(task);
  return true;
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

  if (found->second->in_batch) violate_("stopped under its lock: " + found->second->release);
  downloaded_at_stop_ = downloaded_;
}

std::string SimDevice::release() const { return tasks_.size() == 1 ? tasks_.begin()->second->release : ""; }

}  // namespace steppe::cluster

#include "agent/client/context/disk_health.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <format>
#include <set>

#include "agent/client/context/tick.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

// Only whether it returns matters. statfs(2) reaches a file server, and fsync(2) a local device.
Result<> touch_disk(const std::string& path, std::set<dev_t>& touched) {
  STEPPE_TRY(const kernel::Fd directory, kernel::open_host(path, O_RDONLY | O_DIRECTORY));
  struct stat status{};
  if (::fstat(directory.get(), &status) == 0 && !touched.insert(status.st_dev).second) return {};

  STEPPE_TRY_VOID(kernel::file_system_usage(directory));
  (void)::fsync(directory.get());
  return {};
}

}  // namespace

io::Task<std::optional<model::FailingDisk>> DiskHealth::look(std::stop_token stop) {
  if (state_.stalled_for() >= settings_.limit) {
    co_return model::FailingDisk{model::DiskFault::kHung,
                                 "the node's disk does not answer: its state cannot be written"};
  }

  auto touch_all = [paths = settings_.directories, at = touching_]() -> Result<> {
    std::set<dev_t> touched;
    for (size_t i = 0; i < paths.size(); ++i) {
      *at = i;
      (void)touch_disk(paths[i], touched);
    }
    return {};
  };
  const Result<> answer = co_await guard_.run(std::move(touch_all), io::Deadline::in(loop_, settings_.limit, stop));
  if (answer.ok() || answer.error().code() != Code::kTimeout || settings_.directories.empty()) co_return std::nullopt;
  co_return model::FailingDisk{model::DiskFault::kHung,
                               std::format("the node's disk does not answer at {}", settings_.directories[*touching_])};
}

io::Task<void> DiskHealth::run(std::function<void()> changed, std::stop_token stop) {
  const auto next_look = [this] { return next_tick(loop_.now(), settings_.period / (failing_ ? 10 : 1)); };
  while ((co_await io::sleep_until(loop_, next_look(), stop)).ok()) {
    std::optional<model::FailingDisk> now = co_await look(stop);
    if (stop.stop_requested() || now == failing_) continue;

    failing_ = std::move(now);
    changed();
  }
}

}  // namespace steppe::client

#include "agent/client/context/disk_health.h"

#include <sys/stat.h>

#include <cerrno>
#include <format>
#include <set>

#include "agent/client/context/disk_probe.h"
#include "agent/client/context/tick.h"

namespace steppe::client {
namespace {

using MaybeFailing = std::optional<model::FailingDisk>;

// (blocks) Notes in `at` which directory it is looking at. A disk that cannot be read is worse than a read-only one.
Result<MaybeFailing> probe_own_disks(const std::vector<std::string>& paths, std::atomic<size_t>& at) {
  MaybeFailing worst;
  std::set<dev_t> probed;
  for (size_t i = 0; i < paths.size(); ++i) {
    at = i;
    struct stat status{};
    const bool is_seen = ::stat(paths[i].c_str(), &status) == 0;
    if (is_seen ? !probed.insert(status.st_dev).second : errno == ENOENT) continue;

    MaybeFailing failing = probe_disk(paths[i], DiskProbe::kFlush);
    if (failing && (!worst || failing->fault > worst->fault)) worst = std::move(failing);
  }

  at = 0;
  return worst ? worst : find_missing_disk(paths.front(), paths);
}

}  // namespace

io::Task<MaybeFailing> DiskHealth::look(std::stop_token stop) {
  constexpr model::DiskFault kHung = model::DiskFault::kHung;
  if (state_.stalled_for() >= settings_.limit)
    co_return model::FailingDisk{kHung, "the node's disk does not answer: its state cannot be written"};
  if (settings_.directories.empty()) co_return std::nullopt;

  auto probe = [paths = settings_.directories, at = touching_] { return probe_own_disks(paths, *at); };
  const Result<MaybeFailing> answer =
      co_await guard_.run(std::move(probe), io::Deadline::in(loop_, settings_.limit, stop));
  if (answer.ok()) co_return *answer;
  if (answer.error().code() != Code::kTimeout) co_return failing_;
  co_return model::FailingDisk{kHung,
                               std::format("the node's disk does not answer at {}", settings_.directories[*touching_])};
}

io::Task<void> DiskHealth::run(std::function<void()> changed, std::stop_token stop) {
  while (true) {
    MaybeFailing now = co_await look(stop);
    if (stop.stop_requested()) break;
    if (now.has_value() != failing_.has_value() || (now && now->fault != failing_->fault)) {
      failing_ = std::move(now);
      changed();
    }

    const bool hangs = failing_ && failing_->fault == model::DiskFault::kHung;
    if (!(co_await io::sleep_until(loop_, next_tick(loop_.now(), settings_.period / (hangs ? 10 : 1)), stop)).ok())
      break;
  }
}

}  // namespace steppe::client

#include "agent/client/volumes/full_volumes.h"

#include <fcntl.h>

#include "agent/volumes/moves.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

constexpr Duration kFullVolumePeriod = std::chrono::seconds(15);
constexpr int kRelievedPercent = volumes::kFullVolumePercent - 2;

// (blocks) Returns "space", "inodes" or nothing.
Result<std::string> volume_shortage(const std::string& path, const std::string& state_dir, int percent) {
  STEPPE_TRY(const kernel::Fd volume, kernel::open_host(path, O_PATH));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(volume, path));
  STEPPE_TRY(const kernel::Beneath state, kernel::Beneath::at(state_dir));
  STEPPE_TRY(const kernel::FileInfo own, state.stat("."));
  if (info.device == own.device) return "";

  STEPPE_TRY(const kernel::FileSystemUsage usage, kernel::file_system_usage(volume));
  if (usage.used_percent >= percent) return "space";
  return usage.inodes_used_percent >= percent ? "inodes" : "";
}

}  // namespace

io::Task<void> FullVolumes::run(std::stop_token stop) {
  const std::string state_dir = node_.settings.records_dir.substr(0, node_.settings.records_dir.rfind('/'));
  while ((co_await io::sleep_for(node_.loop, kFullVolumePeriod, stop)).ok()) {
    const auto node = node_.client->context.node;
    std::erase_if(watched_, [&](const auto& entry) { return !node->host_volumes().contains(entry.first); });

    for (const auto& [name, volume] : node->host_volumes()) {
      if (volume.read_only()) continue;
      Watched& one = watched_.try_emplace(name, Watched{io::HangGuard(node_.loop)}).first->second;
      const int percent = one.lacks.empty() ? volumes::kFullVolumePercent : kRelievedPercent;

      const Result<std::string> lacks =
          co_await one.guard.run(std::bind_front(volume_shortage, volume.path(), state_dir, percent),
                                 io::Deadline::in(node_.loop, MountProbes::kAnswerLimit, stop));
      if (!lacks.ok() || *lacks == one.lacks) continue;
      one.lacks = *lacks;
      node_.client->refresh_node();
    }
  }
}

void FullVolumes::describe(schema::Node& node) const {
  auto& attributes = *node.mutable_attributes();
  for (auto at = attributes.begin(); at != attributes.end();)
    at = at->first.starts_with(volumes::kFullVolumeAttributes) ? attributes.erase(at) : std::next(at);

  for (const auto& [name, one] : watched_) {
    if (!one.lacks.empty() && node.host_volumes().contains(name))
      attributes[std::string(volumes::kFullVolumeAttributes) + name] = one.lacks;
  }
}

}  // namespace steppe::client

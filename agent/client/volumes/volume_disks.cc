#include "agent/client/volumes/volume_disks.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/client/context/disk_probe.h"
#include "agent/client/volumes/host_tools.h"

namespace steppe::client {
namespace {

constexpr Duration kVolumeDiskPeriod = std::chrono::seconds(10);

// A disk with the option `nofail` may come and go.
bool must_stay_mounted(const MountSettings& mount) {
  return mount.nfs.empty() && mount.smb.empty() && !std::ranges::contains(mount.options, "nofail");
}

}  // namespace

// Each such mount has a record with its name.
io::Task<bool> VolumeDisks::was_ever_mounted(std::string name, bool is_mounted) {
  const auto known = ever_mounted_.find(name);
  if (known != ever_mounted_.end() && (known->second || !is_mounted)) co_return known->second;

  auto look = [name, is_mounted, directory = node_.settings.records_dir + "_mounted"]() -> Result<bool> {
    STEPPE_TRY(const std::vector<std::string> names, read_records(directory));
    if (std::ranges::contains(names, name)) return true;
    if (is_mounted) STEPPE_TRY_VOID(write_record(directory, url_base64(as_bytes(name)), name));
    return is_mounted;
  };
  const Result<bool> ever = co_await io::run_blocking(node_.loop, std::move(look));
  if (ever.ok()) ever_mounted_[name] = *ever;
  co_return ever.value_or(false);
}

io::Task<VolumeDisks::MaybeFailing> VolumeDisks::look_at(const std::string& name, Watched& watched,
                                                         std::stop_token stop) {
  const auto node = node_.client->context.node;
  const auto offered = node->host_volumes().find(name);
  const bool is_offered = offered != node->host_volumes().end();

  if (const auto mount = node_.settings.mounts.find(name); mount != node_.settings.mounts.end()) {
    const bool expected = must_stay_mounted(mount->second) && co_await was_ever_mounted(name, is_offered);
    if (expected && !is_offered)
      co_return model::FailingDisk{model::DiskFault::kMissing, "its disk was mounted before, and is not now"};
    watched.was_writable = true;
  }

  if (is_offered) watched.path = offered->second.read_only() ? "" : offered->second.path();
  if (watched.path.empty() || watched.guard.stuck()) co_return watched.path.empty() ? std::nullopt : watched.failing;

  auto probe = [path = watched.path]() -> Result<MaybeFailing> { return probe_disk(path, DiskProbe::kQuiet); };
  const Result<MaybeFailing> found =
      co_await watched.guard.run(std::move(probe), io::Deadline::in(node_.loop, MountProbes::kAnswerLimit, stop));
  if (!found.ok()) co_return watched.failing;

  // The owner may have configured a volume on a file system that has always been read-only.
  watched.was_writable = watched.was_writable || !*found || (is_offered && !offered->second.id().empty());
  if (*found && (*found)->fault == model::DiskFault::kReadOnly && !watched.was_writable) co_return std::nullopt;
  co_return *found;
}

io::Task<void> VolumeDisks::run(std::stop_token stop) {
  while ((co_await io::sleep_for(node_.loop, kVolumeDiskPeriod, stop)).ok()) {
    // A volume that its failure has withdrawn stays watched.
    std::set<std::string> names;
    for (const auto& [name, watched] : watched_) names.insert(name);
    for (const auto& [name, mount] : node_.settings.mounts) names.insert(name);
    for (const auto& [name, volume] : node_.client->context.node->host_volumes()) names.insert(name);

    for (const std::string& name : names) {
      Watched& watched = watched_.try_emplace(name, Watched{io::HangGuard(node_.loop)}).first->second;
      MaybeFailing now = co_await look_at(name, watched, stop);
      if (stop.stop_requested()) co_return;

      if (now) now->volume = name;
      if (now != watched.failing) {
        if (now) node_.logger.error("the disk of a volume has failed", {{"volume", name}, {"why", now->cause}});
        watched.failing = now;
        node_.client->refresh_node();
      }
      if (!now && !node_.client->context.node->host_volumes().contains(name)) watched_.erase(name);
    }
  }
}

void VolumeDisks::describe(schema::Node& node) const {
  std::vector<model::FailingDisk> failing;
  for (const auto& [name, watched] : watched_) {
    if (watched.failing) failing.push_back(*watched.failing);
  }
  model::describe_volume_disks(failing, node);
}

}  // namespace steppe::client

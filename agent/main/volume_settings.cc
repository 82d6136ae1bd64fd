#include "agent/main/volume_settings.h"

#include <sys/mount.h>

#include <filesystem>
#include <ranges>

#include "init/sys/kernel/host_path.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::agent {

Result<> read_volume_settings(const config::AgentConfig& config, Settings& settings) {
  settings.volumes.volumes_dir = config.client.host_volumes_dir;
  settings.volumes.plugin_dir = config.client.host_volume_plugin_dir;
  settings.volumes.host_path_root = settings.docker_plugin.host_path_root;
  for (const auto& [name, one] : config.client.mounts) {
    settings.volumes.mounts[name] = {.device = one.device,
                                     .serial = one.serial,
                                     .label = one.label,
                                     .nfs = one.nfs,
                                     .smb = one.smb,
                                     .username = one.username,
                                     .password = one.password,
                                     .options = {one.options.begin(), one.options.end()},
                                     .path = one.path,
                                     .format = one.format,
                                     .read_only = one.read_only};
  }
  settings.java_plugin = settings.exec_plugin;
  if (const auto plugin = config.plugins.find("java"); plugin != config.plugins.end()) {
    STEPPE_TRY(settings.java_plugin, drivers::java_options(plugin->second.config, settings.exec_plugin));
  }
  if (const auto plugin = config.plugins.find("qemu"); plugin != config.plugins.end()) {
    STEPPE_TRY(settings.qemu_plugin, drivers::QemuOptions::parse(plugin->second.config));
  }
  return {};
}

client::VolumeSettings volume_settings_of(const Settings& settings, const std::string& state_dir) {
  client::VolumeSettings out = settings.volumes;
  if (out.volumes_dir.empty()) out.volumes_dir = settings.data_dir + "/host_volumes";
  if (out.plugin_dir.empty()) out.plugin_dir = settings.data_dir + "/host_volume_plugins";
  out.records_dir = state_dir + "/host_volumes";
  out.csi_dir = settings.data_dir + "/csi";
  for (std::string* path : {&out.volumes_dir, &out.plugin_dir}) {
    std::error_code failed;
    const std::string whole = std::filesystem::absolute(*path, failed);
    if (!failed) *path = whole;
  }
  return out;
}

std::map<std::string, client::HostVolume> place_host_volumes(const Settings& settings) {
  std::map<std::string, client::HostVolume> volumes = settings.node.host_volumes;
  const std::string& root = settings.docker_plugin.host_path_root;
  for (auto& [name, volume] : volumes) {
    if (root.empty() || !volume.path.starts_with('/')) continue;

    const kernel::HostPlace place = kernel::place_host_path(root, volume.path, kernel::NamedBy::kOwner);
    volume.path = place.kind == kernel::HostPlace::Kind::kAbsent ? root + place.path : place.path;
    volume.read_only = volume.read_only || place.kind != kernel::HostPlace::Kind::kData;
    std::error_code ignored;  // the node's check says what is wrong
    std::filesystem::create_directories(volume.path, ignored);
  }
  return volumes;
}

bool unmount_below(const std::string& directory) {
  const auto below = [&](const kernel::MountEntry& entry) { return entry.target.starts_with(directory + "/"); };
  const auto before = kernel::read_mountinfo();
  if (!before.ok()) return false;
  for (const kernel::MountEntry& entry : std::views::reverse(*before)) {
    if (below(entry)) ::umount2(entry.target.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
  }
  const auto after = kernel::read_mountinfo();
  return after.ok() && std::ranges::none_of(*after, below);
}

}  // namespace steppe::agent

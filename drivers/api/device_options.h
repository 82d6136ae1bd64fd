#pragma once

#include <optional>
#include <string>
#include <vector>

#include "drivers/api/gpu_profile.h"

namespace steppe::drivers {

// A `device` block: which USB, serial, GPIO or I2C devices jobs may ask for under `name`. Empty selectors match all.
struct PeripheralRule {
  std::string name, type;
  std::string vendor, product;     // four hexadecimal digits in lower case
  std::string serial, port, node;  // patterns: the serial number, the path in sysfs, the kernel's name
  int64_t shares = 1;
};

// Reboots the machine when a card has been lost or hung for `after`, at most `limit` times in any span of `per`.
struct RebootPolicy {
  Duration after = std::chrono::minutes(2), per = std::chrono::hours(24);
  int64_t limit = 3;
  std::vector<std::string> command = {"/sbin/reboot"};
};

// `config` of the agent's block plugin "devices". docs/devices.md describes each key.
struct DeviceOptions {
  std::string host_root;  // without a trailing slash: "" is /
  std::vector<std::string> ignored_gpu_ids, nvidia_library_dirs, cdi_dirs = {"/etc/cdi", "/var/run/cdi"};
  bool nvidia = true, reserved_only = false, cluster_profiles = false;
  int64_t gpu_shares = 1, max_celsius = 90, huge_pages_2m = 0, huge_pages_1g = 0;
  Duration interval = std::chrono::seconds(5), hang_timeout = std::chrono::seconds(15);
  Duration recover_after = std::chrono::minutes(1), unplugged_grace = std::chrono::minutes(5);
  std::vector<GpuProfile> profiles;
  std::vector<PeripheralRule> peripherals;
  std::optional<RebootPolicy> reboot;

  static Result<DeviceOptions> parse(const ConfigMap& config);
  // Adds the `config` of Nomad's NVIDIA plugin. Returns the keys that have no effect here.
  Result<std::vector<std::string>> add_nvidia_plugin(const ConfigMap& config);
};

inline bool is_nvidia_plugin(std::string_view name) {
  return name == "nomad-device-nvidia" || name == "nvidia-gpu" || name == "nvidia";
}

}  // namespace steppe::drivers

#pragma once

#include <string>
#include <vector>

#include "drivers/executor/host.h"

namespace steppe::oci {

// A device that a container may open. It may make the node of any device.
struct DeviceRule {
  static constexpr int kAnyMinor = -1;
  char type = 'c';  // or 'b'
  int major_number = 0, minor_number = 0;
  bool read = true, write = true;
  bool operator==(const DeviceRule&) const = default;
};

// Docker's list, without the host's console: null, zero, full, random, urandom, tty, ptmx, terminals and tun.
const std::vector<DeviceRule>& default_device_rules();

// Whether the device gives access to the host's memory, disks, firmware, consoles or TPM. `subsystem` is its class in
// sysfs, which identifies those without a fixed number. Pure.
bool gives_host_away(const DeviceRule& device, std::string_view subsystem);

// The kernel's control of which devices a container opens, wherever their nodes are: a BPF program on its cgroup v2, or
// else the `devices` controller of cgroup v1. Both outlive the agent. Calls block. Thread-safe.
class DevicePolicy {
 public:
  // Finds out what this host has.
  explicit DevicePolicy(const executor::Host& host);

  // False: the container's mounts must be nodev.
  bool available() const { return default_program_.valid() || on_v1_; }
  // Allows the default devices and `own`. Requires available(). Call it before the plan closes its descriptors. This
  // object outlives `launch`.
  Result<> apply(const std::vector<DeviceRule>& own, executor::Launch& launch) const;
  // Once the container has ended. May be repeated.
  static void remove(std::string_view attempt);

 private:
  kernel::Fd default_program_;
  bool on_v1_ = false;
};

}  // namespace steppe::oci

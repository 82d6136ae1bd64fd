#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "init/base/log.h"
#include "init/io/child.h"
#include "init/io/loop.h"
#include "init/io/scope.h"
#include "init/machine/hardware/cards.h"
#include "init/machine/hardware/sysfs_values.h"
#include "init/machine/host/device_links.h"
#include "init/machine/host/kernel_tuning.h"

namespace steppe::host {

// Keeps a running machine as a distribution would: /dev follows the hardware, the blocks `kernel` and `hardware` are carried out, RAID
// arrays are assembled, disks are trimmed, and the hypervisor's guest agent runs. It acts on the real /dev and /proc/sys,
// so it is for machines alone. What cannot be done is in /run/steppe/kernel-problems, a line each. Loop thread only.
class HostService {
 public:
  HostService(io::Loop& loop, io::Processes& processes, const kernel::Beneath& run, kernel::Beneath dev,
              log::Logger logger);

  // Settings that exist are in force when this returns; modules follow.
  void configure(machine::KernelSettings settings);
  // Takes effect in the background. `boot` is only looked at for its problems.
  void configure(machine::HardwareSettings hardware, machine::BootSettings boot);
  // Returns nothing while the last `hardware` block has not been carried out.
  const std::optional<hardware::Findings>& findings() const { return findings_; }
  io::Task<void> run(std::stop_token stop);

 private:
  io::Task<void> read_uevents();
  io::Task<void> read_file_events();
  io::Task<void> keep_devices();
  io::Task<void> keep_disk_links();
  io::Task<void> keep_arrays();
  io::Task<void> keep_guest_agent();
  io::Task<void> keep_trimmed();

  void take_new_modules();
  io::Task<bool> load_module(std::string name);
  io::Task<void> tune_kernel();
  io::Task<std::vector<std::string>> tune_hardware();
  io::Task<bool> wait_for(io::Event& event);
  io::Task<void> run_program(std::vector<std::string> words);

  io::Loop& loop_;
  io::Processes& processes_;
  const kernel::Beneath& run_;
  const kernel::Beneath dev_;
  log::Logger logger_;
  io::Scope scope_;

  io::Event devices_changed_, disks_changed_, members_changed_, ports_changed_;
  kernel::Fd inotify_;
  std::map<int, std::string> watched_disks_;  // by watch descriptor
  std::set<std::string> written_disks_;
  std::set<std::string, std::less<>> module_roots_;
  std::map<std::string, bool> requested_modules_;  // -> whether there is such a module

  machine::KernelSettings settings_;
  Sysctls sysctls_{"/"};
  std::vector<std::string> problems_;

  machine::HardwareSettings hardware_;
  machine::BootSettings boot_;
  hardware::SysfsValues sysfs_{"/"};
  hardware::CardSwitches cards_{"/", {}};
  std::optional<hardware::Findings> findings_;
};

}  // namespace steppe::host

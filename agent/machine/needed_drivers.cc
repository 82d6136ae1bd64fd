#include "agent/machine/needed_drivers.h"

#include <filesystem>
#include <format>
#include <map>
#include <set>

#include "init/base/text.h"
#include "init/machine/storage/storage.h"
#include "init/sys/health/sysfs.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::machine_api {
namespace {

namespace sysfs = health::sysfs;

constexpr int kMostConnectedCards = 16;

// Returns an empty path if it does not exist.
std::filesystem::path without_links(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::canonical(path, ignored);
}

class LoadedModules {
 public:
  explicit LoadedModules(const std::string& root) {
    for (const std::string& name : sysfs::names(root + "sys/module")) {
      const std::string at = std::format("{}sys/module/{}/", root, name);
      if (sysfs::text(at + "initstate").empty()) continue;  // It is built in.

      dependencies_.try_emplace(name);
      for (const std::string& holder : sysfs::names(at + "holders")) dependencies_[holder].push_back(name);
    }
  }

  schema::DeviceDrivers drivers_of(const std::filesystem::path& in_sysfs) const {
    std::set<std::string> modules;
    add_device(in_sysfs, modules);

    schema::DeviceDrivers drivers;
    drivers.set_name(sysfs::printable(without_links(in_sysfs).filename().string()));
    drivers.mutable_modules()->Assign(modules.begin(), modules.end());
    return drivers;
  }

 private:
  void add_module(const std::string& name, std::set<std::string>& modules) const {
    const auto loaded = dependencies_.find(name);
    if (loaded == dependencies_.end() || !modules.insert(name).second) return;
    for (const std::string& dependency : loaded->second) add_module(dependency, modules);
  }

  // A device needs the drivers of the controllers above it, and an array or an encrypted volume those of its disks.
  void add_device(const std::filesystem::path& in_sysfs, std::set<std::string>& modules) const {
    for (std::filesystem::path at = without_links(in_sysfs); at.has_relative_path(); at = at.parent_path()) {
      add_module(sysfs::link_name(at / "driver/module"), modules);
      for (const std::string& member : sysfs::names(at / "slaves")) add_device(at / "slaves" / member, modules);
      // A disk that may have several paths is not below its controller.
      if (at.filename() == "nvme-subsystem") add_module("nvme", modules);
    }
  }

  std::map<std::string, std::vector<std::string>> dependencies_;
};

// Returns them as "8:1".
std::set<std::string> boot_device_numbers(const std::string& root) {
  const std::string mounts = kernel::read_host_file(root + "proc/self/mountinfo", Bytes::mib(16)).value_or("");
  std::set<std::string> numbers;
  for (const std::string_view line : split(mounts, '\n')) {
    const std::vector<std::string_view> fields = split(line, ' ');
    if (fields.size() > 4 && (fields[4] == storage::kEspAt || fields[4] == storage::kStateAt))
      numbers.emplace(fields[2]);
  }
  return numbers;
}

}  // namespace

void describe_needed_drivers(const std::string& root, schema::MachineReport& report) {
  const LoadedModules modules(root);
  const std::filesystem::path disks = root + "sys/dev/block", cards = root + "sys/class/net";
  for (const std::string& number : boot_device_numbers(root)) {
    schema::DeviceDrivers disk = modules.drivers_of(disks / number);
    if (!disk.modules().empty()) *report.add_boot_disks() = std::move(disk);
  }

  for (const std::string& name : sysfs::names(cards)) {
    if (without_links(cards / name / "device").empty() || sysfs::text(cards / name / "carrier") != "1") continue;
    if (report.connected_cards_size() < kMostConnectedCards)
      *report.add_connected_cards() = modules.drivers_of(cards / name);
  }
}

}  // namespace steppe::machine_api

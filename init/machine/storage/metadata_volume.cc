#include "init/machine/storage/metadata_volume.h"

#include <format>
#include <set>

#include "init/base/text.h"
#include "init/machine/storage/content.h"

namespace steppe::storage {
namespace {

constexpr std::string_view kLabel = "cidata";
constexpr Duration kPause = std::chrono::milliseconds(200), kReadLimit = std::chrono::seconds(20);
constexpr int kNone = 3;  // what the child ends with when there is no such file

std::vector<std::string> devices_of(Hardware& hardware) {
  std::vector<std::string> out;
  Result<std::vector<device::Disk>> disks = hardware.disks();
  for (const device::Disk& disk : disks.ok() ? *disks : std::vector<device::Disk>()) {
    for (const device::DiskPartition& partition : disk.partitions) out.push_back(partition.path);
    if (disk.partitions.empty()) out.push_back(disk.path);
  }
  Result<std::vector<std::string>> discs = hardware.discs();
  if (discs.ok()) out.insert(out.end(), discs->begin(), discs->end());
  return out;
}

// Without a disc in it a drive cannot be opened; one may still come.
bool is_meant(Hardware& hardware, const std::string& device) {
  Result<std::unique_ptr<machine::BlockWriter>> reader = hardware.open(device, Hardware::Access::kRead);
  Result<std::string> label = reader.ok() ? label_of(**reader) : std::move(reader).error();
  return label.ok() && equals_ignoring_case(*label, kLabel);
}

}  // namespace

std::optional<std::string> find_user_data(Hardware& hardware, Duration limit, const Speech& speech) {
  const MonoTime end = hardware.now() + limit;
  while (true) {
    for (const std::string& device : devices_of(hardware)) {
      if (!is_meant(hardware, device)) continue;
      Result<ProgramEnd> read = hardware.run("/proc/self/exe", {"user-data", device}, kReadLimit);
      if (read.ok() && read->code == 0 && read->signal == 0) {
        speech.say(std::format("user data is on {}", device));
        return std::move(read->text);
      }
      speech.wrong(std::format("the user data of {} is not read: {}", device, !read.ok() ? read.error().message() : read->code == kNone ? "there is none" : std::string(trim(read->text).substr(0, 200))));
      return std::nullopt;
    }
    if (hardware.now() >= end) break;
    hardware.rest(kPause);
  }
  if (limit > Duration(0)) speech.wrong(std::format("no volume labelled {} has come within {} s", kLabel, limit / std::chrono::seconds(1)));
  return std::nullopt;
}

std::optional<std::string> find_network_config(Hardware& hardware, const Speech& speech) {
  for (const std::string& device : devices_of(hardware)) {
    if (!is_meant(hardware, device)) continue;
    Result<ProgramEnd> read = hardware.run("/proc/self/exe", {"network-config", device}, kReadLimit);
    if (read.ok() && read->code == 0 && read->signal == 0) return std::move(read->text);
    if (!read.ok() || read->code != kNone)
      speech.wrong(std::format("network-config of {} is ignored: {:.200}", device, read.ok() ? std::string(trim(read->text)) : read.error().message()));
    break;
  }
  return std::nullopt;
}

}  // namespace steppe::storage

#include "agent/client/hardware/partition_damage.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <format>

#include "init/machine/repair/records.h"
#include "init/sys/health/sysfs.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::client {
namespace {

constexpr size_t kMostKernelRecords = 200'000;

// Returns the kernel's name for the device below /data: "vda3", or "dm-1" if it is encrypted.
std::string data_device_name(const std::string& root) {
  const std::string table = kernel::read_host_file(root + "proc/self/mountinfo", Bytes::mib(4)).value_or("");
  for (const kernel::MountEntry& mount : kernel::parse_mountinfo(table).value_or(std::vector<kernel::MountEntry>())) {
    if (mount.target == "/data" && mount.type == "xfs")
      return health::sysfs::link_name(std::format("{}sys/dev/block/{}", root, mount.device));
  }
  return "";
}

}  // namespace

// XFS has no check at the start. It mounts with a damaged directory, and only its log says when it meets one.
bool PartitionDamage::xfs_asks_for_repair() {
  if (xfs_is_damaged_) return true;
  if (::access((root_ + "run/steppe/xfs-data").c_str(), F_OK) != 0) return false;
  if (!kernel_log_) kernel_log_ = kernel::open_host(root_ + "dev/kmsg", O_RDONLY | O_NONBLOCK).value_or(kernel::Fd());

  const std::string speaker = std::format(";XFS ({}): ", data_device_name(root_));
  std::array<char, 8192> buffer{};
  for (size_t i = 0; i < kMostKernelRecords && !xfs_is_damaged_; ++i) {
    const ssize_t size = ::read(kernel_log_.get(), buffer.data(), buffer.size());
    if (size < 0 && errno == EPIPE) continue;  // Some records were overwritten.
    if (size <= 0) break;

    const std::string_view record(buffer.data(), static_cast<size_t>(size));
    xfs_is_damaged_ = record.contains(speaker) && record.contains("xfs_repair");
  }
  return xfs_is_damaged_;
}

std::vector<health::Fault> PartitionDamage::examine() {
  std::vector<health::Fault> faults;
  const std::string storage = kernel::read_host_file(root_ + "run/steppe/storage").value_or("");
  for (const repair::OwnPartition& partition : repair::own_partitions(storage)) {
    const bool is_data = partition.name == "data";
    if (!partition.is_damaged && !(is_data && xfs_asks_for_repair())) continue;

    const char* effect =
        partition.is_damaged ? "so it is in memory, and empty" : "and some of its files cannot be read";
    faults.push_back({is_data ? health::FaultKind::kDataDamaged : health::FaultKind::kStateDamaged, partition.name,
                      std::format("/{} on {} is damaged, {}", partition.name, partition.device, effect)});
  }
  return faults;
}

}  // namespace steppe::client

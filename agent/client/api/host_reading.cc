#include "agent/client/api/host_reading.h"

#include "init/sys/kernel/host_file.h"

namespace steppe::client {

HostReading read_host(const std::string& alloc_dir) {
  HostReading out;
  out.sample.meminfo = kernel::read_host_file("/proc/meminfo").value_or("");
  out.sample.stat = kernel::read_host_file("/proc/stat", Bytes::mib(1)).value_or("");
  out.sample.uptime = kernel::read_host_file("/proc/uptime").value_or("");
  const auto root = kernel::Beneath::at(alloc_dir);
  if (!root.ok()) return out;
  const auto directory = root->open_directory(".");
  if (!directory.ok()) return out;
  if (const auto usage = kernel::file_system_usage(*directory); usage.ok()) out.disk = *usage;
  return out;
}

}  // namespace steppe::client

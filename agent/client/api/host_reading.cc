#include "agent/client/api/host_reading.h"

#include <fcntl.h>

#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

constexpr Duration kDiskPatience = std::chrono::seconds(1);

HostSample read_sample() {
  HostSample sample;
  sample.meminfo = kernel::read_host_file("/proc/meminfo").value_or("");
  sample.stat = kernel::read_host_file("/proc/stat", Bytes::mib(1)).value_or("");
  sample.uptime = kernel::read_host_file("/proc/uptime").value_or("");
  return sample;
}

Result<kernel::FileSystemUsage> usage_of(const std::string& path) {
  STEPPE_TRY(const kernel::Fd directory, kernel::open_host(path, O_PATH | O_DIRECTORY));
  return kernel::file_system_usage(directory);
}

}  // namespace

HostSample HostReader::sample() const {
  HostSample now = read_sample();
  now.at = loop_.now();
  return now;
}

io::Task<HostReading> HostReader::read(std::string alloc_dir) {
  HostReading reading;
  auto ask = [alloc_dir = std::move(alloc_dir)] { return usage_of(alloc_dir); };
  const auto usage = co_await disk_.run(std::move(ask), io::Deadline::in(loop_, kDiskPatience));
  if (usage.ok()) reading.disk = *usage;

  reading.sample = sample();
  co_return reading;
}

}  // namespace steppe::client

#pragma once

#include <string>
#include <vector>

#include "drivers/api/device_host.h"
#include "drivers/api/device_options.h"
#include "drivers/devices/device_record.h"
#include "init/base/log.h"
#include "init/io/loop.h"

namespace steppe::devices {

// What the watches of one node's devices share. Loop thread only. Outlives them.
struct WatchContext {
  io::Loop& loop;
  log::Logger logger;
  drivers::DeviceOptions options;
  std::string state_dir, node_name, boot_id;
  std::vector<drivers::GpuProfile> profiles;  // the configuration's, then the cluster's
  DeviceRecord record, saved;
  std::vector<drivers::DeviceNews> news;
  io::Event changed{loop};
  io::Permits saving{loop, 1};

  void tell(drivers::DeviceNews what);
  // Returns when `record` is on disk. Writes nothing when it is as before.
  io::Task<Result<>> save();
  // Runs a program of the host to its end, for a minute at most.
  io::Task<Result<>> run_program(std::vector<std::string> argv, std::stop_token stop);
};

}  // namespace steppe::devices

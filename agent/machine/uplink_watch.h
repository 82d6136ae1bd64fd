#pragma once

#include <functional>
#include <string>

#include "init/base/log.h"
#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::machine_api {

struct UplinkWatch {
  io::Loop& loop;
  log::Logger logger;
  std::string root;  // ends with a slash
  // These two work as those of connections::Pool.
  std::function<bool()> hears_servers;
  std::function<io::Task<Result<>>(io::Network& via, Duration limit, std::stop_token stop)> probe;
  std::function<void()> on_new_uplink;  // Its routes are in place.
  std::function<void()> on_metering_change;
};

// Runs an UplinkChoice until `stop`, and tells the network service what it has chosen. Loop thread only.
io::Task<void> watch_uplinks(UplinkWatch parts, std::stop_token stop);

}  // namespace steppe::machine_api

#pragma once

#include <string>

#include "init/base/result.h"
#include "init/io/loop.h"
#include "init/io/task.h"

// Where a client's state was written, by which a copy of it is noticed before it starts a task (decision 0046).
namespace steppe::client {

// (blocks) A digest of the first serial number that tells this machine from others: the firmware's UUID, the product's, the
// board's, the device tree's. Empty: it has none, or only root may read it. `root` is "" but in tests.
std::string hardware_digest(const std::string& root);
// (blocks) The first of those that a label on the machine may show, which the UUID is not. Empty: as above.
std::string serial_number(const std::string& root);

struct Home {
  std::string hardware;  // empty: not known, which differs from none
  std::string directory;  // of the state
  bool refused = false;  // the servers took this state for a copy
};

// Whether the state in `here.directory` was written elsewhere, or was refused. What says nothing of that is at home.
io::Task<bool> away_from_home(io::Loop& loop, Home here);
// Writes only what differs.
io::Task<Result<>> keep_home(io::Loop& loop, Home here);

}  // namespace steppe::client

#pragma once

#include <string>
#include <vector>

#include "agent/server/core/core.h"
#include "agent/server/sweeper/ended_rows.h"

namespace steppe::server {

// Erases the rows that have ended: those of a job when it goes, and all others in a scan off the loop, once a minute.
// The scan also finds what an earlier leader or a restored snapshot has left. Loop thread only.
class Sweeper {
 public:
  explicit Sweeper(Core& core) : core_(core) {}

  void lead();

 private:
  io::Task<endpoint::Outcome<>> sweep(DutyPass& pass);
  io::Task<endpoint::Outcome<>> scan();

  Core& core_;
  MonoTime scan_at_;
  uint64_t scanned_index_ = 0;  // of this term's last scan
};

// Erases the rows of deleted namespaces at once, so that a new namespace of the same name inherits none. Leader only.
io::Task<endpoint::Outcome<>> sweep_now(Core& core);

}  // namespace steppe::server

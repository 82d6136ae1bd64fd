#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "agent/changes/recorder.h"
#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "init/io/disk.h"

namespace steppe::conditions {
class Monitor;
}

namespace steppe::changes {

// A server's records of who did what. They are files beside the cluster's state, not in it: a write costs no second entry
// of the Raft log, a cluster without a leader still records and answers, and a restored snapshot erases none. Loop thread only.
class ChangeLog : public Ledger {
 public:
  // Gets each record that this server makes, as a line of JSON.
  using Forward = std::function<void(WallTime time, std::string_view line, bool is_refusal)>;

  // All references outlive the log.
  struct Parts {
    server::Core& core;
    connections::Pool& pool;
    io::Directory& directory;
    conditions::Monitor& monitor;
    Forward forward = {};
  };

  // After the stop it writes the records that wait.
  virtual io::Task<void> run(std::stop_token stop) = 0;
};

// Registers the methods Changes.*.
std::unique_ptr<ChangeLog> serve_changes(ChangeLog::Parts parts, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::changes

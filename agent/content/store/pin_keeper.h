#pragma once

#include <map>

#include "agent/content/store/device_pins.h"
#include "agent/content/store/parts.h"
#include "agent/endpoint/caller.h"

namespace steppe::content {

// Keeps the images that edge nodes run, since a registry may drop a digest whose tag has moved. An edge node uploads
// nothing, so the leader has another node fetch each image. A new leader asks again, and that node then finds the files
// kept. Loop thread only.
class PinKeeper {
 public:
  // All three outlive it, and `scope` is joined first.
  PinKeeper(server::Core& core, endpoint::Caller& nodes, io::Scope& scope)
      : core_(core), nodes_(nodes), scope_(scope) {}

  // Begins the fetches that are due, and forgets the images that no device runs any more.
  io::Task<void> look_at_all_devices();
  // The device lacks a file of that repository. Returns whether a fetch is under way that may bring it.
  bool fetch_for(const state::Snapshot& snapshot, const state::NodeView& device,
                 const schema::ContentKeepRequest& file);
  // Whether that node has been asked for an image which has the file.
  bool expects(const state::Snapshot& snapshot, const schema::ContentKeepRequest& file) const;

 private:
  // A spare architecture is one that no device has yet.
  enum class Use : uint8_t { kNeeded, kSpare };
  struct Fetch {
    DevicePin pin;
    Use use = Use::kNeeded;
    bool is_under_way = false, is_kept = false;
    std::string node_id;  // while that node is asked
    MonoTime retry_at;
    int failures = 0;
  };

  Fetch& fetch_of(const DevicePin& pin, Use use);
  void begin_if_due(Fetch& fetch);
  io::Task<void> run(Fetch& fetch);
  io::Task<Result<>> ask_nodes(Fetch& fetch);

  server::Core& core_;
  endpoint::Caller& nodes_;
  io::Scope& scope_;
  io::Permits places_{core_.loop, 4};
  std::map<std::string, Fetch> fetches_;  // One that is under way is not erased.
};

}  // namespace steppe::content

#pragma once

#include <map>
#include <string>

#include "agent/client/volumes/node_link.h"

namespace steppe::client {

// Reports the writable host volumes that are nearly full. Those on the agent's own disk are left to the node's check of
// that disk. Loop thread of the client.
class FullVolumes {
 public:
  explicit FullVolumes(NodeLink& node) : node_(node) {}

  io::Task<void> run(std::stop_token stop);
  // The node must have its volumes already.
  void describe(schema::Node& node) const;

 private:
  struct Watched {
    io::HangGuard guard;
    std::string lacks = {};
  };

  NodeLink& node_;
  std::map<std::string, Watched> watched_;
};

}  // namespace steppe::client

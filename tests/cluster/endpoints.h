#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/services/catalog/node_copy.h"
#include "tests/cluster/world.h"

namespace steppe::cluster {

// Services in a run. Each node reports one for every allocation that it has ever run, by the product's reporter, and
// never withdraws any. It follows the catalogue by the product's copy. No server may list one whose allocation has ended.
class Endpoints {
 public:
  explicit Endpoints(World& world) : world_(world) {}

  // Until `over`.
  io::Task<void> watch();
  bool over = false;
  // Of a calm cluster: every node's copy has the allocations that run, and no others. Empty: so it is.
  std::string unrest() const;

  uint64_t judged = 0;  // endpoints that a server has listed

 private:
  io::Task<void> serve(SimNode& node, std::shared_ptr<SimNode::Program> program);
  io::Task<void> judge(SimServer& server);

  struct Served {
    std::weak_ptr<SimNode::Program> program;
    catalog::NodeCopy* copy = nullptr;
  };
  World& world_;
  std::map<std::string, Served> served_;  // by IP address
};

// The first endpoint of `listed` that has no right to be there in that state; empty: none.
std::string find_stale_endpoint(const state::Snapshot& snapshot, const schema::CatalogWatchReply& listed);

}  // namespace steppe::cluster

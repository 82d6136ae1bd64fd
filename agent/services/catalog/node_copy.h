#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "agent/endpoint/caller.h"
#include "agent/services/catalog/catalog.h"
#include "agent/services/catalog/own_sets.h"
#include "agent/services/catalog/selection.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/io/wait.h"

namespace steppe::schema {
class Node;
}

namespace steppe::catalog {

// A node's copy of the catalogue, in memory. It follows the servers from its first use on, and keeps its last state
// while they cannot be reached. Its index is its own: it follows the servers' index, also rises with the node's own
// changes, and never falls. Loop thread only.
class NodeCopy {
 public:
  struct Change {
    bool whole = false;
    std::vector<std::string> sets = {};  // that were put or removed
    bool name_rules = false;
  };
  struct Settings {
    std::string region;
    std::function<const schema::Node&()> node;  // with its id and secret
    std::function<void()> on_whole;  // all of it was read anew: the servers may have lost what this node reported
    // Asked before a copy is replaced. Blank servers of another cluster must not empty it under running tasks.
    std::function<io::Task<Result<>>()> vouch;
    std::function<void(const Change&)> on_change = {};
    bool on_demand = false;  // It follows only the topics that are wanted (selection.h).
    std::vector<kernel::IpPrefix> bridge_subnets = {};
  };
  NodeCopy(io::Loop& loop, Rng& rng, endpoint::Caller& servers, log::Logger logger, Settings settings)
      : loop_(loop), rng_(rng), servers_(servers), logger_(std::move(logger)), settings_(std::move(settings)) {}

  // Null until the servers have first answered. Valid until the caller next waits.
  const Catalog* get();
  // kUnavailable when the deadline passes first.
  io::Task<Result<>> wait_ready(io::Deadline deadline);

  // What the agent before this one knew. Before run().
  void recall(Catalog kept);
  // As the two above, but the recalled copy will do once the servers have been silent for some seconds. It may be
  // older than what running tasks have seen.
  const Catalog* last_known();
  io::Task<Result<>> wait_known(io::Deadline deadline);

  // Readers name their topic at each use. Both do nothing unless the copy is on demand.
  void want(const std::string& name);
  // Also waits until the copy has the topic, which the recalled one may. kUnavailable when the deadline passes first.
  io::Task<Result<>> fetch(std::string name, io::Deadline deadline);
  bool on_demand() const { return settings_.on_demand; }

  // The services of one of this node's allocations: see OwnSets.
  void offer_own(schema::ServiceSet set);
  void forget_own(const std::string& id) { own_.forget(id); }

  // A blocking query: returns when `index_of` the catalogue has passed `seen`, or at the deadline.
  io::Task<void> wait_past(uint64_t seen, std::function<uint64_t(const Catalog&)> index_of, io::Deadline deadline);
  bool in_touch() const { return in_touch_; }

  io::Task<void> run(std::stop_token stop);

 private:
  using Reply = std::unique_ptr<schema::CatalogWatchReply>;
  io::Task<Result<Reply>> ask(uint64_t since, std::string after, std::stop_token stop);
  io::Task<Result<>> read_whole(Reply page, std::stop_token stop);
  void add_selection(schema::CatalogWatchRequest& request);
  topic::Set topics_after(const schema::CatalogWatchReply& reply) const;
  void take_changes(schema::CatalogWatchReply& changes);
  uint64_t next_index(uint64_t of_servers) const;
  void announce(const Change& change);
  io::Task<Result<>> follow_once(std::stop_token stop);

  io::Loop& loop_;
  Rng& rng_;
  endpoint::Caller& servers_;
  log::Logger logger_;
  const Settings settings_;
  std::optional<Catalog> catalog_;
  std::string history_;
  std::string awaited_history_;  // of a restore after which the nodes were given time to report again
  uint64_t index_ = 0;  // the servers'; 0 while the copy is a selection
  WantedTopics wanted_topics_;
  topic::Set asked_topics_;
  HeldSets held_;
  std::stop_source watching_;  // A new topic ends the watch.
  OwnSets own_;
  MonoTime recalled_at_;
  bool confirmed_ = false, in_touch_ = false;
  io::Event wanted_{loop_}, changed_{loop_};
};

}  // namespace steppe::catalog

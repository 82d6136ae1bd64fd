#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/clock.h"
#include "init/base/ids.h"

namespace steppe::server {

// The ready nodes that no server hears (failure_detector.h): nothing new is placed there. It is the leader's memory, no state; a node
// is down by its heartbeats alone. Pure.
//
// When most of a datacenter falls silent at once, its link is the likelier cause than its machines. Those nodes get
// `site_grace` to come back, and after that go down one by one.
class Suspects {
 public:
  struct Settings {
    Duration after = std::chrono::seconds(4);  // of silence; zero: nobody is ever suspected
    Duration site_grace = std::chrono::minutes(2);
  };
  static constexpr size_t kSmallestSite = 10;  // silent nodes
  static constexpr Duration kBetweenDowns = std::chrono::milliseconds(100);

  struct Ready {
    NodeId id;
    std::string_view datacenter;
    bool heard = false;
  };
  struct News {
    std::vector<NodeId> suspected, cleared;
    std::vector<std::string> silent_sites;
  };

  explicit Suspects(const Settings& settings) : settings_(settings) {}

  News judge(std::span<const Ready> nodes, MonoTime now);
  // A heartbeat came. A node that sends them over no connection of its own is not judged by connections.
  void spoke(const NodeId& node);
  // The node missed its heartbeat: when to look at it again; nullopt: it is down now.
  std::optional<MonoTime> respite(const NodeId& node, std::string_view datacenter, MonoTime now);
  void clear() { *this = Suspects(settings_); }

  // Whether this leader has looked at all.
  bool judged() const { return judged_; }
  // Sorted, never null; for any thread.
  const std::shared_ptr<const std::vector<NodeId>>& nodes() const { return nodes_; }

 private:
  struct Site {
    MonoTime next_down;
    std::set<NodeId> spared;
  };

  Settings settings_;
  std::shared_ptr<const std::vector<NodeId>> nodes_ = std::make_shared<std::vector<NodeId>>();
  bool judged_ = false;
  std::set<NodeId> spoke_;
  std::map<std::string, Site, std::less<>> sites_;  // that fell silent, until they have no suspect left
};

}  // namespace steppe::server

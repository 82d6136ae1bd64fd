#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tests/cluster/history.h"
#include "tests/cluster/mutants.h"
#include "tests/cluster/nodes.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {

// The machines of one run, what happened on them, and the first thing that must not have.
class World {
 public:
  struct Options {
    uint64_t seed = 1;
    Mutant mutant = Mutant::kNone;
    bool trace = false;
    bool services = false;  // endpoints.h
    bool steady = false;    // steady.h
    size_t founders = 0;  // 0: three or five
  };
  explicit World(const Options& options);
  ~World();

  // Into the story that a violation is told with, and into the trace.
  void tell(const std::string& what);
  // The first one counts.
  void violate(const std::string& what);
  void note(uint64_t number);  // into the trace alone
  std::string story() const;

  // What a server's configuration file says of the others.
  struct JoinConfig {
    int64_t expects = 0;
    std::vector<std::string> join;
  };
  void configure(SimServer& server, JoinConfig config) { configs_[server.ip()] = std::move(config); }
  SimServer& add_server(JoinConfig config);  // a new machine, switched off
  void boot(SimServer& server);
  void boot(SimNode& node) { node.boot(founders_, options_.trace); }
  // Some of those that may found the cluster are enough for it.
  bool some_may_found() const { return static_cast<size_t>(expects_) < founders_.size(); }
  bool founders_are_enrolled() const;
  // Waits for the program to end in order, and starts it again.
  io::Task<void> restart(SimServer& server);
  SimServer* leader();
  // Some agent's way to the cluster: users ask any. Null: none is up.
  struct Door {
    std::shared_ptr<void> holds;  // while it is asked
    endpoint::Router* router = nullptr;
    io::Loop* loop = nullptr;
    std::string ip;
    std::function<bool()> alive;  // the program that is asked has not been ended
  };
  Door any_door();
  static Door door_of(SimServer& server);  // which is up

  const Options options_;
  SeededRng rng;
  sim::SimLoop loop;
  sim::SimNetwork network;
  Ground ground;
  History history;
  std::vector<std::unique_ptr<SimServer>> servers;  // during the storm, the last one is the spare
  std::vector<std::unique_ptr<SimNode>> nodes;
  std::set<std::string> removed;   // ids of servers that an operator removed, or may have
  std::set<std::string> surely_removed;
  std::set<std::string> jobs;      // that users speak of
  std::set<SimServer*> resting;    // meant to be off
  bool storm = true;
  bool autopilot_may_remove = false;  // there have been more than three servers
  bool disks_go_back = false;  // an operator starts servers from old copies
  std::string violation;
  uint64_t trace = 0xcbf29ce484222325;
  uint64_t answered = 0, uncertain = 0, faults = 0;

 private:
  void draw_join_graph();

  std::vector<std::string> founders_;
  std::map<std::string, JoinConfig> configs_;  // by IP address
  int64_t expects_ = 0;
  bool small_logs_ = false;  // snapshots all the time
  std::deque<std::string> story_;
};

}  // namespace steppe::cluster

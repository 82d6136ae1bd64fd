#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tests/cluster/judge.h"
#include "tests/cluster/world.h"

namespace steppe::cluster {

// What operators do to a cluster at rest, drawn from the world's seed: servers are reinstalled, replaced at any pace, forced
// out, moved, cut off and started from old copies of their disks; at last a snapshot is restored, or all servers are rebuilt.
//
// The rules: no acknowledged job is lost; no node that can reach a healthy majority goes down; an operator who waits for each
// replacement never loses the leader; a node that is ready runs what it is given; tasks outlive the rebuilding of the servers.
class Operator {
 public:
  Operator(World& world, Judge& judge) : world_(world), judge_(judge) {}

  // Turns the world's loop until all is done, or a rule is broken.
  void work();

 private:
  void reinstall();
  void replace();
  void replace_hastily();
  void force_leave();
  void start_from_old_copy();
  void move();
  void isolate();
  void restore(const std::string& snapshot);
  void rebuild(const std::string& snapshot);

  bool fine() const { return world_.violation.empty(); }
  // False, and a violation, when it does not come about in time. The rules are checked meanwhile.
  bool wait_until(const std::string& what, Duration limit, const std::function<bool()>& done);
  void pause(Duration least, Duration most);
  void check_rules();
  void settle();
  void write_marker();
  bool run_everywhere(const std::string& job);
  size_t instances(const std::string& job) const;
  bool votes(SimServer& server);
  std::vector<SimServer*> running();  // in a random order
  World::JoinConfig config_of_newcomer();
  void switch_off(SimServer& server);
  void switch_on(SimServer& server);
  void force_out(SimServer& server);

  World& world_;
  Judge& judge_;
  std::vector<std::string> markers_;  // jobs that were acknowledged
  bool careful_ = true;  // the cluster has to keep its leader and its nodes
  MonoTime led_{};  // when a leader was last seen
};

}  // namespace steppe::cluster

#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "agent/os/rollout/cluster_fleet.h"
#include "agent/os/rollout/rules.h"
#include "agent/os/rollout/selection.h"
#include "agent/server/membership/replica.h"

namespace steppe::rollout {

// Drives the rules of the one rollout that is open, while this server leads. All that a rollout is stands in the state:
// the rules in memory count only as long as the rollout's row is the one that was stored from them, and every entry
// that they write expects it to be. Loop thread only.
class Conductor {
 public:
  explicit Conductor(server::Replica& replica);

  io::Task<void> run(std::stop_token stop);

  // 409 while another one is open. Gives its id.
  io::Task<endpoint::Outcome<std::string>> start(Selection selection, io::Deadline deadline);
  using Words = std::function<Step(Rules&, Rules::Now)>;
  // An operator's, to the rollout of this id. 400 when it is over.
  io::Task<endpoint::Outcome<>> tell(std::string id, Words words, io::Deadline deadline);

  std::vector<Seat> seats() const;
  // Cycles the power of a node's machine. May be empty.
  std::function<io::Task<endpoint::Outcome<>>(std::string node_id)> power_cycle;

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Rules::Now now() const { return {core_.loop.now(), core_.loop.wall()}; }
  // Whether a rollout is open; `rules_` are its own then.
  bool load();
  io::Task<endpoint::Outcome<bool>> turn();  // true: rows changed
  Done carry_out(Step step);
  Done act(Act act);
  Done drain(NodeId node, size_t member);
  Done release(NodeId node, size_t member);
  Done store(const Step& step);
  Done start_check(size_t member);
  Done end_check(size_t member);
  Done hand_over();
  Done cycle_power(size_t member);
  void tell_schedulers();
  Done conduct(server::DutyPass& pass);
  Done tidy_up(server::DutyPass& pass);

  server::Replica& replica_;
  server::Core& core_;
  io::Permits turn_;
  std::vector<size_t> crowded_;  // members whose drain has found no room in this step
  std::optional<Rules> rules_;
  uint64_t stored_at_ = 0;  // the modify index of its row
};

}  // namespace steppe::rollout

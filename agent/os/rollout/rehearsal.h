#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/scheduler/scheduler.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/store.h"
#include "init/base/rng.h"
#include "init/io/loop.h"
#include "init/io/task.h"

namespace steppe::rollout {

// A fork of the state in which nodes are drained and come back, by the log's own commands and the real scheduler. Whatever
// is placed runs at once, and whatever is stopped has ended. It lives on the thread of the store that it
// comes from; the scheduler runs on the pool.
class Rehearsal {
 public:
  Rehearsal(io::Loop& loop, state::Store& origin, scheduler::Options options);

  // Drains these nodes together and lets them back in; the instances of services that move for it go into `batch`. False:
  // `most_evals` were made, in this and all calls before, and `batch` may lack some.
  io::Task<Result<bool>> replace(const std::vector<NodeId>& nodes, const std::vector<NodeId>& leaving,
                                 size_t most_evals, schema::RolloutBatch& batch);

  // The allocations that stay on the node through its reboot: those of system jobs, those at their home, and those that
  // have no other place once the drains that are under way have ended.
  io::Task<Result<std::vector<AllocId>>> staying(NodeId node);

  // The same if the rollout's other turns were over, and had moved nothing more.
  io::Task<Result<std::vector<AllocId>>> staying_without_other_turns(NodeId node, std::string rollout_id);
  // Tells whether an allocation of the last staying() could have moved, and found no place.
  bool left_unplaced() const { return left_unplaced_; }

  // The steps of the above, for other rehearsals.
  using JobName = std::pair<std::string, std::string>;  // namespace, id
  state::Snapshot snapshot() { return store_.snapshot(); }
  Result<> apply(uint32_t log_type, const google::protobuf::MessageLite& command);
  // Gives the names of the nodes on which allocs were placed, by the allocs' names.
  io::Task<Result<std::map<std::string, std::string>>> evaluate(const JobName& job, const std::vector<NodeId>& leaving);
  // The allocations that the evaluations have evicted.
  const std::vector<std::string>& preempted() const { return preempted_; }

 private:
  io::Task<Result<>> set_eligibility(const std::vector<NodeId>& nodes, std::string_view eligibility);

  io::Task<Result<std::vector<AllocId>>> staying_after(NodeId node, std::vector<NodeId> draining);

  io::Loop& loop_;
  const scheduler::Options options_;
  state::Store store_;
  scheduler::Scheduler scheduler_;
  SeededRng rng_{1};
  size_t evals_ = 0;
  bool left_unplaced_ = false;
  std::vector<std::string> preempted_;
};

}  // namespace steppe::rollout

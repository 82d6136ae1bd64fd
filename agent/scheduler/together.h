#pragma once

#include <map>
#include <optional>
#include <string>

#include "agent/scheduler/eval_run.h"
#include "agent/scheduler/home_rule.h"

// Places the groups of a job that stay together (agent/model/groups/together.h). The reconciler still works group by
// group, so that each is updated alone. Its result is then corrected for each instance of the job:
//
//   the instance                                         its new allocations go
//   has allocations on a node that will do               there
//   is drained, or its data is on another node now       to one new node, and the rest are stopped and go along
//   is on a node that no longer suits or takes it        the same if another node has room for all; else nowhere
//   has none, and its data binds it to a node            there
//   has no data, and shares a network with other jobs    to their node; one that runs moves if it has room there
//   has none                                             to the best node with room for all of it
//
// It is pure, and does nothing for other jobs.
namespace steppe::scheduler {

// One group that asks for all that an instance needs. GroupAsk adds the constraints of the job's groups.
schema::TaskGroup whole_instance(const schema::Job& job);

class Together {
 public:
  explicit Together(EvalRun& run);

  // For a service or batch job, before the result is applied.
  void arrange(const AllocSet& allocs, ReconcileResult& result);

  // Makes `rule`, the allocation's own, bind it to the node of its instance. It chooses that node at the first call for
  // the instance, and returns why there is none. It frees the run's tables.
  std::optional<schema::AllocMetric> bind(std::string_view alloc_name, HomeRule& rule);

  // Makes bind() choose this node for the instance, and returns true, if all of it fits there.
  bool move_to(std::string_view alloc_name, const state::NodeView& node);

  // Gives `alloc` the task states of its predecessor if that has completed this version, and the data has come along.
  void hand_on_completion(const schema::TaskGroup& group, schema::Allocation& alloc) const;

  // For a system job. Returns why a node that has none of its groups cannot take all of them.
  std::optional<schema::AllocMetric> refusal_on(uint32_t ordinal);

 private:
  struct Instance {
    AllocSet members;  // those that go on running, unless the instance moves
    std::optional<HomeRule> data;  // the rules of all its groups in one; found at first use
    std::string node_id;  // empty: not chosen yet
    std::string preferred, avoided;  // ids of nodes
    std::optional<schema::AllocMetric> failure;
    bool asks = false;  // the result places one of its allocations
    bool torn = false;  // one has been drained, or is replaced although its silent node may run it
  };

  Instance& instance_of(std::string_view alloc_name);
  void find_members(const AllocSet& allocs, const ReconcileResult& result);
  const HomeRule& data_rule(uint64_t index);
  bool follows_network(uint64_t index);
  bool must_leave(uint64_t index, const std::string& node_id);
  std::optional<Chosen> choose(uint64_t index, schema::AllocMetric& failure);
  void take_along(const JobAlloc& item, ReconcileResult& result);
  const schema::TaskGroup& whole();

  EvalRun& run_;
  const bool active_;
  std::string network_node_;  // see node_of_networks()
  AllocSet allocs_;
  std::map<uint64_t, Instance> instances_;
  std::optional<schema::TaskGroup> whole_;
  std::map<uint32_t, std::optional<schema::AllocMetric>> refusals_;  // by ordinal
};

}  // namespace steppe::scheduler

#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/model/constraint.h"
#include "agent/server/core/core.h"
#include "agent/server/jobs/image_pinning.h"

// The leader has nodes look tags up, as it may have neither a way to the registry nor credentials for it.
namespace steppe::server {

// Chooses the nodes to ask about one job. Pure, and for any thread. Both arguments outlive it.
class LookupNodes {
 public:
  LookupNodes(const state::Snapshot& snapshot, const schema::Job& job);

  // kAlloc: the question is about what an allocation of the group has.
  enum class Need : uint8_t { kAny, kAlloc };
  // Returns up to three ready nodes, each with its allocation of the group or "". Those that run the group come first,
  // then those that could, then others. An edge node comes last, unless its allocation is needed.
  std::vector<std::pair<std::string, std::string>> for_task(const schema::TaskGroup& group, const schema::Task& task,
                                                            Need need);

 private:
  // Returns the ready nodes of the job's datacenters and pool. It reads only as far as it is asked. Edge nodes come last,
  // and so do nodes that take no jobs, such as one that still waits for the profile with its mirror.
  std::optional<state::NodeView> admitted(size_t position);
  bool fits(const state::NodeView& node, const schema::TaskGroup& group, const schema::Task& task);

  const state::Snapshot& snapshot_;
  const schema::Job& job_;
  std::map<std::string, std::vector<state::AllocView>, std::less<>> allocs_;  // by group
  std::vector<state::NodeView> admitted_, admitted_last_;
  std::optional<NodeId> unread_ = NodeId();  // the first such node
  model::ConstraintChecker checker_;
  size_t decoded_nodes_ = 0;
};

// Fills in each question's answer, within 15 seconds for all. `nodes` may be null.
io::Task<void> ask_about_tags(Core& core, endpoint::Caller* nodes, std::vector<TagQuestion>& questions,
                              std::stop_token stop);

}  // namespace steppe::server

#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "agent/scheduler/group_ask.h"
#include "agent/scheduler/proposed.h"

namespace steppe::schema {
class Plan;
}

namespace steppe::scheduler {

// What of a group's volumes depends on the allocation's name, on the volumes' rows or on other allocations.
//
// An allocation that is told to stop does not count, though it may still use its volume: its successor is placed and
// waits on its node, with an event that says for what. Nodes and the leader's claims keep two writers apart, not this.
class VolumeCheck {
 public:
  // Both outlive it.
  VolumeCheck(Proposed& proposed, const GroupAsk& ask);
  ~VolumeCheck();

  // Why the allocation cannot have its volumes on this node; "" when it can.
  std::string refusal(uint32_t ordinal, std::string_view alloc_name);
  // The plan has changed.
  void forget();

 private:
  class Checker;
  std::unique_ptr<Checker> checker_;  // null: the group has no volumes
};

bool is_volume_refusal(std::string_view refusal);

// For the leader's check of a plan: "" unless an allocation that is new on the node would be a second writer of a host
// volume.
std::string host_volume_clash(const state::Snapshot& snapshot, const schema::Plan& plan, const schema::Node& node);

}  // namespace steppe::scheduler

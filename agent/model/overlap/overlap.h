#pragma once

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

// The rule that says when an allocation runs beside its successor. The scheduler, the servers' start gate and the nodes
// all ask it of the older allocation's job, so two allocations never wait for each other. Pure.
//
//   the group                                        writes no data      otherwise
//   has steppe_failover = "overlap"                  is_placed_first     is_placed_first
//   has `canary`, and stays together with no other   is_placed_first
//   has a floating address, or stays with such a one on_another_node
//   and it needs nothing of its node to itself       on_its_node too
namespace steppe::model {

struct Overlap {
  // A drain starts the replacement of the only instance, and stops that when the replacement is healthy.
  bool is_placed_first = false;
  // Once told to stop, it serves until a successor there has the floating address. That does not wait for it.
  bool on_another_node = false, on_its_node = false;
  bool operator==(const Overlap&) const = default;
};

Overlap overlap_of(const schema::Job& job, const schema::TaskGroup& group);

}  // namespace steppe::model

#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/scheduler/feasibility.h"

namespace steppe::scheduler {

// The keys under which a failed placement counts the nodes that a rule has excluded.
inline constexpr std::string_view kNotAtHome = "the group's data is on another node";
inline constexpr std::string_view kOutdatedCopy = "the node's copy of the group's data is outdated";

// Where the data of one instance wants it to run (agent/volumes/homes.h).
struct HomeRule {
  std::string node_id;  // wins if the instance fits there; empty: no node does
  bool binding = false;  // the instance waits for that node
  std::vector<std::string> outdated;  // the nodes that it must not use, if it has no home to wait for
  std::string data;  // what is on that node, for people
  std::string writer;  // the job whose home that is, if the instance only reads or restores its data

  bool allows(std::string_view node) const;
};

// Pure, and cheap for a group without local data.
HomeRule home_rule(const state::Snapshot& snapshot, model::ConstraintChecker& checker, const schema::Job& job,
                   const schema::TaskGroup& group, std::string_view alloc_name);

}  // namespace steppe::scheduler

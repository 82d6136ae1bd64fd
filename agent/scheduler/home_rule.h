#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/scheduler/feasibility.h"

namespace steppe::model {
struct GroupData;
}

namespace steppe::schema {
class Home;
class HomeCopy;
}  // namespace steppe::schema

namespace steppe::scheduler {

// The keys under which a failed placement counts the nodes that a rule has excluded.
inline constexpr std::string_view kNotAtHome = "the group's data is on another node";
inline constexpr std::string_view kOutdatedCopy = "the node's copy of the group's data is outdated";
inline constexpr std::string_view kNotTogether = "the groups that it stays together with are on another node";

// Where the data of one instance wants it to run (agent/volumes/homes.h).
struct HomeRule {
  std::string node_id;  // wins if the instance fits there; empty: no node does
  bool binding = false;  // the instance waits for that node
  std::vector<std::string> outdated;  // the nodes that it must not use, if it has no home to wait for
  std::string data;  // what is on that node, for people
  std::string writer;  // volumes::owner_of() that home, if the instance follows another's data
  bool shares = false;  // it is a service that writes to that data too
  bool lost = false;  // the data is lost, so no node will do until the owner has restored it or accepted that
  bool same_content = false;  // it would wait, but any node with the content of its host paths will do
  bool for_others = false;  // it binds the instance to the groups that it stays together with, and not to its own data
  bool imported = false;  // the data is from an import. Without a node, no node has all the imported volumes

  bool allows(std::string_view node) const;
};

// Pure, and cheap for a group without local data.
HomeRule home_rule(const state::Snapshot& snapshot, model::ConstraintChecker& checker, const schema::Job& job,
                   const schema::TaskGroup& group, std::string_view alloc_name);

// The other services' single instances that write to a named volume or host path of this name.
std::vector<schema::Home> other_writers(const state::Snapshot& snapshot, const schema::Job& job,
                                        std::string_view alloc_name, const model::GroupData& data);

// The copy on which a node holds the instance back for missing data, or null. It points into `home`. It is an older
// copy if the instance does not wait for its home, and was placed there.
const schema::HomeCopy* held_back_copy(const state::Snapshot& snapshot, const schema::Home& home);

// Whether a node keeps a VOLUME of one of the group's images. The job's text does not show that.
bool has_image_volume(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group);

// Warns of the instances that this version of a job would keep from their data, or that would leave it behind.
std::vector<std::string> stranding_warnings(const state::Snapshot& snapshot, const schema::Job& job);

}  // namespace steppe::scheduler

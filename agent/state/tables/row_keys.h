#pragma once

#include <compare>
#include <string>
#include <string_view>
#include <vector>

#include "agent/state/items.h"
#include "init/base/ids.h"

namespace steppe::state {

class Snapshot;

struct JobName {
  std::string space, id;

  // Takes a job_key(), or a key that has more parts after one.
  static JobName of_key(std::string_view key);
  std::string key() const;
  friend auto operator<=>(const JobName&, const JobName&) = default;
};

// The jobs and nodes that a row is about. They need not exist.
struct RowOwners {
  std::vector<JobName> jobs = {};
  std::vector<NodeId> nodes = {};
};

// The types of keys, for the declarations of tables.h. Each finds the owners of a row of `snapshot`, and none if the
// row is malformed.
namespace keyed_by {

// job_key(), alone or followed by a NUL and more parts.
struct Job {
  static RowOwners owners(const Snapshot& snapshot, const ItemView& item);
};

// "NAMESPACE/JOB". A job's id may have slashes.
struct JobPath {
  static RowOwners owners(const Snapshot& snapshot, const ItemView& item);
};

// A node's id.
struct Node {
  static RowOwners owners(const Snapshot& snapshot, const ItemView& item);
};

// An allocation's id, or "node/NODE" and more for services from outside.
struct ServiceSet {
  static constexpr std::string_view kOfNode = "node/";
  static RowOwners owners(const Snapshot& snapshot, const ItemView& item);
};

// A member's id. The row names its nodes.
struct Member {
  static RowOwners owners(const Snapshot& snapshot, const ItemView& item);
};

// The path of a backup repository. It may be shortened, so the row names its job.
struct Repository {
  static RowOwners owners(const Snapshot& snapshot, const ItemView& item);
};

}  // namespace keyed_by
}  // namespace steppe::state

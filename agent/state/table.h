#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace steppe::state {

// The tables, each with the index of its last change. The numbers are on disk in snapshots: append only.
enum class Table : uint8_t {
  kNodes = 0,
  kJobs = 1,
  kJobVersions = 2,
  kJobSummary = 3,
  kJobSubmission = 4,
  kEvals = 5,
  kAllocs = 6,
  kDeployments = 7,
  kNodePools = 8,
  kSchedulerConfig = 9,
  kClusterMeta = 10,
  kItems = 11,
};
inline constexpr size_t kTables = 12;
// The newest cluster version that this program can serve: what it may propose and can apply. 2: the item table. 3: restoring a
// saved state. 4: compressed log entries, and plans with packed scores. A function, so that a test can link a program of the
// version after it.
uint32_t newest_cluster_version();
inline constexpr uint32_t kDenseLogVersion = 4;
// From this version on, allocations store the messages of the update protocol (agent/model/updates/protocol.h).
inline constexpr uint32_t kUpdateProtocolVersion = 5;
// The previous release's newest. A leader raises the cluster to it by itself, so no code writes for an older one.
inline constexpr uint32_t kPreviousReleaseClusterVersion = 6;
// How many of them a snapshot of that cluster version names: programs of its time refuse more.
inline constexpr size_t tables_of(uint32_t cluster_version) { return cluster_version < 2 ? 11 : kTables; }

// "nodes", "jobs", "job_version", ...: for people.
std::string_view table_name(Table table);

}  // namespace steppe::state

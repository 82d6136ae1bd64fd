#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/fleets/device_verdict.h"
#include "agent/model/updates/verdict_policy.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/state/snapshot.h"

// A job whose devices each have a target and a verdict (decision 0345). The owner's rules say which version a device
// is *wanted* to run. Its *target* is that version, unless the device has failed on it or the version was stopped.
// The scheduler moves each device to its target, and the leader's duty "fleets" keeps the records.
namespace steppe::fleets {

std::string device_key(std::string_view space, std::string_view job_id, const NodeId& node);
std::string version_key(std::string_view space, std::string_view job_id, uint64_t version);
// What the two keys of a job begin with.
std::string job_prefix(std::string_view space, std::string_view job_id);

// Rules of an earlier job of the name do not count.
schema::JobReleases stored_releases(const state::Snapshot& snapshot, const state::JobView& job);

// Whether the allocation has failed, or was found unhealthy while it was to run.
bool has_failed(const state::AllocView& alloc);
// Whether it is to run, and its node has yet to say whether it is healthy.
bool awaits_verdict(const state::AllocView& alloc);

// How one version has fared on the devices that are wanted to run it.
struct Tally {
  uint64_t devices = 0;
  uint64_t healthy = 0;
  uint64_t blamed = 0;  // on the version
  uint64_t undecided = 0;
  uint64_t excused = 0;  // broken, or without room
  uint64_t unable = 0;  // sound ones that lack the download or their own variable
  uint64_t trying = 0;  // download it now, or owe a verdict
  uint64_t untried = 0;  // sound ones that are online, and have had no turn

  uint64_t passed = 0;  // of the healthy: their probation has ended well
  uint64_t blamed_late = 0, undecided_late = 0;  // of the blamed and the undecided: in their probation
};

// One job's devices in one snapshot, which outlives this.
class Fleet {
 public:
  // Gives nothing for a job that is judged as a whole. `job` is the newest version, or one that is being planned.
  static std::optional<Fleet> of(const state::Snapshot& snapshot, const schema::Job& job);

  const schema::JobReleases& releases() const { return releases_; }
  const std::map<NodeId, schema::DeviceRecord>& records() const { return records_; }
  const schema::DeviceRecord& record(const NodeId& node) const;
  // Each node's allocations of the job, the oldest first.
  const std::map<NodeId, std::vector<state::AllocView>>& allocs() const { return allocs_; }

  // Null if none selects the node.
  const schema::VersionRule* rule_for(const state::NodeView& node) const;
  uint64_t wanted(const state::NodeView& node) const;
  uint64_t target(const state::NodeView& node) const;
  // Whether the device has run the wanted version, and its former one must not start on what that has written.
  bool stays_for_its_data(const state::NodeView& node) const;
  // Null if that version is no longer kept. It lives as long as this.
  const schema::Job* version(uint64_t number) const;
  // Null unless it was stopped.
  const schema::StoppedVersion* stopped(uint64_t version) const;

  // Whether the allocation has failed, and the device's record does not say so yet.
  bool is_unjudged(const state::AllocView& alloc) const;
  bool is_broken(const NodeId& node) const { return !record(node).broken().empty(); }

  const Tally& tally(uint64_t version) const;
  uint64_t allowed_failures(uint64_t number) const;
  // Of failures in a probation.
  uint64_t allowed_late_failures(uint64_t number) const;
  // Whether no further device may take the version until some have answered.
  bool is_held_up(uint64_t version) const;

 private:
  Fleet(const state::Snapshot& snapshot, const schema::Job& job) : snapshot_(snapshot), job_(job) {}

  void load(const std::vector<state::AllocView>& allocs);
  std::optional<uint64_t> way_back(const schema::DeviceRecord& record, uint64_t from) const;
  std::set<std::string> groups_with_data_on(const NodeId& node) const;  // in their images' VOLUMEs
  void count_device(const state::NodeView& node, const std::vector<state::AllocView>& allocs) const;

  const state::Snapshot& snapshot_;
  const schema::Job& job_;
  schema::JobReleases releases_;
  std::map<NodeId, schema::DeviceRecord> records_;
  std::map<NodeId, std::vector<state::AllocView>> allocs_;
  mutable std::map<uint64_t, std::optional<schema::Job>> versions_;
  mutable std::optional<std::map<uint64_t, Tally>> tallies_;
  mutable std::optional<std::vector<schema::Home>> homes_;
};

// A version that no device has proved is given up when this many sound ones were unable to take it.
inline constexpr uint64_t kUnableDevices = 3;

}  // namespace steppe::fleets

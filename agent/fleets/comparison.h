#pragma once

#include <map>
#include <vector>

#include "agent/fleets/fleet.h"

// Tells a version's crashes from an outage of something that all devices need, such as a broker (decision 0571).
//
// Of the devices that crash in the probation of one version, one goes back first. It is the *control*, and the others
// wait until its former version works. If one of them then crashes again, the version is to blame. If they have
// recovered meanwhile, the crashes have ended by themselves, and the control takes the version again. Only online
// devices count. Pure.
namespace steppe::fleets {

// Gives the version of all that a device runs, if all of it is healthy. The allocations are the oldest first.
std::optional<uint64_t> working_version(const std::vector<state::AllocView>& allocs);

// `before` is the record as stored, and `record` has all other changes.
void note_trouble(const schema::DeviceRecord& before, WallTime now, schema::DeviceRecord& record);

class Comparison {
 public:
  Comparison(const state::Snapshot& snapshot, const Fleet& fleet, WallTime now);

  // Whether trouble has just begun on many of the devices that do not have this version on probation. Trouble that
  // had ended when the version was submitted, such as that of a reboot, cannot explain its failure and does not count.
  bool is_outage(uint64_t version) const;
  // Whether a control has yet to show that its former version works.
  bool awaits_control(uint64_t version) const { return of(version).returning > 0; }
  // Whether a device that fails its probation now becomes the control. `own` is its record before that.
  bool needs_control(uint64_t version, const schema::DeviceRecord& own) const;
  bool is_doubted(uint64_t version) const { return of(version).doubted > 0; }
  // Whether a device that is no control has failed its probation.
  bool is_confirmed(uint64_t version) const { return of(version).confirmed > 0; }

  void note_control(uint64_t version) { ++versions_[version].returning; }

 private:
  struct Sample {
    uint64_t devices = 0;
    std::vector<int64_t> troubled_until;  // of each device whose trouble is new, ascending

    uint64_t troubled_since(int64_t unix_ns) const;
  };
  struct Counts {
    Sample on_probation, settled;
    uint64_t suspects = 0, doubted = 0;  // have had such trouble in their probation, and have it now
    uint64_t returning = 0, returned = 0, confirmed = 0;  // controls, and others that have failed it
  };
  const Counts& of(uint64_t version) const;

  const Fleet& fleet_;
  std::map<uint64_t, Counts> versions_;
};

}  // namespace steppe::fleets

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/schema/fleets.pb.h"
#include "init/base/clock.h"

// Keeps one device's record. A failure counts against a version only once the device's former version has worked again.
//
//   event                                     record
//   a version works                           it is the good version, and the device is not broken
//   the wanted version fails                  failure, blame UNDECIDED: the device's target is its good version
//     but the device was broken before        the same, with the blame on the DEVICE
//     but for want of room, of its own        the same, and the device tries again after a pause
//       variable, or of a download
//     but the device has no good version      broken: it keeps trying the wanted one
//   the good version works after a failure    UNDECIDED becomes VERSION
//     and there is an outage                  UNDECIDED becomes DEVICE, and the device tries again after a pause
//     and the device is a control, or lacked  only once another device has failed too. If none is in doubt any
//       the servers                           more, the failure is forgotten
//     and the device was broken               the failure is forgotten, so the device tries again as a sound one
//   the good version fails                    broken, and UNDECIDED becomes DEVICE
//   the device cannot go back                 UNDECIDED becomes DEVICE
//     since its data may have been migrated   UNDECIDED becomes VERSION, so that no further device risks its own
namespace steppe::fleets {

struct Setback {
  uint64_t version = 0;
  schema::DeviceFailure::Kind kind = schema::DeviceFailure::UNHEALTHY;
  std::string message = {};
  std::string alloc_id = {};
  uint64_t alloc_index = 0;  // the allocation's create index; 0 for a download
  bool lacked_servers = false;  // A task could not begin, since no server gave it its values.
};

// What the state says of a device now.
struct DeviceSight {
  uint64_t wanted = 0;
  uint64_t target = 0;
  std::optional<uint64_t> working = {};  // All that the device runs is of this version, and healthy.
  std::vector<Setback> setbacks = {};  // that are not dealt with, the oldest first
  bool can_go_back = true;
  bool stays_for_its_data = false;
  bool wanted_is_stopped = false;

  // These come from the other devices (comparison.h). The last two are about the version of the record's failure.
  bool is_outage = false;
  bool others_doubt = false, others_confirm = false;
};

// Whether what the device runs has crashed lately, or fails a check.
inline bool is_troubled(const schema::DeviceRecord& record) {
  return !record.unsteady().empty() || !record.probation().doubt().empty();
}

schema::DeviceRecord judge_device(schema::DeviceRecord record, const DeviceSight& sight, WallTime now);

}  // namespace steppe::fleets

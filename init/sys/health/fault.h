#pragma once

#include <cstdint>
#include <string>

namespace steppe::health {

enum class FaultKind : uint8_t {
  kDriveWorn,
  kDriveFailing,
  kArrayDegraded,
  kBondDegraded,
  kMemoryCorrected,
  kMemoryFailing,
  kOverheating,
  kUndervoltage,
  kConnectionTableFull,
  kStateDamaged,
  kDataDamaged,
};

struct Fault {
  FaultKind kind = FaultKind::kDriveWorn;
  std::string part;  // tells faults of one kind apart: "nvme0n1"
  // A clause that names the part by its serial number or slot. Each change is sent to the servers, so it has no value
  // that changes from one reading to the next.
  std::string cause;
  bool operator==(const Fault&) const = default;
};

}  // namespace steppe::health

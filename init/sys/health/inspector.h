#pragma once

#include <map>
#include <string>
#include <vector>

#include "init/sys/health/board.h"
#include "init/sys/health/drives.h"
#include "init/sys/health/redundancy.h"

namespace steppe::health {

struct InspectedDrive {
  std::string name, model, serial;
  DriveHealth health;
};

struct Inspection {
  std::vector<InspectedDrive> drives;  // those that report their health
  std::vector<Fault> faults;
};

// Looks at all of a machine's hardware, again and again. One thread at a time.
class Inspector {
 public:
  // `root` is "/" except in tests.
  explicit Inspector(const std::string& root) : root_(root), redundancy_(root), sensors_(root) {}

  // It blocks, and for long if a drive does not answer.
  Inspection inspect(MonoTime now);
  BoardSensors& sensors() { return sensors_; }

 private:
  struct KnownDrive {
    std::string serial, activity;
    DriveHealth health;
  };
  KnownDrive look_at_drive(const device::Disk& disk) const;

  std::string root_;
  Redundancy redundancy_;
  BoardSensors sensors_;
  std::map<std::string, KnownDrive> drives_;  // by name
};

}  // namespace steppe::health

#pragma once

#include <map>
#include <mutex>
#include <string>

#include "agent/telemetry/report.h"

namespace steppe::logs {

// What became of the lines for each receiver since the agent's start. Thread-safe.
class Counters {
 public:
  struct Counts {
    uint64_t sent = 0, dropped = 0, errors = 0;
  };

  void add(const std::string& receiver, Counts more);
  void report(telemetry::Report& into) const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, Counts> counts_;  // guarded by mutex_
};

}  // namespace steppe::logs

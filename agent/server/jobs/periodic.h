#pragma once

#include <map>
#include <optional>
#include <string>

#include "agent/server/core/core.h"

namespace steppe::server {

// Launches the children of periodic jobs when they are due. Leader only.
//
// A child is named JOB/periodic-UNIXSECONDS. With prohibit_overlap a launch is skipped, not put off, while a child is not
// dead. A new leader forces at most one launch of each job: for all that were due since the last one while nobody led. The
// last child says when that was, so garbage collection leaves it.
class PeriodicLauncher {
 public:
  explicit PeriodicLauncher(Core& core) : core_(core) {}

  // The job was registered, changed, stopped or purged.
  void note(const state::Snapshot& snapshot, const std::string& job_key);
  void restore(const state::Snapshot& snapshot);
  io::Task<endpoint::Outcome<>> launch_due(DutyPass& pass);
  // Launches one now, whatever the time; the overlap rule holds. 500 with Nomad's text when it may not be.
  struct Launched {
    uint64_t index = 0;
    std::string eval_id;
    std::string job_id;
  };
  io::Task<endpoint::Outcome<Launched>> force(std::string ns, std::string job_id);

 private:
  io::Task<endpoint::Outcome<Launched>> launch(std::string ns, std::string job_id, WallTime at, bool forced = false);
  std::optional<WallTime> missed_launch(const state::Snapshot& snapshot, const state::JobView& job) const;
  void track(const state::JobView& job, WallTime after);
  void reckon_anew();

  Core& core_;
  std::map<std::string, WallTime> due_;  // by job key
  WallTime looked_at_;
};

// "web/periodic-1700000000" -> 1700000000; nullopt for other names.
std::optional<int64_t> periodic_launch_of(std::string_view parent, std::string_view child);

// The newest child of a job that launches some, and until when it stands for what was due; nullopt when there is none, and for other jobs. What a clock that was ahead
// launched after `now` does not count.
struct LastLaunch {
  std::string child;
  WallTime at;
};
std::optional<LastLaunch> last_launch(const state::Snapshot& snapshot, const state::JobView& parent, WallTime now);

}  // namespace steppe::server

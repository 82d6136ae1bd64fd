#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "agent/schema/conditions.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

// The steps of a rolling restart. Each is stored before it is acted on, so the next leader goes on from there. Pure.
//
//   event                                                 step                        reason
//   the allocation is restarted, and has been healthy     the next one gets its turn;
//     for min_healthy_time                                complete after the last
//   it has ended, or healthy_deadline has passed          failed                      the others keep serving
//   the job is changed or stopped, or a user cancels      cancelled                   it must not race a deployment
namespace steppe::restarts {

inline constexpr const char* kRunning = "running";
inline constexpr const char* kComplete = "complete";
inline constexpr const char* kFailed = "failed";
inline constexpr const char* kCancelled = "cancelled";

std::string restart_key(std::string_view space, std::string_view job_id);
std::optional<schema::RollingRestart> stored_restart(const state::Snapshot& snapshot, std::string_view space,
                                                     std::string_view job_id);

// kInvalid says why the job cannot be restarted now.
Result<schema::RollingRestart> plan_restart(const state::Snapshot& snapshot, const state::JobView& job);

// Gives the turn to the next allocation, or completes the restart.
void choose_next(const state::Snapshot& snapshot, schema::RollingRestart& restart);

// Of the allocation whose turn it is.
struct Progress {
  enum class Stage : uint8_t { kNotRestarted, kStarting, kHealthy, kCompleted, kEnded } stage = Stage::kEnded;
  std::string obstacle;
  uint64_t restarts = 0;  // of all its tasks: a rise shows a crash between two looks
  uint64_t download_stamp = 0;  // schema::download_stamp(): healthy_deadline counts from its last change
  Duration min_healthy_time = std::chrono::seconds(10);
  Duration healthy_deadline = std::chrono::minutes(5);
};
Progress progress_of(const state::Snapshot& snapshot, const schema::RollingRestart& restart);

}  // namespace steppe::restarts

#include "agent/model/schedule/pause.h"

namespace steppe::model {

bool is_paused(const schema::TaskState& task) {
  return task.state() != "dead" && (task.paused() == kScheduledPause || task.paused() == kForcedPause);
}

std::string shown_state(const schema::TaskState& task) {
  return task.state() == "pending" && is_paused(task) ? "paused" : task.state();
}

}  // namespace steppe::model

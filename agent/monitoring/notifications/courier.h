#pragma once

#include <optional>
#include <string>

#include "agent/monitoring/conditions/monitor.h"
#include "agent/monitoring/conditions/stored_set.h"
#include "agent/monitoring/notifications/post.h"
#include "agent/monitoring/notifications/target.h"
#include "agent/state/tables/tables.h"

namespace steppe::notifications {

// The conditions that a target has been told about, and whose end it has not.
inline conditions::StoredSet announced_set(const std::string& target) {
  return {tables::kAnnouncedConditions, target + "/"};
}

// Begins the condition of a target that fails, or ends it with an empty `error`.
io::Task<void> note_delivery(server::Core& core, std::string target, std::string error);

// Delivers to one target. There is no queue: a message is the difference between the active conditions and those that
// the target knows, so a dead receiver costs no memory. What it knows is stored after each delivery. A message is thus
// repeated only if the leader dies between the receiver's answer and that commit. Loop thread only.
class Courier {
 public:
  Courier(server::Core& core, conditions::Monitor& monitor, const Sender& send, schema::NotificationTarget target);

  // Returns when the target is changed or deleted, or this server no longer leads.
  io::Task<void> run(std::stop_token stop);
  void describe(schema::NotificationTarget& out) const;
  uint64_t index() const { return index_; }  // of the target's row
  WallTime last_attempt() const { return last_attempt_; }

  // A restore turns the stored set back, but not what the target has been told. remember() comes before run().
  const conditions::ConditionMap& announced() const { return announced_; }
  void remember(conditions::ConditionMap announced) {
    announced_ = std::move(announced);
    stored_ = false;
  }

 private:
  uint64_t target_index() const;
  bool is_current() const;
  schema::Notification pending_changes();
  bool has_ended(const schema::Condition& announced);
  io::Task<Result<>> deliver(schema::Notification message, std::stop_token stop);
  io::Task<Result<>> announce(std::stop_token stop);
  io::Task<Result<>> repeat(std::stop_token stop);

  server::Core& core_;
  conditions::Monitor& monitor_;
  const Sender& send_;
  const schema::NotificationTarget target_;
  const uint64_t epoch_, index_;

  conditions::ConditionMap announced_;
  std::map<std::string, MonoTime> gone_since_;  // of announced conditions that may be found again
  std::optional<uint64_t> announced_version_;  // of the tracker
  bool stored_ = true;
  MonoTime repeat_at_;
  Duration asked_pause_{};  // by the receiver's last refusal
  WallTime last_success_, last_attempt_;
  std::string last_error_;
};

// The id of the empty row of tables::kClusterFacts which says that a message has reached the target since it was set.
std::string reached_row(std::string_view target);
bool was_reached(const state::Snapshot& snapshot, std::string_view target);
// `index` is that of the target's row when the message was made. Nothing is stored if it has changed since.
io::Task<void> note_reached(server::Core& core, std::string target, uint64_t index);

}  // namespace steppe::notifications

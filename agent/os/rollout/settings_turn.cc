// Has the rules for turns that change settings, and for diskless machines (decisions 0301 and 0303).
//
//   the turn changes                        its phases
//   settings that need a reboot, or both    are those of an image. If one half fails, the other goes back too
//   only settings that count at once        leased, trial (order "apply"), soaking. The way back is "restore"
//   a diskless machine's image              are those of an image, and then those of its settings, as a new node
#include <format>

#include "agent/os/rollout/rules.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

bool settings_have_failed(const schema::RolloutNode& row, const schema::MachineReport& report) {
  return row.has_profile() && report.profile().failed_attempt() == row.profile().attempt();
}

bool is_goal_stamp(const schema::RolloutNode& row, const std::string& stamp) {
  return !row.has_profile() || (stamp == row.profile().stamp()) != row.going_back();
}

std::string failure_of_settings(const schema::MachineReport& report) {
  return "the settings failed their trial: " + report.profile().failure();
}

}  // namespace

bool Rules::runs_goal_image(size_t at, const schema::MachineReport& report) const {
  const schema::RolloutNode& row = members_[at].row;
  if (row.keeps_image()) return true;
  if (row.boot_ids().empty()) return is_goal(at, report.digest());
  return (report.version() == version_for(rollout_, row)) != row.going_back();
}

bool Rules::runs_goal(size_t at, const schema::MachineReport& report) const {
  const schema::RolloutNode& row = members_[at].row;
  const bool settings_come_later = row.diskless() && !row.keeps_image();
  return runs_goal_image(at, report) && (settings_come_later || is_goal_stamp(row, report.profile().stamp()));
}

bool Rules::starts_goal(size_t at, const schema::MachineReport& report) const {
  const schema::RolloutNode& row = members_[at].row;
  // Network boot has offered the goal since the order that noted this boot id.
  if (!row.boot_ids().empty()) return report.boot_id() == row.boot_id();
  return (row.keeps_image() || is_goal(at, report.next())) &&
         (row.diskless() || is_goal_stamp(row, report.profile().next()));
}

void Rules::begin_live(size_t at) {
  schema::RolloutNode& row = members_[at].row;
  row.set_live(true);
  enter(at, Phase::kTrial);
  order(at, row.going_back() ? "restore" : "apply");
}

// The node is on trial, or lost.
void Rules::applying(Fleet& fleet, size_t at, const Sight& sight) {
  Member& member = members_[at];
  const schema::MachineReport* report = answer(at, sight);
  const bool lost = member.phase == Phase::kLost, back = member.row.going_back();

  if (report != nullptr && sight.ready && !report->profile().trial()) {
    if (is_goal_stamp(member.row, report->profile().stamp())) {
      return back ? let_go(at, Phase::kReverted, "") : begin_soak(fleet, at, sight);
    }

    const bool failed = settings_have_failed(member.row, *report);
    if (!back && (failed || report->gave_up())) {
      const std::string why = failed ? failure_of_settings(*report) : report->error();
      if (failed && sight.edge && member.row.keeps_image() && retry_trial(at)) return;
      if (!lost) blame(at, why);
      return member.row.keeps_image() ? let_go(at, Phase::kReverted, why) : send_back(at, why);
    }

    if (lost && !back && member.row.keeps_image()) return let_go(at, Phase::kSkipped, member.row.reason());
    if (lost && report->error().empty()) return begin_live(at);
  }

  if (lost) return;
  const std::string error = report != nullptr ? report->error() : "";
  if (!overdue(at, rollout_.spec().lease_deadline())) return note(at, error);
  lose(at, std::format("it did not finish with its settings in {}{}{}",
                       format_duration(Duration(rollout_.spec().lease_deadline())), error.empty() ? "" : ": ", error));
}

// The node has restarted for its settings, and neither runs its goal nor will.
void Rules::fell_short(size_t at, const Sight& sight) {
  Member& member = members_[at];
  const schema::MachineReport& report = *sight.report;
  const bool failed = settings_have_failed(member.row, report), has_image = runs_goal_image(at, report);
  const bool half_done =
      (has_image && !member.row.keeps_image()) || is_goal_stamp(member.row, report.profile().stamp());
  const bool may_lack_link = has_image ? failed : report.untried() == digest_for(rollout_, member.row);
  if (sight.edge && may_lack_link && retry_trial(at)) return;

  std::string why = "it started with its old settings again";
  if (!has_image) why = std::format("{} failed its trial", version_for(rollout_, member.row));
  if (failed) why = (has_image ? "" : why + ", and ") + failure_of_settings(report);

  member.row.set_failed_start(report.failed_start());
  if (member.phase != Phase::kLost) blame(at, why);
  return half_done ? send_back(at, why) : let_go(at, Phase::kReverted, why);
}

// Returns whether the member is another node from now on.
bool Rules::follow_successor(size_t at, const Sight& sight) {
  if (sight.successor.empty()) return false;

  schema::RolloutNode& row = members_[at].row;
  row.set_former_node_id(row.node_id());
  row.set_node_id(sight.successor);
  step_.members.insert(at);

  // It has lost the settings that were soaking.
  if (members_[at].phase == Phase::kSoaking && row.has_profile()) begin_live(at);
  return true;
}

}  // namespace steppe::rollout

// Has the rules for edge nodes, which may be offline or hold an update lock at any time (decision 0292).
//
//   when                          what happens
//   before its turn               it stays pending, and the rollout stays open
//   while it fetches              it is pending again and keeps its order, so the download goes on
//   later                         its deadlines stand still; after lease_deadline it is set aside, and others go ahead
//   its trial lacked only a link  it is pending again, a few times
//
// Any other machine whose download waits for an uplink that is not metered is pending in the same way.
#include <algorithm>
#include <format>

#include "agent/os/rollout/rules.h"

namespace steppe::rollout {
namespace {

// An image that breaks the network looks like a missing link, so one that has not worked yet gets fewer tries.
constexpr int64_t kRetriesOfUnprovenImage = 2, kRetriesOfProvenImage = 9;
constexpr const char* kIsOffline = "it is offline";

}  // namespace

bool Rules::may_fetch_late(size_t at, const Sight& sight) const {
  const schema::MachineReport* report = answer(at, sight);
  return sight.edge || (sight.ready && report != nullptr && report->awaits_uplink());
}

// Returns "" if the node can go on.
std::string Rules::fetch_waits_for(size_t at, const Sight& sight) const {
  if (!sight.ready) return kIsOffline;
  if (members_[at].row.order() != "fetch") return {};

  const schema::MachineReport* report = answer(at, sight);
  if (report != nullptr && (report->fetched() || report->gave_up())) return report->update_lock();
  return report != nullptr && !report->error().empty() ? report->error() : "fetches the image";
}

void Rules::requeue(size_t at, std::string why) {
  --begun_;
  let_go(at, Phase::kPending, std::move(why));
}

void Rules::set_aside(size_t at, bool aside) {
  if (members_[at].row.set_aside() == aside) return;

  count(at, -1);
  members_[at].row.set_set_aside(aside);
  members_[at].row.clear_written_off();
  count(at, +1);
  step_.members.insert(at);
}

bool Rules::edge_waits(size_t at, const Sight& sight) {
  Member& member = members_[at];
  if (!has_turn(member.phase)) return false;

  const schema::RolloutSpec& spec = rollout_.spec();
  const schema::MachineReport* report = answer(at, sight);
  const std::string lock = report != nullptr ? report->update_lock() : "";
  const bool absent = sight.edge && (!sight.ready || !lock.empty());
  member.notice = sight.notice;

  if (may_fetch_late(at, sight) && member.phase == Phase::kLeased && !member.row.going_back()) {
    const std::string waits = fetch_waits_for(at, sight);
    const bool stands_still = absent || (report != nullptr && report->awaits_uplink());
    if (waits.empty() || (!stands_still && !overdue(at, spec.lease_deadline()))) return false;

    requeue(at, waits);
    order(at, "fetch");
    return true;
  }

  if (absent) {
    if (!member.absent_since) member.absent_since = now_.mono;
    if (now_.mono - *member.absent_since >= Duration(spec.lease_deadline())) set_aside(at, true);
    note(at, sight.ready ? lock : kIsOffline);
    return true;
  }

  const bool full = std::ssize(away_) >= most_away();
  if (member.row.set_aside() && full) {
    if (!member.absent_since) member.absent_since = now_.mono;
    return true;
  }

  set_aside(at, false);
  if (const std::optional<MonoTime> left = std::exchange(member.absent_since, std::nullopt)) {
    member.since = member.since + (now_.mono - *left);
    if (member.fine_since) member.fine_since = *member.fine_since + (now_.mono - *left);
  }
  return false;
}

// Returns false if the failure counts against the image.
bool Rules::retry_trial(size_t at) {
  schema::RolloutNode& row = members_[at].row;
  const bool proven = by_hardware_[members_[at].hardware].done > 0;
  if (!proven && row.retries() >= kRetriesOfUnprovenImage) return false;

  if (row.retries() >= kRetriesOfProvenImage || rollout_.aborting() || rollout_.turning_back()) {
    let_go(at, Phase::kSkipped, "it had no link during its trial");
    return true;
  }

  row.set_retries(row.retries() + 1);
  requeue(at, "it had no link during its trial, and tries again");
  return true;
}

void Rules::release_aside(const std::string& why) {
  for (const size_t at : std::vector(aside_.begin(), aside_.end())) let_go(at, Phase::kSkipped, why);
}

void Rules::await_edge() {
  if (rollout_.status() != "running") return;

  stuck_since_.reset();
  if (!rollout_.awaits_edge()) step_.rollout = true;
  rollout_.set_awaits_edge(true);
  describe("running", std::format("waits for nodes that are offline, downloading, metered or locked: {}",
                                  pending_.size() + aside_.size()));
}

Step Rules::give_way(const std::vector<schema::RolloutNode>& newer, Now now) {
  std::set<std::string_view> taken;
  for (const schema::RolloutNode& row : newer) {
    if (row.position() > 0) taken.insert(row.node_id());
  }
  const auto is_taken = [&](size_t at) {
    return !rollout_.profiles().empty() || taken.contains(members_[at].row.node_id());
  };
  const bool is_covered =
      rollout_.awaits_edge() && std::ranges::all_of(pending_, is_taken) && std::ranges::all_of(aside_, is_taken);
  const bool is_idle_catch_up = !rollout_.catches_up_with().empty() && rollout_.status() == "running" &&
                                away_.empty() && !rollout_.turning_back();
  if (!is_covered && !is_idle_catch_up) return {};

  if (is_idle_catch_up) rollout_.set_superseded(true);
  now_ = now;
  const std::string why = "a newer rollout has taken it over";
  give_up_pending(why);
  release_aside(why);
  settle();
  return finish();
}

}  // namespace steppe::rollout

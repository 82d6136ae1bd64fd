#include "agent/os/profiles/next_step.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>

#include "agent/os/profiles/newcomers.h"
#include "agent/os/rollout/channel_state.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"

namespace steppe::profiles {
namespace {

using Turns = std::vector<schema::RolloutNode>;

constexpr Duration kRetryAfter = std::chrono::hours(1), kDeletedKept = std::chrono::days(30);
constexpr int kMostSetbacks = 1000;
constexpr size_t kLongestSetback = 400;

bool has_too_many_failures(const schema::Rollout& rollout) {
  return std::ranges::any_of(rollout.hardware(), &schema::RolloutHardware::failed);
}

void judge_version(const schema::Rollout& rollout, const Turns& turns, schema::ProfileVersion& version) {
  const auto blamed = std::ranges::find_if(turns, &schema::RolloutNode::blamed);
  const auto passed = [](const schema::RolloutNode& turn) { return turn.state() == "done" && !turn.settings_follow(); };

  // A rollout over edge machines may never complete. A failure of the next version must not undo what most of them have.
  const auto done = std::ranges::count_if(turns, passed);
  const bool mostly_done = rollout.superseded() && rollout.status() == "aborted" && 2 * done > std::ssize(turns);
  const bool proven = (rollout.status() == "complete" && done > 0) || mostly_done;

  if (has_too_many_failures(rollout) && blamed != turns.end()) {
    version.set_status(rollout::kFailedVersion);
    version.set_failure(std::format("{}: {}", blamed->name(), blamed->reason()));
  } else if (rollout.turning_back() && !has_too_many_failures(rollout)) {
    version.set_status(rollout::kFailedVersion);
    version.set_failure("an operator reverted its rollout");
  } else if (proven) {
    version.set_status(rollout::kStableVersion);
  }
}

void note_setbacks(const schema::Rollout& rollout, const Turns& turns, WallTime now, schema::Profile& profile) {
  auto& setbacks = *profile.mutable_setbacks();
  const auto is_over = [&](const schema::ProfileSetback& one) {
    return one.until() != 0 && one.until() <= now.unix_ns;
  };
  setbacks.erase(std::remove_if(setbacks.begin(), setbacks.end(), is_over), setbacks.end());

  const bool ran_its_course = !rollout.aborting() && !rollout.turning_back();
  for (const schema::RolloutNode& turn : turns) {
    if (turn.state() == "done" || turn.lease().empty() || (!turn.blamed() && !ran_its_course)) continue;
    if (setbacks.size() == kMostSetbacks) return profile.set_halted(true);

    schema::ProfileSetback& setback = *setbacks.Add();
    setback.set_name(turn.name());
    setback.set_reason(std::format("{:.{}}", turn.reason(), kLongestSetback));
    if (!turn.blamed()) setback.set_until((now + kRetryAfter).unix_ns);
  }
}

// May be repeated while the rollout is open.
void account_for(const Survey& survey, const schema::Rollout& rollout, schema::Profile& profile) {
  const schema::RolloutProfile* entry = entry_for(rollout, profile.name());
  if (entry == nullptr || rollout.create_index() <= profile.settled_index()) return;

  Turns turns = rollout::stored_members(survey.snapshot(), rollout.id());
  std::erase_if(turns, [&](const auto& turn) { return !std::ranges::contains(turn.profiles(), profile.name()); });

  bool failed = false;
  for (schema::ProfileVersion& version : *profile.mutable_versions()) {
    if (version.version() != entry->version()) continue;
    if (version.status() == rollout::kNewVersion) judge_version(rollout, turns, version);
    failed = version.status() == rollout::kFailedVersion;
  }
  if (rollout::is_open(rollout)) return;

  profile.set_settled_index(rollout.create_index());
  if (failed || profile.modify_time() != entry->modify_time()) return;

  const bool stopped = rollout.turning_back() ? !rollout.spec().auto_revert() || !has_too_many_failures(rollout)
                                              : rollout.aborting() && !rollout.superseded();
  if (stopped) profile.set_halted(true);
  note_setbacks(rollout, turns, survey.now(), profile);
}

// A version that changes nothing on its machines has no rollout.
void accept_if_reached(const Survey& survey, schema::Profile& profile) {
  schema::ProfileVersion& newest = *profile.mutable_versions()->rbegin();
  if (newest.status() != rollout::kNewVersion) return;

  const auto is_behind = [&](const Standing& one) { return one.is_behind_on(profile.name()); };
  const auto has_it = [&](const Standing& one) { return one.is_selected_by(profile.name()) && !one.has.trial(); };
  if (std::ranges::none_of(survey.machines(), is_behind) && std::ranges::any_of(survey.machines(), has_it))
    newest.set_status(rollout::kStableVersion);
}

bool has_expired(const Survey& survey, const schema::Profile& profile) {
  return profile.deleted() && survey.now() - WallTime{profile.modify_time()} > kDeletedKept &&
         std::ranges::none_of(survey.machines(), [&](const Standing& one) { return one.is_behind_on(profile.name()); });
}

bool channel_repeats(const state::Snapshot& snapshot, const schema::Rollout& open) {
  const auto channel = rollout::stored_channel(snapshot);
  return channel && channel->settings().policy() == "rollout" && channel->index().version() == open.version() &&
         !open.turning_back();
}

bool is_outdated(const Survey& survey, const schema::Rollout& open, const Turns& turns) {
  if (open.aborting() || open.turning_back()) return false;
  for (const schema::RolloutProfile& entry : open.profiles()) {
    const schema::Profile* profile = find_profile(survey.profiles(), entry.name());
    if (profile == nullptr || profile->modify_time() != entry.modify_time()) return true;
  }

  // A machine may have left its pool, or another of its profiles may have changed.
  std::map<std::string_view, std::string> stamps;
  for (const Standing& one : survey.machines()) stamps[one.turn.node_id()] = stamp_of(one.layers);
  return std::ranges::any_of(turns, [&](const schema::RolloutNode& turn) {
    const bool untouched = turn.state() == "pending" || turn.state() == "leased";
    return untouched && turn.has_profile() && stamps[turn.node_id()] != turn.profile().stamp();
  });
}

}  // namespace

const schema::RolloutProfile* entry_for(const schema::Rollout& rollout, std::string_view profile) {
  const auto found = std::ranges::find(rollout.profiles(), profile, &schema::RolloutProfile::name);
  return found == rollout.profiles().end() ? nullptr : &*found;
}

NextStep next_step(const Survey& survey) {
  const std::vector<schema::Rollout> rollouts = rollout::stored_rollouts(survey.snapshot());
  const auto open = std::ranges::find_if(rollouts, rollout::is_open);

  NextStep step;
  step.done_waiting = done_waiting(survey);
  for (const schema::Profile& stored : survey.profiles()) {
    schema::Profile profile = stored;
    for (const schema::Rollout& one : std::views::reverse(rollouts)) account_for(survey, one, profile);
    if (open == rollouts.end()) accept_if_reached(survey, profile);

    const auto status_of = &schema::ProfileVersion::status;
    const bool same = profile.settled_index() == stored.settled_index() &&
                      std::ranges::equal(profile.versions(), stored.versions(), {}, status_of, status_of);
    if (!same) step.changed.push_back(std::move(profile));
    else if (has_expired(survey, stored)) step.expired.push_back(stored);
  }

  std::set<std::string> in_rollout;
  if (open != rollouts.end() && open->profiles().empty()) {
    const bool is_repeated = !open->catches_up_with().empty() || channel_repeats(survey.snapshot(), *open);
    if (!open->awaits_edge() || !is_repeated) return step;
  } else if (open != rollouts.end()) {
    const Turns turns = rollout::stored_members(survey.snapshot(), open->id());
    if (is_outdated(survey, *open, turns)) step.outdated = open->id();
    if (!open->awaits_edge()) return step;
    for (const schema::RolloutNode& turn : turns) in_rollout.insert(turn.node_id());
  }

  const auto due = std::ranges::find_if(survey.machines(), [&](const Standing& one) {
    return one.state == Standing::State::kDue && !in_rollout.contains(one.turn.node_id());
  });
  if (due != survey.machines().end()) step.start = survey.rollout_with(*due);
  return step;
}

}  // namespace steppe::profiles

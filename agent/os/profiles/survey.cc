#include "agent/os/profiles/survey.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/os/images/fit.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/spec.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::profiles {
namespace {

// Returns the machine as its turn will leave it, if an abort would not stop that turn.
std::optional<rollout::KnownMachine> after_begun_turn(const state::Snapshot& snapshot, const schema::Rollout& open,
                                                      const rollout::KnownMachine& machine) {
  schema::RolloutNode turn;
  if (!tables::kRolloutNodes.read(snapshot, rollout::member_key(open.id(), machine.id), turn)) return std::nullopt;

  constexpr std::string_view kBegun[] = {"staged", "rebooting", "trial", "soaking"};
  const bool begun = turn.order() == "stage" || std::ranges::contains(kBegun, turn.state());
  if (!begun || turn.going_back() || turn.profiles().empty()) return std::nullopt;

  rollout::KnownMachine after = machine;
  if (turn.has_profile()) after.report.mutable_profile()->set_stamp(turn.profile().stamp());
  if (!turn.keeps_image()) {
    after.report.set_version(turn.version());
    if (after.report.has_slots()) after.report.set_digest(turn.digest());
  }
  return after;
}

}  // namespace

bool Standing::is_selected_by(std::string_view profile) const {
  return std::ranges::any_of(layers, [&](const Layer& layer) { return layer.profile->name() == profile; });
}

bool Standing::is_behind_on(std::string_view profile) const { return std::ranges::contains(turn.profiles(), profile); }

Survey::Survey(state::Snapshot snapshot, std::vector<schema::Profile> profiles, WallTime now, BegunTurns begun)
    : snapshot_(std::move(snapshot)),
      profiles_(std::move(profiles)),
      now_(now),
      targets_(rollout::target_layers(profiles_)),
      images_(rollout::stored_images(snapshot_)),
      maker_(snapshot_) {
  for (const schema::Profile& profile : profiles_) {
    Facts& facts = facts_[profile.name()];
    facts.profile = &profile;
    facts.limits = rollout::target_version(profile);
    if (facts.limits == nullptr) facts.limits = &*profile.versions().rbegin();
    facts.window_open = rollout::window_is_open(facts.limits->spec(), now);

    for (const schema::Image& image : images_) {
      if (std::ranges::contains(facts.limits->digests(), image.digest())) facts.builds.push_back(image);
    }
    for (const schema::ProfileSetback& setback : profile.setbacks()) {
      if (setback.until() == 0 || setback.until() > now.unix_ns) facts.setbacks[setback.name()] = &setback;
    }
  }

  if (profiles_.empty()) return;

  const auto open = begun == BegunTurns::kFinished ? rollout::open_rollout(snapshot_) : std::nullopt;
  rollout::each_machine(snapshot_, [&](const rollout::KnownMachine& machine) {
    const auto after = open ? after_begun_turn(snapshot_, *open, machine) : std::nullopt;
    Standing standing;
    standing.in_turn = after.has_value();
    add_machine(after ? *after : machine, std::move(standing));
  });
  std::ranges::stable_sort(machines_, {}, [](const Standing& one) -> const std::string& { return one.turn.name(); });
}

// A profile that the servers do not know, as after a restore, is no reason to change a machine.
std::vector<std::string> Survey::changed_profiles(std::string_view from, std::string_view to) const {
  if (from == to) return {};

  std::map<std::string_view, int> sides;
  for (const std::string_view part : split(from, ',')) sides[part] |= 1;
  for (const std::string_view part : split(to, ',')) sides[part] |= 2;
  const bool only_reordered = std::ranges::all_of(sides, [](const auto& part) { return part.second == 3; });

  std::set<std::string> names;
  for (const auto& [part, side] : sides) {
    const std::string_view name = part.substr(0, part.find('@'));
    if ((side != 3 || only_reordered) && facts_.contains(name)) names.emplace(name);
  }
  return {names.begin(), names.end()};
}

// Returns why the machine cannot have its image and extensions, or "".
std::string Survey::aim_at_image(const rollout::KnownMachine& machine, Standing& standing) {
  schema::RolloutNode& turn = standing.turn;
  const schema::MachineReport& report = machine.report;
  std::vector<std::string> extensions;
  for (const Layer& layer : standing.layers)
    std::ranges::copy(layer.version->extensions(), std::back_inserter(extensions));

  const Layer* layer = rollout::image_layer(standing.layers, machine);
  const auto runs = [&](const schema::Image& image) { return rollout::runs_image(report, image); };
  if (layer == nullptr || std::ranges::any_of(facts_.at(layer->profile->name()).builds, runs)) {
    // A leader from before profiles skips a turn for the image that runs.
    turn.set_keeps_image(true);
    turn.set_digest(report.digest());
    turn.set_version(report.version());
    if (!report.has_profile())
      return std::format("its image {} takes no profiles: upgrade it, or name an image in the profile",
                         report.version());

    const auto running = std::ranges::find_if(images_, runs);
    return images::extension_refusal(running == images_.end() ? nullptr : &*running, report, extensions);
  }

  const std::string& name = layer->profile->name();
  if (!standing.is_behind_on(name)) turn.add_profiles(name);
  if (facts_.at(name).builds.empty())
    return std::format("the image {} is not published", layer->version->spec().image());

  const schema::Image& image = rollout::build_for(facts_.at(name).builds, report);
  turn.set_digest(image.digest());
  turn.set_size(image.size());
  turn.set_version(image.version());
  std::string refusal = maker_.admit_image(machine, image, layer->version->spec(), turn, &extensions);
  // Only neighbours with the same image can pass it on.
  if (!turn.neighbourhood().empty()) *turn.mutable_neighbourhood() += " " + image.digest().substr(0, 12);
  return refusal;
}

std::pair<Standing::State, std::string> Survey::hindrance(const rollout::KnownMachine& machine,
                                                          const Standing& standing) const {
  using enum Standing::State;
  for (const std::string& name : standing.turn.profiles()) {
    const Facts& facts = facts_.at(name);
    if (facts.profile->halted())
      return {kBlocked,
              std::format("the rollout of the profile {} was aborted: apply or delete it again to go on", name)};

    const auto setback = facts.setbacks.find(machine.node.name());
    if (setback == facts.setbacks.end()) continue;
    const char* next = setback->second->until() == 0 ? "apply the profile again to retry" : "it is retried every hour";
    return {kBlocked, std::format("{}; {}", setback->second->reason(), next)};
  }

  if (standing.in_turn) return {kSettling, "it finishes its present update first"};
  if (machine.node.status() != state::NodeStatus::kReady)
    return {kWaiting, "it is offline, and catches up when it returns"};
  if (standing.has.own_trial())
    return {kWaiting, "its own configuration is on trial; if that waits for the next start, reboot the machine"};

  const Facts& first = facts_.at(standing.turn.profiles(0));
  if (!first.window_open) return {kWaiting, std::format("it waits for the window ({})", first.limits->spec().window())};
  if (machine.report.trial() || standing.has.trial()) return {kSettling, "it waits for a trial to end"};
  return {kDue, ""};
}

void Survey::add_machine(const rollout::KnownMachine& machine, Standing standing) {
  for (const Layer& layer : targets_) {
    if (rollout::selects(layer.version->spec(), machine)) standing.layers.push_back(layer);
  }

  const std::string stamp = stamp_of(standing.layers);
  const std::vector<std::string> changed = changed_profiles(machine.report.profile().stamp(), stamp);
  if (standing.layers.empty() && changed.empty()) return;

  standing.has = machine.report.profile();
  standing.uses_all_extensions =
      machine.report.extension_use().all() && !machine.report.extension_use().offered().empty();
  standing.turn = maker_.turn_of(machine);
  schema::RolloutNode& turn = standing.turn;
  turn.mutable_profiles()->Assign(changed.begin(), changed.end());
  const std::string refusal = aim_at_image(machine, standing);

  if (!turn.profiles().empty()) {
    // A change of another profile must not carry one out of its window.
    std::ranges::stable_sort(*turn.mutable_profiles(), {}, [&](const std::string& name) {
      const Facts& facts = facts_.at(name);
      return std::pair(facts.limits->spec().window().empty(), -facts.profile->modify_time());
    });

    turn.set_settings_follow(!changed.empty() && !machine.report.has_profile());
    if (machine.report.has_profile() && (!changed.empty() || (turn.diskless() && !stamp.empty()))) {
      turn.mutable_profile()->set_stamp(stamp);
      turn.mutable_profile()->set_trial(facts_.at(turn.profiles(0)).limits->trial());
    }
    std::tie(standing.state, standing.reason) =
        refusal.empty() ? hindrance(machine, standing) : std::pair(Standing::State::kBlocked, refusal);
  }
  machines_.push_back(std::move(standing));
}

rollout::Selection Survey::rollout_with(const Standing& first) const {
  std::vector<std::string> names{first.turn.profiles(0)};
  std::vector<schema::RolloutNode> turns;
  rollout::Selection out;
  schema::Rollout& made = out.rollout;

  for (const Standing& standing : machines_) {
    const schema::RolloutNode& turn = standing.turn;
    if (standing.state != Standing::State::kDue || turn.profiles(0) != names.front()) continue;

    turns.push_back(turn);
    for (const std::string& name : turn.profiles()) {
      if (!std::ranges::contains(names, name)) names.push_back(name);
    }
    if (turn.keeps_image() || rollout::rolls_out(made, turn.digest())) continue;
    if (made.digest().empty()) made.set_digest(turn.digest());
    else made.add_other_digests(turn.digest());
  }

  *made.mutable_spec() = facts_.at(names.front()).limits->spec();
  for (const std::string& name : names) {
    const schema::Profile& profile = *facts_.at(name).profile;
    const schema::ProfileVersion* target = rollout::target_version(profile);
    schema::RolloutProfile& entry = *made.add_profiles();
    entry.set_name(name);
    entry.set_modify_time(profile.modify_time());
    if (target == nullptr) continue;

    entry.set_version(target->version());
    if (target->status() == rollout::kNewVersion) made.mutable_spec()->set_auto_revert(true);
    if (target->spec().downgrade()) made.mutable_spec()->set_downgrade(true);
  }

  const int64_t version = made.profiles(0).version();
  made.set_version(std::format("profile {} {}", names.front(), version == 0 ? "removed" : std::format("v{}", version)));
  maker_.arrange(std::move(turns), out);
  return out;
}

}  // namespace steppe::profiles

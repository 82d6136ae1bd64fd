#include "agent/os/rollout/behind.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/fleets/selector.h"
#include "agent/os/rollout/profile_rows.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"
#include "agent/os/rollout/spec.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "init/upgrade/version.h"

namespace steppe::rollout {
namespace {

constexpr size_t kShortestNodeId = 8;

// Whether `wide` selects each machine that `narrow` does, going by equal patterns.
bool selects_all_of(const schema::RolloutSpec& wide, const schema::RolloutSpec& narrow) {
  const auto covers = [](const auto& one, const auto& other) { return one.empty() || std::ranges::equal(one, other); };
  const auto is_shared = [&](const auto& entry) {
    return narrow.meta().contains(entry.first) && narrow.meta().at(entry.first) == entry.second;
  };
  return covers(wide.node_pools(), narrow.node_pools()) && covers(wide.node_classes(), narrow.node_classes()) &&
         covers(wide.datacenters(), narrow.datacenters()) && covers(wide.hardware(), narrow.hardware()) &&
         std::ranges::all_of(wide.meta(), is_shared);
}

bool is_settled(const KnownMachine& machine) {
  const state::NodeStatus status = machine.node.status();
  if (status == state::NodeStatus::kDown || status == state::NodeStatus::kDisconnected) return false;

  const schema::MachineReport& report = machine.report;
  return !report.trial() && report.bypassed_disk_by().empty();
}

class StragglerJudge {
 public:
  StragglerJudge(const state::Snapshot& snapshot, std::span<const schema::Rollout> history)
      : snapshot_(snapshot), history_(history.begin(), history.end()), maker_(snapshot) {}

  MachineBehind judge(const KnownMachine& machine, const Stragglers& group) {
    const schema::MachineReport& report = machine.report;
    const PastTurns past = past_turns(machine, group.baseline);
    MachineBehind out{machine.id, std::string(machine.node.name()), report.version()};
    out.in_open_rollout = past.is_in_open_rollout;
    for (const std::string& digest : report.refused()) {
      if (rolls_out(group.baseline, digest)) out.refused = digest;
    }

    const auto as = [&](MachineBehind::Standing standing, std::string reason) {
      out.standing = standing;
      out.reason = std::move(reason);
      return out;
    };
    using enum MachineBehind::Standing;
    if (!report.has_slots() && !report.boot_macs().empty()) return as(kNetworkBoot, "its image comes by network boot");

    const bool has_staged = !report.next().empty() && report.next() != report.digest();
    if (past.setback.empty() && !has_staged && (!out.refused.empty() || has_gone_back(report, past)))
      return as(kTakenBack, "it was taken back from a newer image");
    if (group.builds.empty()) return as(kImageGone, "that image is no longer published");

    schema::RolloutNode row;
    const std::string unfit = maker_.admit_image(machine, build_for(group.builds, report), group.baseline.spec(), row);
    if (!unfit.empty() && out.refused.empty()) return as(kUnfit, unfit);
    if (const auto check = check_the_check_job(snapshot_, group.baseline.spec()); !check.ok())
      return as(kUnfit, check.error().message());

    if (!past.setback.empty()) return as(kOnRequest, past.setback);
    if (has_staged) return as(kOnRequest, "its next start takes another image");
    if (has_failed_on(report.hardware(), group.baseline))
      return as(kOnRequest, "that image has failed on such hardware");
    if (!machine.node.eligible()) return as(kOnRequest, "its node is ineligible");
    return out;
  }

 private:
  struct PastTurns {
    bool is_in_open_rollout = false, was_done = false;
    std::string setback;  // of its last turn
  };

  PastTurns past_turns(const KnownMachine& machine, const schema::Rollout& baseline) const {
    PastTurns past;
    for (const schema::Rollout& rollout : history_) {
      if (rollout.create_index() < baseline.create_index() || past.was_done || !past.setback.empty()) break;
      const auto turn = tables::kRolloutNodes.find(snapshot_, member_key(rollout.id(), machine.id));
      if (!turn || turn->position() == 0 || turn->keeps_image()) continue;

      past.is_in_open_rollout = past.is_in_open_rollout || is_open(rollout);
      if (!rolls_out(baseline, digest_for(rollout, *turn))) continue;

      // A turn that was cut short through no fault of its own may be repeated.
      const bool is_excused = turn->lease().empty() || turn->state() == phase_name(Phase::kPending) ||
                              turn->set_aside() || (rollout.superseded() && !turn->blamed());
      if (turn->state() == phase_name(Phase::kDone)) past.was_done = true;
      else if (!is_excused) past.setback = std::format("its update did not succeed ({})", turn->reason());
      else if (rollout.aborting() || rollout.turning_back()) past.setback = "its rollout was aborted";
    }
    return past;
  }

  // A machine that was installed anew has only one image.
  bool has_gone_back(const schema::MachineReport& report, const PastTurns& past) const {
    const auto is_newer = [&](const std::string& digest) {
      const auto image = tables::kImages.find(snapshot_, digest);
      return image && upgrade::compare_versions(image->version(), report.version()) > 0;
    };
    return (past.was_done && report.images_size() > 1) || std::ranges::any_of(report.images(), is_newer);
  }

  bool has_failed_on(const schema::MachineHardware& hardware, const schema::Rollout& baseline) const {
    const std::string name = fleets::hardware_class(hardware);
    const auto is_it = [&](const schema::RolloutHardware& one) { return one.failed() && one.name() == name; };
    return std::ranges::any_of(history_, [&](const schema::Rollout& rollout) {
      return rollout.profiles().empty() && rolls_out(baseline, rollout.digest()) &&
             std::ranges::any_of(rollout.hardware(), is_it);
    });
  }

  const state::Snapshot& snapshot_;
  const std::vector<schema::Rollout> history_;
  TurnMaker maker_;
};

endpoint::Outcome<Selection> catch_up_of(const state::Snapshot& snapshot, const Stragglers& group,
                                         const std::set<std::string>& nodes) {
  STEPPE_TRY(Selection selection, select_among(snapshot, group.baseline.spec(), group.builds, &nodes));
  selection.rollout.set_catches_up_with(group.baseline.id());

  // Hardware on which the image has failed takes part only at its owner's request.
  for (schema::RolloutHardware& hardware : *selection.rollout.mutable_hardware()) hardware.clear_paused();
  return selection;
}

bool is_named(const MachineBehind& machine, const std::string& name) {
  return machine.name == name || (name.size() >= kShortestNodeId && machine.node_id.starts_with(name));
}

}  // namespace

std::vector<schema::Rollout> baselines_in(std::span<const schema::Rollout> history) {
  std::vector<schema::Rollout> baselines;
  for (const schema::Rollout& rollout : history) {
    if (rollout.status() != "complete" || !rollout.profiles().empty() || !rollout.catches_up_with().empty()) continue;

    const auto replaces = [&](const schema::Rollout& newer) { return selects_all_of(newer.spec(), rollout.spec()); };
    if (std::ranges::none_of(baselines, replaces)) baselines.push_back(rollout);
  }
  return baselines;
}

std::vector<Stragglers> find_stragglers(const state::Snapshot& snapshot) {
  const std::vector<schema::Rollout> history = stored_rollouts(snapshot);
  std::vector<Stragglers> groups;
  for (schema::Rollout& baseline : baselines_in(history)) {
    std::vector<schema::Image> builds = stored_images(snapshot);
    std::erase_if(builds, [&](const schema::Image& image) { return !rolls_out(baseline, image.digest()); });
    groups.push_back({std::move(baseline), std::move(builds)});
  }
  if (groups.empty()) return groups;

  const std::vector<schema::Profile> profiles = stored_profiles(snapshot);
  const std::vector<Layer> layers = target_layers(profiles);
  StragglerJudge judge(snapshot, history);
  each_machine(snapshot, [&](const KnownMachine& machine) {
    const auto group =
        std::ranges::find_if(groups, [&](const auto& one) { return selects(one.baseline.spec(), machine); });
    if (group == groups.end() || upgrade::compare_versions(machine.report.version(), group->baseline.version()) >= 0)
      return;
    if (is_settled(machine) && image_layer(layers, machine) == nullptr)
      group->machines.push_back(judge.judge(machine, *group));
  });

  std::erase_if(groups, [](const Stragglers& group) { return group.machines.empty(); });
  for (Stragglers& group : groups) std::ranges::sort(group.machines, {}, &MachineBehind::name);
  return groups;
}

std::optional<Selection> due_catch_up(const state::Snapshot& snapshot, WallTime now) {
  const std::optional<schema::Rollout> open = open_rollout(snapshot);
  if (!cluster_settings::kCatchUp.is_on(snapshot) || (open && !open->awaits_edge())) return std::nullopt;

  for (const Stragglers& group : find_stragglers(snapshot)) {
    // Catch-ups of two baselines would take over from each other for ever.
    if (open && open->catches_up_with() != group.baseline.id()) continue;
    if (!window_is_open(group.baseline.spec(), now)) continue;

    std::set<std::string> nodes;
    bool has_newcomer = false;
    for (const MachineBehind& machine : group.machines) {
      if (machine.standing != MachineBehind::Standing::kDue) continue;
      nodes.insert(machine.node_id);
      has_newcomer = has_newcomer || !machine.in_open_rollout;
    }
    if (!has_newcomer) continue;

    if (auto selection = catch_up_of(snapshot, group, nodes); selection.ok()) return *std::move(selection);
  }
  return std::nullopt;
}

endpoint::Outcome<Selection> requested_catch_up(const state::Snapshot& snapshot, std::span<const std::string> nodes) {
  using enum MachineBehind::Standing;
  std::vector<Stragglers> groups = find_stragglers(snapshot);
  std::set<std::string> unknown(nodes.begin(), nodes.end());
  for (Stragglers& group : groups) {
    std::erase_if(group.machines, [&](const MachineBehind& machine) {
      const auto names_it = [&](const std::string& name) { return is_named(machine, name); };
      std::erase_if(unknown, names_it);
      return !nodes.empty() && std::ranges::none_of(nodes, names_it);
    });
  }
  if (!unknown.empty())
    return endpoint::bad_request(
        std::format("no online machine \"{}\" is behind a complete rollout", *unknown.begin()));

  std::string refusal = "no online machine is behind a complete rollout";
  for (const Stragglers& group : groups) {
    std::set<std::string> taking;
    for (const MachineBehind& one : group.machines) {
      const bool is_meant =
          one.standing == kDue || one.standing == kOnRequest || (one.standing == kTakenBack && !nodes.empty());
      if (is_meant && !group.builds.empty()) taking.insert(one.node_id);
      else refusal = std::format("{} stays on {}: {}", one.name, one.version, one.reason);
    }
    if (taking.empty()) continue;

    endpoint::Outcome<Selection> selection = catch_up_of(snapshot, group, taking);
    if (selection.ok()) return selection;
    refusal = selection.error().message();
  }
  return endpoint::bad_request(std::move(refusal));
}

}  // namespace steppe::rollout

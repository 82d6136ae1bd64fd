#include "agent/os/profiles/effects.h"

#include <algorithm>
#include <format>

#include "agent/os/profiles/blocked_drivers.h"
#include "agent/os/profiles/status.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"
#include "init/machine/config_trial.h"
#include "init/machine/profile_merge.h"

namespace steppe::profiles {
namespace {

// Merges each combination of profiles once, however many machines have it.
class Combinations {
 public:
  Combinations(const Survey& survey, Library& library) : survey_(survey), library_(library) {}

  Result<bool> needs_reboot(const std::string& from, const std::string& to) {
    const Result<machine::MachineConfig>&before = config_of(from), &after = config_of(to);
    if (!after.ok()) return after.error();
    if (!before.ok() || (before->network.wifi.networks.empty() && !after->network.wifi.networks.empty())) return true;
    return !std::ranges::all_of(machine::changed_sections(*before, *after), machine::counts_at_once);
  }

  std::vector<std::string> kernel_arguments(const std::string& stamp) {
    const Result<machine::MachineConfig>& config = config_of(stamp);
    return config.ok() ? config->boot.words : std::vector<std::string>();
  }

 private:
  Result<machine::MachineConfig> merge(const std::string& stamp) {
    STEPPE_TRY(const Layers layers, layers_of(survey_.profiles(), stamp));
    STEPPE_TRY(const std::string text, library_.merged(layers));
    machine::MachineConfig config;
    STEPPE_TRY_VOID(machine::add_profile("version = 1\n", text, config));
    return config;
  }

  const Result<machine::MachineConfig>& config_of(const std::string& stamp) {
    const auto known = configs_.find(stamp);
    return known != configs_.end() ? known->second : configs_.emplace(stamp, merge(stamp)).first->second;
  }

  const Survey& survey_;
  Library& library_;
  std::map<std::string, Result<machine::MachineConfig>> configs_;
};

const char* effect_on(const Standing& standing, bool settings_need_reboot) {
  if (standing.state == Standing::State::kBlocked) return "blocked";
  if (!standing.turn.keeps_image()) return "reboot";
  if (!settings_need_reboot) return "live";
  return standing.turn.diskless() ? "restart" : "reboot";
}

// A turn takes the machine to all its targets, so the planned change may not be why it reboots.
void add_other_causes(const Survey& survey, const Standing& standing, const std::string& planned,
                      schema::ProfileMachine& line) {
  std::vector<std::string> notes;
  if (!line.reason().empty()) notes.push_back(line.reason());

  for (const std::string& name : standing.turn.profiles()) {
    if (name != planned) notes.push_back("it also takes the pending change of the profile " + name);
  }
  for (const std::string_view part : split(standing.has.stamp(), ',')) {
    if (part.empty() || layers_of(survey.profiles(), std::string(part)).ok()) continue;
    notes.push_back(std::format("it drops settings of the profile {} that the servers do not know, as after a restore",
                                part.substr(0, part.find('@'))));
  }
  line.set_reason(join(notes, "; "));
}

Result<> check_blacklist(const Survey& survey, const Standing& standing, const Content& after,
                         Combinations& combinations, schema::ProfilePlanReply& reply) {
  if (!after.values.contains("boot.blacklist")) return {};
  const auto report = tables::kMachines.find(survey.snapshot(), standing.turn.node_id());
  const std::string why =
      report ? blocked_driver(*report, combinations.kernel_arguments(stamp_of(standing.layers))) : "";
  if (why.empty()) return {};

  if (standing.turn.keeps_image()) {
    return {Code::kInvalid, std::format("{}: {} {}: take it off the blacklist, or leave that machine out with `select`",
                                        after.place_of("boot.blacklist"), standing.turn.name(), why)};
  }
  reply.add_warnings(std::format("{} {}, unless its new image has another driver", standing.turn.name(), why));
  return {};
}

}  // namespace

void add_differences(const Content& before, const Content& after, schema::ProfilePlanReply& reply) {
  std::map<std::string, std::pair<Content::Value, Content::Value>> both;
  for (const auto& [key, value] : before.values) both[key].first = value;
  for (const auto& [key, value] : after.values) both[key].second = value;

  for (const auto& [key, values] : both) {
    if (values.first.text == values.second.text) continue;

    schema::ProfileDifference& difference = *reply.add_differences();
    difference.set_key(key);
    difference.set_before(values.first.shown);
    difference.set_after(values.second.shown);
  }
}

Result<> add_effects(const Survey& survey, Library& library, const Content& after, schema::ProfilePlanReply& reply) {
  Combinations combinations(survey, library);
  bool narrows_extensions = false, offers_image = false;

  for (const Standing& standing : survey.machines()) {
    const bool behind = standing.is_behind_on(reply.name());
    if (!behind && !standing.is_selected_by(reply.name())) continue;

    schema::ProfileMachine& line = *reply.add_machines();
    line = line_for(standing, &after);
    if (!behind) {
      line.set_state("unchanged");
      line.clear_reason();
      continue;
    }

    const Result<bool> reboots = combinations.needs_reboot(standing.has.stamp(), stamp_of(standing.layers));
    if (!reboots.ok())
      return {Code::kInvalid, std::format("{}:1: on {}, {}", after.file, line.name(), reboots.error().message())};
    STEPPE_TRY_VOID(check_blacklist(survey, standing, after, combinations, reply));
    line.set_state(effect_on(standing, *reboots));
    if (standing.turn.settings_follow() && line.reason().empty())
      line.set_reason("its old image takes no profiles, so the settings follow in a second update");
    if (line.state() == "reboot" || line.state() == "restart") add_other_causes(survey, standing, reply.name(), line);

    narrows_extensions =
        narrows_extensions || (standing.uses_all_extensions && after.values.contains("extensions.use"));
    offers_image = offers_image || !standing.turn.boot_ids().empty();
  }

  if (reply.machines().empty() && reply.version() != 0)
    reply.add_warnings(
        "the profile selects no machine now: compare `select` with `steppe node status`. Only the nodes in `steppe "
        "rollout machines` take profiles");
  if (narrows_extensions)
    reply.add_warnings("machines without an `extensions` block use all extensions now, and then only the listed ones");
  if (offers_image)
    reply.add_warnings("diskless machines get the image by network boot, from which anybody can download it");
  return {};
}

}  // namespace steppe::profiles

#include "agent/cli/rollout/profile_view.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/cli/core/show.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

using ProfileMachines = google::protobuf::RepeatedPtrField<schema::ProfileMachine>;

std::string machine_counts_text(const std::map<std::string, int64_t>& counts) {
  std::vector<std::string> parts;
  parts.reserve(counts.size());
  for (const auto& [state, count] : counts) parts.push_back(std::format("{} {}", count, state));
  return parts.empty() ? "none" : join(parts, ", ");
}

// Machines that need attention come first, because a long table is cut.
std::string profile_machines_table(const ProfileMachines& machines, const char* column, Detail detail) {
  std::vector<Row> rows{{"Node ID", "Name", column, "Note"}};
  for (const schema::ProfileMachine& machine : machines) {
    std::string note = machine.reason();
    if (!machine.overridden().empty()) {
      note += std::format("{}its own configuration overrides {}", note.empty() ? "" : "; ",
                          join({machine.overridden().begin(), machine.overridden().end()}, ", "));
    }
    rows.push_back({short_id(machine.node_id(), detail == Detail::kAll), machine.name(), machine.state(),
                    note.empty() ? "-" : note});
  }

  std::ranges::stable_sort(rows.begin() + 1, rows.end(), {}, [](const Row& row) {
    return std::tuple(row[2] != "blocked", row[2] != "updating", row[2] == "current" || row[2] == "unchanged");
  });
  return titled_table("Machines", std::move(rows), detail);
}

std::string selectors_text(const schema::RolloutSpec& spec) {
  std::vector<std::string> parts;
  const auto add = [&](const char* name, const auto& patterns) {
    if (!patterns.empty()) parts.push_back(std::format("{}={}", name, join({patterns.begin(), patterns.end()}, ",")));
  };
  add("node_pool", spec.node_pools());
  add("node_class", spec.node_classes());
  add("datacenter", spec.datacenters());
  add("hardware", spec.hardware());
  for (const auto& [key, pattern] : sorted(spec.meta())) parts.push_back(std::format("meta.{}={}", key, pattern));
  return parts.empty() ? "all machines" : join(parts, " ");
}

// Returns the target, or else the newest version.
schema::ProfileVersion version_to_show(const schema::ProfileStatus& status) {
  schema::ProfileVersion shown;
  for (const schema::ProfileVersion& version : status.profile().versions()) {
    if (status.target() == 0 || version.version() == status.target()) shown = version;
  }
  return shown;
}

std::string profile_target_text(const schema::ProfileStatus& status) {
  const schema::Profile& profile = status.profile();
  if (profile.deleted() || profile.versions().empty()) return "none (deleted)";

  std::string text = status.target() == 0 ? "none" : std::format("version {}", status.target());
  const schema::ProfileVersion& newest = *profile.versions().rbegin();
  if (newest.version() != status.target()) text += std::format(" (version {} failed)", newest.version());
  return profile.halted() ? text + " (halted)" : text;
}

std::string image_or_dash(const schema::ProfileVersion& version) {
  return version.spec().image().empty() ? "-" : version.spec().image();
}

std::string difference_text(const schema::ProfileDifference& one, Detail detail) {
  const auto cut = [&](const std::string& value) {
    return detail == Detail::kAll || value.size() <= 100 ? value : std::format("{:.97}...", value);
  };
  if (one.before().empty()) return std::format("+ {} = {}", one.key(), cut(one.after()));
  if (one.after().empty()) return std::format("- {} = {}", one.key(), cut(one.before()));
  return std::format("~ {} = {} => {}", one.key(), cut(one.before()), cut(one.after()));
}

}  // namespace

std::string show_profile_plan(const schema::ProfilePlanReply& plan, Detail detail) {
  std::map<std::string, int64_t> counts;
  for (const schema::ProfileMachine& machine : plan.machines()) ++counts[machine.state()];

  std::string out = key_values({{"Profile", plan.name()},
                                {"Version", plan.version() == 0 ? "none (deleted)" : std::to_string(plan.version())},
                                {"Machines", machine_counts_text(counts)}});
  out += plan.differences().empty() ? "\n\nNo differences" : "\n\nDifferences";
  for (const schema::ProfileDifference& one : plan.differences()) out += "\n" + printable(difference_text(one, detail));

  out += profile_machines_table(plan.machines(), "Change", detail);
  for (const std::string& warning : plan.warnings()) out += "\n\nNote: " + printable(warning);
  return out;
}

std::string show_profile(const schema::ProfileStatus& status, int64_t now_ns, Detail detail) {
  const schema::ProfileVersion shown = version_to_show(status);
  std::vector<Row> about{{"Profile", status.profile().name()},
                         {"Target", profile_target_text(status)},
                         {"Priority", std::to_string(shown.priority())},
                         {"Selects", selectors_text(shown.spec())},
                         {"Machines", machine_counts_text(sorted(status.counts()))}};
  if (!status.rollout_id().empty()) about.push_back({"Rollout", short_id(status.rollout_id(), detail == Detail::kAll)});

  std::vector<Row> versions{{"Version", "Image", "Applied", "Status"}};
  for (const schema::ProfileVersion& one : status.profile().versions()) {
    versions.push_back({std::to_string(one.version()), image_or_dash(one),
                        age(one.create_time(), now_ns, detail == Detail::kAll),
                        one.status() + (one.failure().empty() ? "" : ": " + one.failure())});
  }
  return key_values(about) + titled_table("Versions", std::move(versions), detail) +
         profile_machines_table(status.machines(), "State", detail);
}

std::string show_profiles(const schema::ProfileListReply& list) {
  std::vector<Row> rows{{"Name", "Target", "Priority", "Image", "Selects", "Machines"}};
  for (const schema::ProfileStatus& one : list.profiles()) {
    const schema::ProfileVersion shown = version_to_show(one);
    rows.push_back({one.profile().name(), profile_target_text(one), std::to_string(shown.priority()),
                    image_or_dash(shown), selectors_text(shown.spec()), machine_counts_text(sorted(one.counts()))});
  }
  return rows.size() == 1 ? "No profiles" : table(rows);
}

}  // namespace steppe::cli

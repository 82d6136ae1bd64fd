// The cluster's settings, and those of the scheduler and of autopilot.
#include <algorithm>
#include <format>

#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "agent/cli/declared_kinds/api_kind.h"
#include "init/base/text.h"

namespace steppe::cli::declared::kinds {
namespace {

// Folders that release 0.3.0 has exported name these. Every cluster now behaves as if they were on.
struct DeletedSetting {
  std::string_view name, instead_of_off;
};

constexpr DeletedSetting kDeletedSettings[] = {
    {"own_names_first", "a task finds another namespace's service as NAME.service.NAMESPACE.ns.consul"},
    {"task_schedules", "a task without a `schedule` block runs at all hours"},
    {"project_verdicts", R"(a job can set steppe_verdict = "job" or steppe_probation = "off")"},
    {"rollout_rebalance", "a rollout, a channel and a profile can set rebalance = false"},
};

const DeletedSetting* deleted_setting(std::string_view name) {
  const auto* found = std::ranges::find(kDeletedSettings, name, &DeletedSetting::name);
  return found == std::end(kDeletedSettings) ? nullptr : found;
}

Json settings_of(const Json& answer) {
  Json out;
  for (const Json& setting : items_at(answer, "Settings")) {
    std::string name = at(setting, "Name").text();
    std::ranges::replace(name, '-', '_');
    slot(out, "Values." + name) = at(setting, "Value");
    slot(out, "Known." + name) = setting;
  }
  return out;
}

bool is_switch(const Json& value) { return value.text() == "on" || value.text() == "off"; }

// A setting that the folder does not name stays. A size that is "on" has the recommended value.
void align_settings(Json& wanted, const Json& live) {
  Json values;
  for (const auto& [name, value] : entries_at(wanted, "Values")) {
    if (deleted_setting(name) == nullptr) slot(values, name) = value;
  }
  slot(wanted, "Values") = std::move(values);

  for (const auto& [name, setting] : entries_at(live, "Known")) {
    Json& value = slot(wanted, "Values." + name);
    if (is_absent(value)) value = at(setting, "Value");
    else if (value.text() == "on" && !is_switch(at(setting, "Recommended"))) value = at(setting, "Recommended");
  }
}

Step check_settings(Session&, Change& change) {
  if (change.live == nullptr) co_return Error(Code::kInvalid, "the servers have no such settings: upgrade them");

  const Json& live = declaration(change.live);
  std::vector<std::string> names;
  for (const auto& entry : entries_at(live, "Known")) names.push_back(entry.first);

  for (const auto& [name, value] : entries_at(declaration(change.wanted), "Values")) {
    if (const DeletedSetting* deleted = deleted_setting(name)) {
      if (value.text() != "on")
        change.notes.push_back(
            std::format("{} is always on now, so delete that key; {}", name, deleted->instead_of_off));
      continue;
    }

    if (!std::ranges::contains(names, name))
      co_return Error(Code::kInvalid,
                      std::format("unknown key {}: these servers have {}", printable(name), join(names, ", ")));

    const Json& setting = at(at(live, "Known"), name);
    if (at(setting, "Recommended").text() == "on" && !is_switch(value))
      co_return Error(Code::kInvalid, name + " must be on or off");
  }
  co_return Result<>();
}

// A setting that the folder does not name stays unchosen.
Json settings_request(const Change& change, std::string_view member) {
  Json request;
  slot(request, "Declared").set_boolean(true);
  for (const auto& [name, value] : entries_at(declaration(change.wanted), "Values")) {
    if (deleted_setting(name) != nullptr) continue;
    slot(slot(request, member), at(declaration(change.live), "Known." + name + ".Name").text()) = value;
  }
  return request;
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): other kinds move their body into the request
Json settings_plan_request(const Change& change, Json) { return settings_request(change, "Plan"); }

Step send_settings(Session& session, const Change& change, Json) {
  STEPPE_CO_TRY_VOID(co_await put_json(session, "/v1/cluster/settings", settings_request(change, "Values")));
  co_return Result<>();
}

std::string stored_data_of_cluster(const Json&) {
  return "Members and join tokens, the key-value store, pushed images and files, and published machine images.";
}

bool has_only_defaults(std::string_view block, const Json& value) {
  return body_text(cluster_block(block).keys, value).empty();
}

constexpr ApiKind kSettings{
    .name = "settings",
    .stage = Stage::kSettings,
    .block = "settings",
    .list = "/v1/cluster/settings",
    .put = "/v1/cluster/settings",
    .declaration_of = settings_of,
    .left_out = stored_data_of_cluster,
    .align = align_settings,
    .check = check_settings,
    .plan_request = settings_plan_request,
    .send = send_settings,
};

constexpr ApiKind kScheduler{
    .name = "scheduler",
    .stage = Stage::kSettings,
    .in_nomad = true,
    .block = "scheduler",
    .list = "/v1/operator/scheduler/configuration",
    .rows = "SchedulerConfig",
    .put = "/v1/operator/scheduler/configuration?cas={ModifyIndex}",
    .carried = "ModifyIndex PauseEvalBroker RejectJobRegistration",
    .is_built_in = [](const Json& value) { return has_only_defaults("scheduler", value); },
};

constexpr ApiKind kAutopilot{
    .name = "autopilot",
    .stage = Stage::kSettings,
    .in_nomad = true,
    .block = "autopilot",
    .list = "/v1/operator/autopilot/configuration",
    .put = "/v1/operator/autopilot/configuration?cas={ModifyIndex}",
    .carried = "ModifyIndex EnableRedundancyZones DisableUpgradeMigration EnableCustomUpgrades",
    .is_built_in = [](const Json& value) { return has_only_defaults("autopilot", value); },
};

}  // namespace

std::vector<Kind> setting_kinds() { return {kind_of<kSettings>(), kind_of<kScheduler>(), kind_of<kAutopilot>()}; }

}  // namespace steppe::cli::declared::kinds

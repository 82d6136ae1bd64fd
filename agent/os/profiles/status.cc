#include "agent/os/profiles/status.h"

#include <algorithm>
#include <format>

#include "agent/os/profiles/newcomers.h"
#include "agent/os/profiles/next_step.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"
#include "agent/os/rollout/spec.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::profiles {
namespace {

constexpr std::string_view kTakesNoJobs = "; it takes no jobs yet";

void describe_machine(const Survey& survey, const Standing& standing, const std::string& profile,
                      const schema::Rollout* open, schema::ProfileMachine& line) {
  schema::RolloutNode turn;
  if (open != nullptr)
    (void)tables::kRolloutNodes.read(survey.snapshot(), rollout::member_key(open->id(), line.node_id()), turn);

  if (!turn.order().empty() && std::ranges::contains(turn.profiles(), profile)) {
    line.set_state(turn.state() == "lost" ? "blocked" : "updating");
    line.set_reason(turn.state() + (turn.going_back() ? " (going back)" : "") +
                    (turn.reason().empty() ? "" : ": " + turn.reason()));
  } else if (!standing.is_behind_on(profile)) {
    line.set_state("current");
    line.clear_reason();
  } else if (standing.state != Standing::State::kDue) {
    line.set_state(standing.state == Standing::State::kBlocked ? "blocked" : "behind");
  } else if (open != nullptr && open->status() == "paused") {
    line.set_state("blocked");
    line.set_reason(std::format("rollout {:.8} is paused: {}", open->id(), open->status_description()));
  } else {
    const bool queued = open == nullptr || turn.state() == "pending";
    line.set_state("behind");
    line.set_reason(queued ? "it waits for its update" : std::format("it waits for rollout {:.8} to end", open->id()));
  }
}

// A report without a failed attempt has the problems of the blocks `kernel`, `hardware` and `boot` as its failure.
std::string kernel_problems_of(const schema::MachineProfileReport& report) {
  if (!report.failed_attempt().empty()) return "";

  const std::vector<std::string_view> lines = split(report.failure(), '\n');
  return join(std::vector<std::string>(lines.begin(), lines.end()), "; ");
}

void add_unreported(const Survey& survey, const schema::Profile& profile, schema::ProfileStatus& status) {
  for (const state::NodeView& node : unreported_newcomers(survey.snapshot(), profile)) {
    schema::ProfileMachine& line = *status.add_machines();
    line.set_node_id(node.id().text());
    line.set_name(std::string(node.name()));
    line.set_state("behind");
    line.set_reason(std::format("it has not said what it runs{}", kTakesNoJobs));
    ++(*status.mutable_counts())[line.state()];
  }
}

bool sets_kernel(const Content& content) {
  const auto has = [&](const char* block) { return content.settings.find(block) != nullptr; };
  return has("kernel") || has("hardware") || has("boot");
}

}  // namespace

schema::ProfileMachine line_for(const Standing& standing, const Content* content) {
  schema::ProfileMachine line;
  line.set_node_id(standing.turn.node_id());
  line.set_name(standing.turn.name());
  line.set_reason(standing.reason);
  for (const std::string& key : standing.has.own_keys()) {
    if (content != nullptr && content->values.contains(key)) line.add_overridden(key);
  }
  return line;
}

schema::ProfileStatus status_of(const Survey& survey, const schema::Profile& profile, const Content* content) {
  schema::ProfileStatus status;
  *status.mutable_profile() = profile;
  status.mutable_profile()->clear_setbacks();
  if (const schema::ProfileVersion* target = rollout::target_version(profile)) status.set_target(target->version());

  const std::vector<schema::Rollout> rollouts = rollout::stored_rollouts(survey.snapshot());
  const schema::Rollout* open = nullptr;
  bool has_work = false;
  for (const schema::Rollout& one : rollouts) {
    if (rollout::is_open(one)) open = &one;
    has_work = has_work || (entry_for(one, profile.name()) != nullptr && one.create_index() > profile.settled_index());
  }

  for (const Standing& standing : survey.machines()) {
    const bool behind = standing.is_behind_on(profile.name());
    if (!behind && !standing.is_selected_by(profile.name())) continue;

    schema::ProfileMachine& line = *status.add_machines();
    line = line_for(standing, content);
    describe_machine(survey, standing, profile.name(), open, line);
    if (line.state() == "current" && content != nullptr && sets_kernel(*content))
      line.set_reason(kernel_problems_of(standing.has));
    if (behind && server::awaits_profiles(survey.snapshot(), NodeId::parse(line.node_id()).value_or(NodeId())))
      *line.mutable_reason() += kTakesNoJobs;
    ++(*status.mutable_counts())[line.state()];
    has_work = has_work || (behind && standing.state <= Standing::State::kSettling);
  }

  add_unreported(survey, profile, status);
  status.set_moving(has_work);
  if (open == nullptr) return status;

  const schema::RolloutProfile* entry = entry_for(*open, profile.name());
  if (entry != nullptr) status.set_rollout_id(open->id());
  const bool about_to_end = entry != nullptr && entry->modify_time() != profile.modify_time() && !open->turning_back();
  const bool advances =
      open->status() == "running" && !open->awaits_edge() && rollout::window_is_open(open->spec(), survey.now());
  status.set_moving(has_work && (advances || about_to_end));
  return status;
}

}  // namespace steppe::profiles

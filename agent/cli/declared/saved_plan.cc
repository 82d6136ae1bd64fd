#include "agent/cli/declared/saved_plan.h"

#include <format>

#include "agent/cli/declared_base/difference.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

constexpr std::string_view kPlanHeader = "steppe plan 1", kPruningPlanHeader = "steppe plan 1 prune";

std::string intent_of(const Change& change) {
  if (change.action == Action::kNone) return "keep";
  if (change.action == Action::kRemove) return "remove";
  return digest_of({{"fields", digest_of(change.wanted->fields)}, {"details", join(change.details, "\n")}});
}

}  // namespace

std::string SavedPlan::text_of(const Plan& plan, Pruning pruning) {
  std::string text = std::format("{}\n", pruning == Pruning::kOn ? kPruningPlanHeader : kPlanHeader);
  for (const Step& step : plan.steps)
    text += keyed_line(step.key, {state_of(step.change.live), intent_of(step.change)});
  return text;
}

Result<SavedPlan> SavedPlan::parse(std::string_view text) {
  const std::string_view header = text.substr(0, text.find_first_of("\r\n"));
  if (header != kPlanHeader && header != kPruningPlanHeader)
    return {Code::kInvalid, "it was not written by `cluster plan -out` of this release"};

  SavedPlan plan;
  plan.pruning_ = header == kPruningPlanHeader ? Pruning::kOn : Pruning::kOff;
  STEPPE_TRY(plan.steps_, parse_keyed_lines(text.substr(header.size()), 2));
  return plan;
}

Result<> SavedPlan::covers(const Plan& now) const {
  std::vector<std::string> changed;
  for (const Step& step : now.steps) {
    if (step.change.action == Action::kNone) continue;

    const auto saved = steps_.find(step.key);
    const std::string what = describe(step.key);
    if (saved == steps_.end()) changed.push_back(what + " is not in the plan");
    else if (saved->second[0] != state_of(step.change.live))
      changed.push_back(what + " was changed in the cluster since the plan");
    else if (saved->second[1] != intent_of(step.change))
      changed.push_back(what + " was changed in the folder or its variables since the plan");
  }

  if (changed.empty()) return {};
  return {Code::kExists, join(changed, "\n") + "\nMake a new plan."};
}

}  // namespace steppe::cli::declared

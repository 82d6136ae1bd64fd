#include "agent/cli/declared/saved_plan.h"

#include <format>

#include "agent/cli/declared_base/difference.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

constexpr std::string_view kPlanHeader = "steppe plan 2", kPruningPlanHeader = "steppe plan 2 prune";

std::string id_of(const Key& key) { return digest_of({{"kind", key.kind}, {"space", key.space}, {"name", key.name}}); }

std::string intent_of(const Session& session, const Step& step) {
  const Change& change = step.change;
  if (change.action == Action::kNone) return "keep";
  if (change.action == Action::kRemove) return "remove";

  // A weak secret could be guessed from the digest of its job. The details hide secrets, and show random values.
  const schema::FolderObject& sent = session.sent.at(step.key);
  Fields inputs(sent.inputs().begin(), sent.inputs().end());
  inputs["job"] = sent.varies() ? "" : join(change.details, "\n");
  return digest_of(inputs);
}

}  // namespace

std::string SavedPlan::text_of(const Session& session, const Plan& plan, Pruning pruning) {
  std::string text = std::format("{}\n", pruning == Pruning::kOn ? kPruningPlanHeader : kPlanHeader);
  for (const Step& step : plan.steps)
    text += std::format("{} {} {}\n", id_of(step.key), state_of(step.change.live), intent_of(session, step));
  return text;
}

Result<SavedPlan> SavedPlan::parse(std::string_view text) {
  const std::string_view header = text.substr(0, text.find_first_of("\r\n"));
  if (header != kPlanHeader && header != kPruningPlanHeader)
    return {Code::kInvalid, "it was not written by `cluster plan -out` of this release: make a new plan"};

  SavedPlan plan;
  plan.pruning_ = header == kPruningPlanHeader ? Pruning::kOn : Pruning::kOff;
  for (const std::string_view line : split(text.substr(header.size()), '\n')) {
    const std::vector<std::string_view> words = split(trim(line), ' ');
    if (words.size() == 3) plan.steps_[std::string(words[0])] = {std::string(words[1]), std::string(words[2])};
    else if (!trim(line).empty())
      return {Code::kCorrupt, std::format("its entry {} is damaged", plan.steps_.size() + 1)};
  }
  return plan;
}

Result<> SavedPlan::covers(const Session& session, const Plan& now) const {
  std::vector<std::string> changed;
  for (const Step& step : now.steps) {
    if (step.change.action == Action::kNone) continue;

    const auto saved = steps_.find(id_of(step.key));
    const std::string what = describe(step.key);
    if (saved == steps_.end()) changed.push_back(what + " is not in the plan");
    else if (saved->second.first != state_of(step.change.live))
      changed.push_back(what + " was changed in the cluster since the plan");
    else if (saved->second.second != intent_of(session, step))
      changed.push_back(what + " was changed in the folder or its variables since the plan");
  }

  if (changed.empty()) return {};
  return {Code::kExists, join(changed, "\n") + "\nMake a new plan."};
}

}  // namespace steppe::cli::declared

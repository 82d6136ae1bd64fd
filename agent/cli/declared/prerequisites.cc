#include "agent/cli/declared/prerequisites.h"

#include <algorithm>
#include <format>

namespace steppe::cli::declared {
namespace {

void add_missing_variables(const schema::FolderVerdict& verdict, const Change& change, Prerequisites& missing) {
  for (const schema::FolderSecret& one : verdict.missing()) {
    // A variable that is missing as a whole may also be named with its items.
    const auto has_item = [&](const auto& other) { return other.path() == one.path() && !other.item().empty(); };
    if (one.item().empty() && std::ranges::any_of(verdict.missing(), has_item)) continue;

    const SecretRef secret{one.namespace_(), one.path(), one.item()};
    missing.variables.insert(secret);
    if (one.lacks_only_item()) missing.incomplete.insert({secret.space, secret.path, ""});
    if (change.action == Action::kNone || std::ranges::contains(change.kept_secrets, secret)) continue;

    const bool is_for_the_write = std::ranges::contains(change.wanted->secrets, secret);
    (is_for_the_write ? missing.change_lacks_secret : missing.task_lacks_variable) = true;
  }
}

}  // namespace

Prerequisites prerequisites_of(const Session& session, const Plan& plan) {
  Prerequisites missing;
  for (const Step& step : plan.steps) {
    const Change& change = step.change;
    if (change.action != Action::kNone) {
      for (const std::string& lack : change.lacks)
        missing.rights.insert(std::format("{} needs {}", describe(step.key), lack));
    }
    if (change.wanted == nullptr) continue;

    const schema::FolderVerdict& verdict = session.verdicts.at(step.key);
    add_missing_variables(verdict, change, missing);
    for (const std::string& obstacle : verdict.obstacles())
      missing.obstacles.insert(std::format("{}: {}", describe(step.key), obstacle));
  }
  return missing;
}

}  // namespace steppe::cli::declared

#include "agent/state/addresses/address_admission.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/advice/command_line.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "agent/state/addresses/address_rows.h"
#include "agent/state/tables/tables.h"

namespace steppe::addresses {
namespace {

// Returns "" if the group may have its address. `taken` has those of the job's earlier groups.
std::string refusal_of(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group,
                       std::set<std::string>& taken) {
  const auto parsed = model::parse_floating_address(job_settings::kAddress.of(group).text);
  if (!parsed.ok()) return parsed.error().message();
  if (job.type() != "service") return "only a service job can have a floating address";
  if (group.count() > 1 || job_settings::kInstances.of(job).number > 1U)
    return "a floating address is on one node, so the group can have only one instance";

  const std::string address = parsed->text();
  const auto declared = tables::kFloatingAddresses.find(snapshot, address);
  if (!declared || declared->namespace_() != job.namespace_()) {
    return std::format("{} is not declared for the namespace {}: an administrator does that with {}", address,
                       job.namespace_(), CommandLine("address add").in(job.namespace_()).operand(address).quoted());
  }

  if (group.count() == 0 || job.stop()) return "";
  if (!taken.insert(address).second) return std::format("another group of the job has {}", address);
  const std::string user = user_of(snapshot, *declared);
  return user.empty() || user == job.id() ? "" : std::format("job \"{}\" has {}: stop it first", user, address);
}

}  // namespace

std::vector<std::string> errors_of(const state::Snapshot& snapshot, const schema::Job& job) {
  std::vector<std::string> errors;
  std::set<std::string> taken;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (job_settings::kAddress.of(group).text.empty()) continue;

    const std::string refusal = refusal_of(snapshot, job, group, taken);
    if (!refusal.empty())
      errors.push_back(std::format("group \"{}\": {}: {}", group.name(), job_settings::kAddress.key, refusal));
  }
  return errors;
}

void add_constraints(const state::Snapshot& snapshot, schema::Job& job) {
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    const auto declared = tables::kFloatingAddresses.find(snapshot, model::floating_address_of(group));
    if (!declared) continue;

    // A job that was read back from the servers has the constraint already, maybe for another address.
    auto& constraints = *group.mutable_constraints();
    const auto known =
        std::ranges::find(constraints, std::string_view(model::kFloatingSubnetsTarget), &schema::Constraint::l_target);
    schema::Constraint& constraint = known == constraints.end() ? *constraints.Add() : *known;
    constraint.set_l_target(model::kFloatingSubnetsTarget);
    constraint.set_operand("set_contains");
    constraint.set_r_target(declared->subnet());
  }
}

}  // namespace steppe::addresses

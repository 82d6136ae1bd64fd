#include "agent/state/addresses/address_admission.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/model/advice/command_line.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "agent/state/addresses/address_rows.h"
#include "agent/state/tables/tables.h"

namespace steppe::addresses {
namespace {

// The groups that have an address, and the group of each of its static ports, by number and protocol.
struct Sharers {
  std::string first;
  std::map<std::pair<int64_t, std::string_view>, std::string> ports = {};
};

// Returns "" if the group's ports are free at the address.
std::string take_ports(const schema::TaskGroup& group, Sharers& sharers) {
  if (group.networks().empty()) return "";

  const std::vector<model::PortForward> forwards = model::port_forwards_of(group);
  for (const schema::Port& port : group.networks(0).reserved_ports()) {
    for (const std::string_view protocol : {"tcp", "udp"}) {
      const auto opens_it = [&](const model::PortForward& one) {
        return one.label == port.label() && one.address.empty() && one.is_udp == (protocol == "udp");
      };
      const bool is_listed = std::ranges::contains(forwards, port.label(), &model::PortForward::label);
      if (is_listed && std::ranges::none_of(forwards, opens_it)) continue;

      const std::string& owner = sharers.ports.try_emplace({port.value(), protocol}, group.name()).first->second;
      if (owner != group.name())
        return std::format("group \"{}\" has port {} of that address: choose another", owner, port.value());
    }
  }
  return "";
}

// Returns "" if the group may have its address. `taken` has those of the job's earlier groups.
std::string refusal_of(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group,
                       std::map<std::string, Sharers>& taken) {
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
  Sharers& sharers = taken.try_emplace(address, Sharers{.first = group.name()}).first->second;
  if (sharers.first != group.name() && !model::stays_together(job)) {
    return std::format("group \"{}\" has {} too, so both must run on one node: set the job's meta {} = \"on\"",
                       sharers.first, address, job_settings::kTogether.key);
  }
  if (std::string clash = take_ports(group, sharers); !clash.empty()) return clash;

  const std::string user = user_of(snapshot, *declared);
  return user.empty() || user == job.id() ? "" : std::format("job \"{}\" has {}: stop it first", user, address);
}

}  // namespace

std::vector<std::string> errors_of(const state::Snapshot& snapshot, const schema::Job& job) {
  std::vector<std::string> errors;
  std::map<std::string, Sharers> taken;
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

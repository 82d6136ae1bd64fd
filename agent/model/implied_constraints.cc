#include "agent/model/implied_constraints.h"

#include <algorithm>
#include <format>
#include <set>
#include <string>

#include "agent/model/groups/together.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

using Constraints = google::protobuf::RepeatedPtrField<schema::Constraint>;

void add(Constraints* constraints, std::string attribute, std::string_view operand, std::string_view value) {
  const std::string target = std::format("${{attr.{}}}", attribute);
  if (std::ranges::contains(*constraints, target, &schema::Constraint::l_target)) return;
  schema::Constraint& one = *constraints->Add();
  one.set_l_target(target);
  one.set_r_target(std::string(value));
  one.set_operand(std::string(operand));
}

// "consul.version", or that of another cluster.
std::string version_of(std::string_view product, const std::string& cluster) {
  return cluster.empty() || cluster == "default" ? std::format("{}.version", product)
                                                 : std::format("{}.{}.version", product, cluster);
}

template <class Services>
void add_consul(const Services& services, Constraints* constraints) {
  for (const schema::Service& service : services) {
    if (service.provider() == "consul") add(constraints, version_of("consul", service.cluster()), "semver", ">= 1.8.0");
    if (service.has_connect()) add(constraints, "consul.connect", "=", "true");
  }
}

void add_vault(const schema::TaskGroup& group, Constraints* constraints) {
  for (const schema::Task& task : group.tasks()) {
    if (!task.has_vault()) continue;
    const std::string attribute = version_of("vault", task.vault().cluster());
    add(constraints, attribute, "semver", attribute == "vault.version" ? ">= 0.6.1" : ">= 1.11.0");
  }
}

// Those that tasks are stopped with, and that changed secrets and templates send.
std::set<std::string> signals_of(const schema::TaskGroup& group) {
  std::set<std::string> signals;
  for (const schema::Task& task : group.tasks()) {
    if (!task.kill_signal().empty()) signals.insert(task.kill_signal());
    if (task.has_vault() && task.vault().change_mode() == "signal") signals.insert(task.vault().change_signal());
    for (const schema::Template& entry : task.templates()) {
      if (entry.change_mode() == "signal") signals.insert(entry.change_signal());
    }
  }
  return signals;
}

}  // namespace

void add_implied_constraints(schema::Job* job) {
  for (schema::TaskGroup& group : *job->mutable_task_groups()) {
    Constraints* constraints = group.mutable_constraints();
    add_vault(group, constraints);
    for (const schema::Task& task : group.tasks()) {
      for (const schema::Secret& secret : task.secrets())
        add(constraints, std::format("plugins.secrets.{}.version", secret.provider()), "is_set", "");
    }
    if (const std::set<std::string> signals = signals_of(group); !signals.empty()) {
      add(constraints, "os.signals", "set_contains",
          join(std::vector<std::string>(signals.begin(), signals.end()), ","));
    }
    if (const std::string features = needed_features(*job, group); !features.empty())
      add(constraints, kJobFeaturesAttribute, "set_contains", features);
    add_consul(group.services(), constraints);
    for (schema::Task& task : *group.mutable_tasks()) add_consul(task.services(), task.mutable_constraints());
  }
}

}  // namespace steppe::model

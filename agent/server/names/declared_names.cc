#include "agent/server/names/declared_names.h"

#include <algorithm>

#include "agent/ingress/ingress_job.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {

std::set<std::string> declared_names(const schema::Job& job) {
  std::set<std::string> names;
  const auto add = [&](const auto& services) {
    for (const schema::Service& service : services) {
      if (!service.name().contains("${")) names.insert(lower(service.name()));
    }
  };

  for (const schema::TaskGroup& group : job.task_groups()) {
    add(group.services());
    for (const schema::Task& task : group.tasks()) add(task.services());
  }
  return names;
}

DeclaredNames::Sources DeclaredNames::sources_of(const state::Snapshot& snapshot) {
  return {snapshot.table_index(state::Table::kJobs),
          snapshot.item_index(tables::kCatalogSettings),
          snapshot.restored_index(),
          snapshot.table_index(state::Table::kNodes),
          snapshot.table_index(state::Table::kAllocs),
          snapshot.item_index(tables::kServers),
          snapshot.item_index(tables::kIngressRoutes)};
}

// Returns whether the job's names have changed. The runs of a periodic or parameterized job have their parent's.
bool DeclaredNames::read_job(const state::Snapshot& snapshot, const std::string& space, const std::string& id) {
  const auto job = snapshot.job(space, id);
  const bool counts = job && job->parent_id().empty();
  JobNames& known = jobs_[{space, id}];
  if (counts && known.job_modify_index == job->job_modify_index()) return false;

  const JobNames before = std::exchange(known, {});
  if (counts) {
    const auto has_private_ports = [](const auto& group) { return job_settings::kPrivatePorts.of(group).is_given; };
    const schema::Job whole = job->decode();
    // Allocations of an earlier version may still have such ports.
    known = {job->job_modify_index(), declared_names(whole),
             before.has_private_ports || std::ranges::any_of(whole.task_groups(), has_private_ports)};
  }

  for (const std::string& name : known.names) {
    ++declarations_[name][space];
    if (declarations_[name].size() > 1) shared_.insert(name);
  }
  for (const std::string& name : before.names) {
    std::map<std::string, size_t>& spaces = declarations_.at(name);
    if (--spaces.at(space) == 0) spaces.erase(space);
    if (spaces.size() < 2) shared_.erase(name);
    if (spaces.empty()) declarations_.erase(name);
  }

  const bool changed = before.names != known.names || before.has_private_ports != known.has_private_ports;
  if (!counts) jobs_.erase({space, id});
  return changed;
}

void DeclaredNames::write_port_rules(const state::Snapshot& snapshot) {
  schema::PortRules labels;
  label_ports_.write(snapshot, labels);
  if (labels.closes_label_ports()) *rules_.mutable_ports() = labels;

  const auto needs_members = [](const auto& entry) { return entry.second.has_private_ports; };
  if (!labels.closes_label_ports() && std::ranges::none_of(jobs_, needs_members)) return members_.reset();

  if (!members_) members_.emplace(snapshot);
  rules_.mutable_ports()->set_has_ingress(snapshot.job(ingress::kNamespace, ingress::kJob).has_value());
  members_->write(snapshot, *rules_.mutable_ports());
}

void DeclaredNames::write_rules(const state::Snapshot& snapshot) {
  rules_.Clear();
  write_port_rules(snapshot);
  rules_.set_own_names_first(true);  // UPGRADE-FROM(0.3.0): its nodes ask.

  for (const std::string& name : shared_) {
    schema::SharedName& shared = *rules_.add_shared();
    shared.set_name(name);
    for (const auto& [space, count] : declarations_.at(name)) shared.add_namespaces(space);
  }
  rules_.set_digest(std::hash<std::string>()(rules_.SerializeAsString()) | 1U);
}

const schema::NameRules& DeclaredNames::at(const state::Snapshot& snapshot) {
  if (sources_ == sources_of(snapshot)) return rules_;

  jobs_.clear();
  declarations_.clear();
  shared_.clear();
  members_.reset();
  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    read_job(snapshot, std::string(job.ns()), std::string(job.id()));
    return true;
  });
  write_rules(snapshot);
  sources_ = sources_of(snapshot);
  return rules_;
}

bool DeclaredNames::applied(const state::Snapshot& before, const state::Snapshot& after,
                            const state::Outcome& outcome) {
  // Whatever replaces the state wakes all who wait.
  if (!sources_ || sources_ != sources_of(before) || before.restored_index() != after.restored_index()) {
    sources_.reset();
    return false;
  }
  sources_ = sources_of(after);

  bool changed = before.item_index(tables::kCatalogSettings) != after.item_index(tables::kCatalogSettings);
  for (const state::Change& change : outcome.changes) {
    const size_t cut = change.table == state::Table::kJobs ? change.key.find('\0') : std::string::npos;
    if (cut != std::string::npos)
      changed = read_job(after, change.key.substr(0, cut), change.key.substr(cut + 1)) || changed;
  }
  if (members_ && members_->applied(before, after, outcome)) changed = true;
  if (!changed && !label_ports_.applied(before, after, outcome)) return false;

  const uint64_t digest = rules_.digest();
  write_rules(after);
  return rules_.digest() != digest;
}

}  // namespace steppe::server

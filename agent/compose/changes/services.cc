#include "agent/compose/changes/services.h"

#include <algorithm>

#include "agent/model/groups/service_state.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

void drop_absent_dependencies(const schema::Job& job, schema::TaskGroup& group) {
  const std::vector<std::string_view> entries = job_settings::kAfter.of(group).list();
  std::vector<std::string> kept;
  for (const std::string_view entry : entries) {
    const schema::TaskGroup* other = model::find_group(job, entry.substr(0, entry.find(':')));
    if (entry.ends_with(":optional") || (other != nullptr && !model::is_one_off(*other))) kept.emplace_back(entry);
  }
  if (kept.size() != entries.size()) (*group.mutable_meta())[job_settings::kAfter.key] = join(kept, ", ");
}

}  // namespace

void add_type_and_counts(schema::Job& job) {
  if (job.type().empty()) job.set_type("service");
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    if (!group.has_count()) group.set_count(1);
  }
}

Names services_of(const schema::Job& job) {
  Names out;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (model::is_one_off(group)) continue;
    for (const schema::Task& task : group.tasks()) out.insert(task.name());
  }
  return out;
}

const schema::TaskGroup* group_of_service(const schema::Job& job, const std::string& task) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (std::ranges::contains(group.tasks(), task, &schema::Task::name)) return &group;
  }
  return nullptr;
}

Names with_dependencies(const schema::Job& job, Names groups) {
  std::vector<std::string> open(groups.begin(), groups.end());
  while (!open.empty()) {
    const schema::TaskGroup* group = model::find_group(job, open.back());
    open.pop_back();
    if (group == nullptr) continue;

    for (const model::GroupDependency& one : model::dependencies_of(*group)) {
      if (groups.insert(one.group).second) open.push_back(one.group);
    }
  }
  return groups;
}

void remove_groups(schema::Job& job, const std::function<bool(const schema::TaskGroup&)>& is_removed) {
  auto& groups = *job.mutable_task_groups();
  groups.erase(std::remove_if(groups.begin(), groups.end(), is_removed), groups.end());
}

void stop_by_groups(schema::Job& job) {
  if (!job.stop()) return;

  job.set_stop(false);
  remove_groups(job, [](const schema::TaskGroup& group) { return model::is_one_off(group) && group.count() > 0; });
  for (schema::TaskGroup& group : *job.mutable_task_groups()) model::stop_group(group);
}

schema::Job update_groups(schema::Job running, schema::Job wanted, const Names& chosen) {
  stop_by_groups(running);

  // The order of the groups is part of a job's specification, so it stays the file's.
  std::vector<std::string> order;
  for (const schema::TaskGroup& group : wanted.task_groups()) order.push_back(group.name());
  remove_groups(wanted, [&](const schema::TaskGroup& group) { return !chosen.contains(group.name()); });

  // A service that has joined the network of a chosen one must not run twice.
  const Names taken = services_of(wanted);
  for (const schema::TaskGroup& group : running.task_groups()) {
    if (!chosen.contains(group.name()) && !taken.contains(group.name())) *wanted.add_task_groups() = group;
  }

  auto& groups = *wanted.mutable_task_groups();
  std::stable_sort(groups.pointer_begin(), groups.pointer_end(),
                   [&](const schema::TaskGroup* a, const schema::TaskGroup* b) {
                     return std::ranges::find(order, a->name()) < std::ranges::find(order, b->name());
                   });
  for (schema::TaskGroup& group : groups) drop_absent_dependencies(wanted, group);
  return wanted;
}

}  // namespace steppe::compose

#include "agent/compose/changes/plan.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/compose/changes/services.h"
#include "agent/ingress/tags/route_tags.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/stopped_service.h"
#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

// What others can see of a project.
struct Holdings {
  Names services, one_offs, addresses, ports, data;
};

void add_addresses(const schema::TaskGroup& group, Holdings& out) {
  for (const schema::NetworkResource& network : group.networks()) {
    for (const schema::Port& port : network.reserved_ports()) out.ports.insert(std::to_string(port.value()));
  }
  for (const schema::Service& service : group.services()) {
    for (const ingress::Route& route : ingress::routes_of({service.tags().begin(), service.tags().end()})) {
      if (route.refusal.empty()) out.addresses.insert("https://" + route.host + route.path);
    }
  }
}

Names addresses_and_ports(const schema::Job& job) {
  Holdings all;
  for (const schema::TaskGroup& group : job.task_groups()) add_addresses(group, all);
  all.addresses.merge(all.ports);
  return all.addresses;
}

Holdings holdings_of(const schema::Job& job) {
  Holdings out;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (model::is_one_off(group)) {
      if (!job.stop() && group.count() > 0) out.one_offs.insert(group.name());
      continue;
    }

    for (const model::GroupData& data : model::group_data(group)) {
      if (data.writable && model::is_lasting(job, group, data)) out.data.insert(data.name);
    }
    if (job.stop()) continue;

    for (const schema::Task& task : group.tasks()) out.services.insert(task.name());
    add_addresses(group, out);
  }
  return out;
}

void add_lost(std::string_view title, const Names& before, const Names& after, std::vector<std::string>& losses) {
  std::vector<std::string> lost;
  std::ranges::set_difference(before, after, std::back_inserter(lost));
  if (!lost.empty()) losses.push_back(std::format("{}: {}", title, join(lost, ", ")));
}

void add_lost_services(const Holdings& before, const Holdings& after, std::vector<std::string>& losses) {
  add_lost("Services that are removed", before.services, after.services, losses);
  add_lost("One-off containers that are removed", before.one_offs, after.one_offs, losses);
  add_lost("Names that the project no longer serves", before.addresses, after.addresses, losses);
  add_lost("Ports that are no longer published", before.ports, after.ports, losses);
}

void add_lost_instances(const schema::Job& before, const schema::Job& after, std::vector<std::string>& losses) {
  const auto had = static_cast<int64_t>(model::instance_count(before));
  const auto has = static_cast<int64_t>(model::instance_count(after));
  if (has < had && after.type() != "system") losses.push_back(std::format("Instances go from {} to {}", had, has));
  if (!after.node_pool().empty() && after.node_pool() != before.node_pool())
    losses.push_back("The project leaves the pool " + before.node_pool());

  for (const schema::TaskGroup& group : before.task_groups()) {
    const schema::TaskGroup* next = model::find_group(after, group.name());
    if (next == nullptr) continue;

    const int64_t from = model::count_when_started(group) / had, to = model::count_when_started(*next) / has;
    if (to < from) losses.push_back(std::format("Replicas of {} go from {} to {}", group.name(), from, to));
  }
}

const schema::Value& field_of(const schema::Value& block, const char* key) {
  const auto& fields = (block.list().items().empty() ? block : block.list().items(0)).object().fields();
  return fields.contains(key) ? fields.at(key) : schema::Value::default_instance();
}

// Returns the mounted paths of the project's tree, and whether a service may write to each.
std::map<std::string, bool> tree_paths_of(const schema::Job& job) {
  std::map<std::string, bool> paths;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      if (model::is_one_off(group) || !task.config().contains("mount")) continue;

      for (const schema::Value& mount : task.config().at("mount").list().items()) {
        if (!model::is_tree_of(job, field_of(mount, "source").text())) continue;
        bool& is_written = paths[field_of(field_of(mount, "volume_options"), "subpath").text()];
        is_written = is_written || !field_of(mount, "readonly").boolean();
      }
    }
  }
  return paths;
}

void add_lost_binds(const schema::Job& before, const schema::Job& after, std::vector<std::string>& losses) {
  const std::map<std::string, bool> bound = tree_paths_of(after);
  const std::string tree = model::tree_volume(before.id());
  for (const auto& [path, is_written] : tree_paths_of(before)) {
    const std::string folder = path + "/";
    const auto covers_it = [&](const auto& other) { return folder.starts_with(other.first + "/"); };
    if (!is_written || std::ranges::any_of(bound, covers_it)) continue;

    constexpr std::string_view kProjectFolder = "files";
    const std::string name = path.starts_with(kProjectFolder) ? "." + path.substr(kProjectFolder.size()) : path;
    losses.push_back(
        std::format("What services wrote to {0} is no longer mounted. It stays in the volume {1}, at {2}: "
                    "bind the path again, or get it with {3}",
                    name, tree, path,
                    CommandLine("volume export").in(before.namespace_()).operand(tree).placeholder("FILE").quoted()));
  }
}

}  // namespace

bool have_other_addresses(const schema::Job& first, const schema::Job& second) {
  const Names ones = addresses_and_ports(first), others = addresses_and_ports(second);
  const auto is_common = [&](const std::string& address) { return others.contains(address); };
  return !ones.empty() && !others.empty() && std::ranges::none_of(ones, is_common);
}

bool changes_type(const schema::Job& before, const schema::Job& after) {
  return !before.id().empty() && before.type() != after.type();
}

std::vector<std::string> losses_of_update(const schema::Job& before, const schema::Job& after) {
  std::vector<std::string> losses;
  if (before.id().empty()) return losses;

  const Holdings had = holdings_of(before), has = holdings_of(after);
  add_lost_services(had, has, losses);
  if (!before.stop()) add_lost_instances(before, after, losses);
  add_lost("Data that no service writes to any more, and that stays on its node", had.data, has.data, losses);
  add_lost_binds(before, after, losses);
  return losses;
}

std::vector<std::string> notes_of_update(const schema::Job& before, const schema::Job& after) {
  std::vector<std::string> ending;
  for (const schema::TaskGroup& group : after.task_groups()) {
    const schema::TaskGroup* old = model::find_group(before, group.name());
    if (old == nullptr || old->restart_policy().mode() != "delay") continue;

    for (const schema::Task& task : group.tasks()) {
      if (model::ends_at_failure(after, group, task)) ending.push_back(task.name());
    }
  }
  if (ending.empty()) return {};
  return {
      std::format("Services without `restart` that are no longer restarted after a failure, except on edge nodes: {}. "
                  "To keep that, write `restart: on-failure`",
                  join(ending, ", "))};
}

std::vector<std::string> losses_of_removal(const schema::Job& before, const Names& deleted_volumes) {
  std::vector<std::string> losses;
  add_lost_services(holdings_of(before), {}, losses);
  if (!before.stop() && before.type() == "system") losses.emplace_back("The instances on all nodes stop");
  if (!before.stop() && model::instance_count(before) > 1)
    losses.push_back(std::format("All {} instances stop", model::instance_count(before)));
  add_lost("Volumes that are deleted with their data", deleted_volumes, {}, losses);
  return losses;
}

}  // namespace steppe::compose

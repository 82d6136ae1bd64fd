#include "agent/server/core/namespace_rules.h"

#include <algorithm>
#include <format>
#include <limits>

#include "agent/model/quoted.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr size_t kLongestSpaceName = 128;
constexpr size_t kLongestSpaceDescription = 256;

using SpaceNames = google::protobuf::RepeatedPtrField<std::string>;

bool space_admits(const SpaceNames& enabled, const SpaceNames& disabled, const std::string& name) {
  return (enabled.empty() || std::ranges::contains(enabled, name)) && !std::ranges::contains(disabled, name);
}

std::string refusal_of_space(std::string_view what, std::vector<std::string> names, std::string_view space) {
  for (std::string& name : names) name = model::go_quoted(name);
  if (names.size() == 1) return std::format("used {} {} is not allowed in namespace \"{}\"", what, names[0], space);
  return std::format("used {}s [{}] are not allowed in namespace \"{}\"", what, join(names, " "), space);
}

bool space_admits_pool(const schema::NamespacePools& pools, const std::string& pool) {
  if (pool == (pools.default_pool().empty() ? "default" : pools.default_pool())) return true;
  const auto names_it = [&](const std::string& pattern) { return glob_match(pattern, pool); };
  if (pools.has_allowed()) return std::ranges::any_of(pools.allowed().items(), names_it);
  // The pool "all" holds the nodes of the denied ones, too.
  return pools.denied().empty() || (pool != "all" && std::ranges::none_of(pools.denied(), names_it));
}

// A container's own keys can ask for a network and for memory, past the blocks that the namespace judges.
void check_container_keys(const schema::NamespaceView& space, const schema::Task& task,
                          std::vector<std::string>& errors) {
  if (task.driver() != "docker" && task.driver() != "podman") return;
  const auto key = [&](const char* name) {
    return task.config().contains(name) ? task.config().at(name) : schema::Value();
  };

  const SpaceNames& enabled = space.capabilities().enabled_network_modes();
  const SpaceNames& disabled = space.capabilities().disabled_network_modes();
  const std::string mode = key("network_mode").text();
  // The task whose network it joins is judged itself.
  if (!mode.empty() && !mode.starts_with("container:") && !mode.starts_with("task:")) {
    // Only the node knows what a variable stands for.
    const bool admitted = mode.contains('{')
                              ? enabled.empty() && disabled.empty()
                              : space_admits(enabled, disabled, mode == "host" || mode == "none" ? mode : "bridge");
    if (!admitted) errors.push_back(refusal_of_space("task network_mode", {mode}, space.name()));
  }

  const schema::Value limit = key("memory_hard_limit");
  const double asked = limit.has_text() ? parse_double(limit.text()).value_or(std::numeric_limits<double>::max())
                                        : limit.number() + static_cast<double>(limit.integer());
  const auto counted = std::max<int64_t>(task.resources().memory_mb(), task.resources().memory_max_mb());
  if (!space.quota().empty() && asked > static_cast<double>(counted)) {
    errors.push_back(
        std::format("task {}: memory_hard_limit is above what the quota of namespace \"{}\" counts: use memory_max",
                    model::go_quoted(task.name()), space.name()));
  }
}

}  // namespace

std::optional<schema::NamespaceView> find_namespace(const state::Snapshot& snapshot, std::string_view name) {
  const auto row = snapshot.item(tables::kNamespaces, name);
  const bool built_in = name == "default";
  if (!row && !built_in) return std::nullopt;
  schema::NamespaceView space;
  if (!row) space.set_description("Default shared namespace");
  else if (!tables::kNamespaces.read(snapshot, name, space)) return std::nullopt;
  space.set_name(std::string(name));
  space.set_create_index(built_in ? 1 : row->create_index());
  space.set_modify_index(row ? row->modify_index() : 1);
  return space;
}

std::vector<std::string> namespace_names(const state::Snapshot& snapshot) {
  std::vector<std::string> names{"default"};
  snapshot.each_item(tables::kNamespaces, {}, state::Order::kForward, [&](const state::ItemView& item) {
    if (item.id() != "default") names.emplace_back(item.id());
    return true;
  });
  std::ranges::sort(names);
  return names;
}

std::vector<schema::NamespaceView> all_namespaces(const state::Snapshot& snapshot) {
  std::vector<schema::NamespaceView> out;
  for (const std::string& name : namespace_names(snapshot)) {
    if (auto space = find_namespace(snapshot, name)) out.push_back(*std::move(space));
  }
  return out;
}

std::vector<std::string> check_name_and_description(std::string_view name, std::string_view description) {
  std::vector<std::string> errors;
  const auto plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-';
  };
  if (name.empty() || name.size() > kLongestSpaceName || !std::ranges::all_of(name, plain))
    errors.push_back(std::format("invalid name {}. Must match regex ^[a-zA-Z0-9-]{{1,128}}$", model::go_quoted(name)));
  if (description.size() > kLongestSpaceDescription)
    errors.push_back(std::format("description longer than {}", kLongestSpaceDescription));
  return errors;
}

std::vector<std::string> check_namespace(const schema::NamespaceView& space) {
  std::vector<std::string> errors = check_name_and_description(space.name(), space.description());
  const schema::NamespacePools& pools = space.node_pool_configuration();
  if (pools.has_allowed() && !pools.denied().empty())
    errors.emplace_back("invalid node pool configuration: allowed and denied exclude each other");
  if (space.vault_configuration().has_object())
    errors.emplace_back("invalid vault configuration: this version does not work with Vault");
  if (space.consul_configuration().has_object())
    errors.emplace_back("invalid consul configuration: this version does not work with Consul");
  return errors;
}

void take_pool_of_namespace(const state::Snapshot& snapshot, schema::Job* job) {
  if (!job->node_pool().empty()) return;
  const auto space = find_namespace(snapshot, job->namespace_());
  if (space) job->set_node_pool(space->node_pool_configuration().default_pool());
}

bool namespace_admits_pool(const state::Snapshot& snapshot, std::string_view name, const std::string& pool) {
  const auto space = find_namespace(snapshot, name);
  return space && (space_admits_pool(space->node_pool_configuration(), pool) ||
                   space_admits_pool(space->node_pool_configuration(), "all"));
}

std::vector<std::string> check_in_namespace(const state::Snapshot& snapshot, const schema::Job& job) {
  const auto space = find_namespace(snapshot, job.namespace_());
  if (!space) return {std::format("job \"{}\" is in nonexistent namespace \"{}\"", job.id(), job.namespace_())};
  const schema::NamespaceCapabilities& may = space->capabilities();
  std::vector<std::string> errors;
  std::vector<std::string> drivers;
  std::vector<std::string> modes;
  const auto look_at_networks = [&](const auto& networks) {
    for (const schema::NetworkResource& network : networks) {
      const std::string mode = network.mode().empty() ? "host" : network.mode();
      if (!space_admits(may.enabled_network_modes(), may.disabled_network_modes(), mode)) modes.push_back(mode);
    }
  };
  for (const schema::TaskGroup& group : job.task_groups()) {
    look_at_networks(group.networks());
    for (const schema::Task& task : group.tasks()) {
      look_at_networks(task.resources().networks());
      check_container_keys(*space, task, errors);
      if (!space_admits(may.enabled_task_drivers(), may.disabled_task_drivers(), task.driver()))
        drivers.push_back(task.driver());
    }
  }
  if (!drivers.empty()) errors.push_back(refusal_of_space("task driver", std::move(drivers), space->name()));
  if (!modes.empty()) errors.push_back(refusal_of_space("group network mode", std::move(modes), space->name()));
  if (!space_admits_pool(space->node_pool_configuration(), job.node_pool()))
    errors.push_back(refusal_of_space("node pool", {job.node_pool()}, space->name()));
  return errors;
}

}  // namespace steppe::server

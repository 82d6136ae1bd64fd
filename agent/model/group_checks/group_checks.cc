#include "agent/model/group_checks/group_checks.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/model/constraint.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/task_check.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/admission.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/container_config.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

// Each allocation's firewall lists each of the others.
constexpr uint64_t kMaxAllocsTogether = 250;
constexpr size_t kMaxNamesOfGroup = 256, kMaxNameBytes = 253, kMaxPortForwards = 2048;

template <class... Arguments>
Error refused(std::format_string<Arguments...> text, Arguments&&... arguments) {
  return {Code::kInvalid, std::format(text, std::forward<Arguments>(arguments)...)};
}

bool is_network_name(std::string_view name) {
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
  };
  return !name.empty() && name.size() <= kMaxNameBytes && std::ranges::all_of(lower(name), is_allowed);
}

Result<> check_names(const schema::TaskGroup& group) {
  const std::vector<std::string> networks = networks_of(group);
  const std::vector<std::string_view> aliases = job_settings::kAliases.of(group).list();
  if (networks.size() * (aliases.size() + 1) > kMaxNamesOfGroup)
    return refused("it has more than {} names, counted on each of its networks", kMaxNamesOfGroup);

  for (const std::string& network : networks) {
    if (!is_network_name(network))
      return refused("meta {}: \"{}\" may have only letters, digits, '-', '_' and '.'", job_settings::kNetworks.key,
                     network);
  }
  for (const std::string_view alias : aliases) {
    const size_t colon = alias.find(':');
    if (alias.substr(colon + 1).size() > kMaxNameBytes)
      return refused("meta {}: a name has more than {} bytes", job_settings::kAliases.key, kMaxNameBytes);
    if (!is_network_name(alias.substr(colon + 1)))
      return refused("meta {}: \"{}\" may have only letters, digits, '-', '_' and '.'", job_settings::kAliases.key,
                     alias);
    if (colon != std::string_view::npos && !std::ranges::contains(networks, lower(alias.substr(0, colon))))
      return refused("meta {}: the network of \"{}\" is not in its {}", job_settings::kAliases.key, alias,
                     job_settings::kNetworks.key);
  }
  return {};
}

// A container on the bridge of all containers would be open to other jobs.
Result<> check_own_network(const schema::TaskGroup& group) {
  const std::string mode = group.networks().empty() ? "" : group.networks(0).mode();
  if (mode != "bridge" && mode != "host" && mode != "none")
    return refused(R"(with {}, it needs network {{ mode = "bridge" }}, or the mode "host" or "none")",
                   job_settings::kTogether.key);

  for (const schema::Task& task : group.tasks()) {
    const auto own = task.config().find("network_mode");
    if (own != task.config().end() && own->second.text() == "bridge")
      return refused("task \"{}\": remove network_mode, which takes it out of the job's network", task.name());
  }
  return {};
}

Result<> check_port_forwards(const schema::Job& job, const schema::TaskGroup& group) {
  const char* key = job_settings::kPorts.key;
  STEPPE_TRY(const std::vector<PortForward> forwards, parse_port_forwards(group));
  if (forwards.size() > kMaxPortForwards) return refused("meta {} can have {} entries", key, kMaxPortForwards);

  for (const PortForward& forward : forwards) {
    if (has_port(group, forward.label)) continue;
    if (!borrowed_port(job, group, forward.label))
      return refused("meta {}: \"{}\" is no port of the group, and no static port of another", key, forward.label);
    if (!forward.address.empty())
      return refused("meta {}: \"{}\" is another group's port, so it cannot have an address", key, forward.label);
  }
  return {};
}

Result<> check_docker_networking(const schema::Job& job, const schema::TaskGroup& group) {
  const bool is_bridged = !group.networks().empty() && group.networks(0).mode() == "bridge";
  for (const char* key : {job_settings::kSharedNetworks.key, job_settings::kInternal.key, job_settings::kPorts.key}) {
    if (group.meta().contains(key) && !(is_bridged && has_docker_networking(job)))
      return refused("meta {} needs a bridge network, and {} = \"docker\" in the job's meta", key,
                     job_settings::kNetworking.key);
  }

  for (const auto& [network, name] : shared_networks_of(group)) {
    if (std::ranges::contains(networks_of(group), network) && is_network_name(name)) continue;
    return refused("meta {}: \"{}:{}\" must be one of its {}, and a name of letters, digits, '-', '_' and '.'",
                   job_settings::kSharedNetworks.key, network, name, job_settings::kNetworks.key);
  }
  return check_port_forwards(job, group);
}

Result<> check_instances(const schema::Job& job, const schema::TaskGroup& group) {
  const uint64_t instances = instance_count(job);
  if (instances == 1 || is_one_off_job(job)) return {};
  if (static_cast<uint64_t>(group.count()) % instances != 0)
    return refused("its count of {} must be a multiple of {} = {}", group.count(), job_settings::kInstances.key,
                   instances);

  for (const GroupData& data : group_data(group)) {
    if (data.writable && is_lasting(job, group, data))
      return refused("it writes to {} {}, so the job can have only one instance: remove {}", data.kind, data.name,
                     job_settings::kInstances.key);
  }
  return {};
}

Result<> check_together(const schema::Job& job, const schema::TaskGroup& group) {
  if (!stays_together(job)) {
    for (const char* key : {job_settings::kNetworks.key, job_settings::kAliases.key}) {
      if (group.meta().contains(key))
        return refused("meta {} needs {} = \"true\" in the job's meta", key, job_settings::kTogether.key);
    }
    return {};
  }

  for (const char* key : {job_settings::kStandby.key, job_settings::kStandbyPause.key, job_settings::kFailover.key,
                          job_settings::kFailoverLoss.key}) {
    if (group.meta().contains(key))
      return refused("move {} to the meta of the job, whose groups are copied as one", key);
  }
  STEPPE_TRY_VOID(check_own_network(group));
  STEPPE_TRY_VOID(check_names(group));
  return check_instances(job, group);
}

Result<> check_dependencies(const schema::Job& job, const schema::TaskGroup& group) {
  STEPPE_TRY(const std::vector<GroupDependency> dependencies, parse_dependencies(group));
  if (job.type() == "sysbatch" && !dependencies.empty())
    return refused("a sysbatch job cannot have meta {}: order its tasks by `lifecycle` blocks",
                   job_settings::kAfter.key);

  const bool is_batch = job.type() == "batch";
  for (const GroupDependency& dependency : dependencies) {
    const schema::TaskGroup* other = find_group(job, dependency.group);
    if (other == nullptr || count_when_started(*other) == 0) {
      if (dependency.optional || group.count() == 0) continue;
      return refused("meta {}: the job runs no group \"{}\". Correct the name, or add :optional",
                     job_settings::kAfter.key, dependency.group);
    }

    if (dependency.until == GroupDependency::Until::kCompleted && !is_batch && !runs_once(job, *other)) {
      return refused(R"(meta {}: group "{}" never completes. Set {} = "true" in its meta, or wait for "{}:healthy")",
                     job_settings::kAfter.key, dependency.group, job_settings::kOnce.key, dependency.group);
    }
  }
  return {};
}

Result<> check_task(const schema::Task& task) {
  STEPPE_TRY(const TaskCheck check, parse_task_check(task));
  if (check.source == TaskCheck::Source::kImage && !drivers::is_container_driver(task.driver()))
    return refused("meta {} = \"image\" needs a container, and the driver is {}", job_settings::kCheck.key,
                   task.driver());

  if (job_settings::kCpuPercent.of(task).is_given && !drivers::is_container_driver(task.driver()))
    return refused("meta {} needs a container, and the driver is {}", job_settings::kCpuPercent.key, task.driver());

  const bool starts_first = task.lifecycle().hook() == "prestart" && task.lifecycle().sidecar();
  if (is_awaited(task) && !starts_first)
    return refused(R"(meta {} needs lifecycle {{ hook = "prestart" sidecar = true }})", job_settings::kAwaited.key);
  return {};
}

Result<> check_group(const schema::Job& job, const schema::TaskGroup& group) {
  if (runs_once(job, group) && group.update().canary() > 0)
    return refused("with {}, a canary would run it twice: set update {{ canary = 0 }} in the group",
                   job_settings::kOnce.key);

  for (const schema::Task& task : group.tasks())
    STEPPE_TRY_VOID(check_task(task).wrap(std::format("task \"{}\"", task.name())));
  STEPPE_TRY_VOID(check_dependencies(job, group));
  STEPPE_TRY_VOID(check_together(job, group));
  return check_docker_networking(job, group);
}

// Removes the groups that wait for none of the remaining ones. Each group that is left then waits for another that is
// left, so a walk from any of them ends in a cycle.
Result<> check_no_cycle(const schema::Job& job) {
  std::map<std::string, std::vector<GroupDependency>> waiting;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (auto dependencies = dependencies_of(group); !dependencies.empty())
      waiting[group.name()] = std::move(dependencies);
  }

  const auto is_left = [&](const GroupDependency& one) { return waiting.contains(one.group); };
  const auto can_start = [&](const auto& entry) { return std::ranges::none_of(entry.second, is_left); };
  for (size_t removed = 1; removed > 0;) removed = std::erase_if(waiting, can_start);
  if (waiting.empty()) return {};

  std::vector<std::string> walk{waiting.begin()->first};
  while (std::ranges::count(walk, walk.back()) == 1)
    walk.push_back(std::ranges::find_if(waiting.at(walk.back()), is_left)->group);
  walk.erase(walk.begin(), std::ranges::find(walk, walk.back()));
  return refused("meta {} has a cycle, in which no group could start: {}", job_settings::kAfter.key,
                 join(walk, " -> "));
}

Result<> check_job_keys(const schema::Job& job) {
  if (const job_settings::Value instances = job_settings::kInstances.of(job); instances.is_given) {
    if (!stays_together(job) || (job.type() != "service" && instances.number > 1U && !is_one_off_job(job)))
      return refused("meta {} needs a service job with {} = \"true\"", job_settings::kInstances.key,
                     job_settings::kTogether.key);
  }
  if (job_settings::kNetworking.of(job).word == "docker" && !stays_together(job))
    return refused("meta {} needs {} = \"true\"", job_settings::kNetworking.key, job_settings::kTogether.key);
  if (!stays_together(job)) return {};

  for (const schema::Constraint& constraint : job.constraints()) {
    if (constraint.operand() != kDistinctHosts && constraint.operand() != kDistinctProperty) continue;
    return refused("{} in the job would keep its groups apart. To keep its instances apart, move it into one group",
                   constraint.operand());
  }

  uint64_t allocs = 0;
  for (const schema::TaskGroup& group : job.task_groups()) allocs += count_per_instance(job, group);
  if (allocs > kMaxAllocsTogether)
    return refused("at most {} allocations can stay together, and the job has {}", kMaxAllocsTogether, allocs);
  return {};
}

}  // namespace

std::vector<std::string> check_group_keys(const schema::Job& job) {
  std::vector<std::string> errors = job_settings::errors_of(job);
  if (!errors.empty()) return errors;

  const auto note = [&](const Result<>& checked) {
    if (!checked.ok()) errors.push_back(checked.error().message());
  };

  note(check_job_keys(job));
  for (const schema::TaskGroup& group : job.task_groups())
    note(check_group(job, group).wrap(std::format("group \"{}\"", group.name())));
  note(check_no_cycle(job));
  return errors;
}

}  // namespace steppe::model

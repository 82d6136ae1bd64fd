#include "agent/monitoring/conditions/placement_diagnosis.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/floating/floating_address.h"
#include "agent/model/floor/floor.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/unit_mistakes.h"
#include "agent/monitoring/conditions/edge_fleet.h"
#include "agent/monitoring/conditions/home_conditions.h"
#include "agent/monitoring/conditions/recovery_advice.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/scheduler/causes/placement_causes.h"
#include "agent/scheduler/feasibility.h"
#include "agent/scheduler/hardware/task_hardware.h"
#include "agent/scheduler/home_rule.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"
#include "init/hcl/diagnostic.h"

namespace steppe::conditions {
namespace {

constexpr size_t kMostRowsSearched = 2000;  // for the holder of a port
constexpr size_t kMostClosedNodes = 200;
constexpr size_t kMostReasons = 3;

struct Unplaced {
  const state::Snapshot& snapshot;
  const schema::Job& job;
  const schema::TaskGroup& group;
};

std::string pool_of(const schema::Job& job) { return job.node_pool().empty() ? "default" : job.node_pool(); }

// Calls `visit` with the ordinal of each ready node in the job's pool and datacenters, until it returns false.
void each_candidate(const Unplaced& what, const std::function<bool(uint32_t)>& visit) {
  const state::NodeColumns columns = what.snapshot.node_columns();
  const std::string pool = pool_of(what.job);

  for (uint32_t chunk = 0; chunk < columns.chunks(); ++chunk) {
    const state::NodeFacts& facts = columns.facts(chunk);
    for (uint32_t row = 0; row < state::kChunkRows; ++row) {
      if (facts.flags[row] != state::kNodePlaceable) continue;
      if (pool != "all" && pool != columns.pool(facts.pool[row])) continue;

      const auto matches = [&](const std::string& name) {
        return glob_match(name, columns.datacenter(facts.datacenter[row]));
      };
      if (std::ranges::any_of(what.job.datacenters(), matches) && !visit(chunk * state::kChunkRows + row)) return;
    }
  }
}

// Tasks that run before or after the main ones share their resources.
int64_t amount_asked(const schema::TaskGroup& group, std::string_view dimension) {
  if (dimension == "disk") return group.ephemeral_disk().size_mb();

  int64_t sidecars = 0, before = 0, during = 0, after = 0;
  for (const schema::Task& task : group.tasks()) {
    const int64_t amount = dimension == "cpu" ? task.resources().cpu() : task.resources().memory_mb();
    if (task.lifecycle().sidecar()) sidecars += amount;
    else if (task.lifecycle().hook() == "prestart") before += amount;
    else if (task.lifecycle().hook() == "poststop") after += amount;
    else during += amount;
  }
  return sidecars + std::max({before, during, after});
}

int64_t amount_free(const state::NodeColumns& columns, uint32_t ordinal, std::string_view dimension) {
  const state::NodeFacts& facts = columns.facts(ordinal / state::kChunkRows);
  const state::NodeUsage& used = columns.usage(ordinal / state::kChunkRows);
  const uint32_t row = ordinal % state::kChunkRows;

  if (dimension == "cpu") return int64_t{facts.cpu_total[row]} - facts.cpu_reserved[row] - used.cpu[row];
  if (dimension == "disk") return int64_t{facts.disk_total[row]} - facts.disk_reserved[row] - used.disk[row];
  return int64_t{facts.memory_total[row]} - facts.memory_reserved[row] - used.memory[row];
}

Diagnosis shortage(const Unplaced& what, std::string_view dimension) {
  const int64_t asked = amount_asked(what.group, dimension);
  int64_t most = 0;
  each_candidate(what, [&](uint32_t ordinal) {
    // A node that has enough was refused for another reason.
    const int64_t left = amount_free(what.snapshot.node_columns(), ordinal, dimension);
    if (left < asked) most = std::max(most, left);
    return true;
  });

  const std::string_view unit = dimension == "cpu" ? "MHz" : "MiB";
  const std::string mistake = dimension == "memory" ? model::bytes_for_mebibytes(dimension, asked) : "";
  if (!mistake.empty()) return {std::format("it needs {} MiB of memory", asked), "correct the job. " + mistake};

  return {std::format("it needs {} {} of {}, and no suitable node has more than {} {} free", asked, unit,
                      dimension == "cpu" ? "CPU" : dimension, most, unit),
          std::format("lower `{}` in the job, stop another job, or add a node",
                      dimension == "disk" ? "ephemeral_disk" : dimension)};
}

// Whoever may read this job may not be allowed to see other namespaces.
std::string holder_name(const Unplaced& what, const state::AllocView& holder) {
  if (holder.ns() != what.job.namespace_()) return "a job in another namespace";
  if (holder.job_id() == what.job.id()) return "another allocation of this job";
  return std::format("job \"{}\"", holder.job_id());
}

Diagnosis port_collision(const Unplaced& what, int64_t port) {
  std::string holder;
  size_t searched = 0;
  each_candidate(what, [&](uint32_t ordinal) {
    for (const state::AllocView& alloc : what.snapshot.allocs_by_node(what.snapshot.node_columns().id(ordinal))) {
      ++searched;
      if (alloc.client_terminal()) continue;

      const schema::AllocatedResources held = alloc.decode_resources();
      if (std::ranges::contains(held.shared().ports(), port, &schema::AllocatedPortMapping::value))
        holder = holder_name(what, alloc);
    }
    return holder.empty() && ++searched < kMostRowsSearched;
  });

  return {holder.empty() ? std::format("port {} is reserved or taken on every suitable node", port)
                         : std::format("port {} is held by {}", port, holder),
          "choose another port, remove `static` to get a free one, or add a node"};
}

// A node that would suit the group, if it took work.
std::optional<Diagnosis> closed_node(const Unplaced& what, const scheduler::GroupAsk& ask) {
  std::optional<Diagnosis> found;
  model::ConstraintChecker checker;
  size_t searched = 0;
  what.snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.placeable() || !scheduler::job_admits(what.job, node.datacenter(), node.pool())) return true;
    if (!scheduler::check_node(checker, ask, node.decode()).ok()) return ++searched < kMostClosedNodes;

    found = {std::format("node {} suits it, but {}", node.name(), why_takes_no_work(what.snapshot, node)),
             how_to_reopen(what.snapshot, node)};
    found->excused_until = absence_excused_until(node);
    return node.status() != state::NodeStatus::kReady && ++searched < kMostClosedNodes;
  });
  return found;
}

// These go before the advice to create the volume, since a new one would be empty.
std::optional<Diagnosis> unusable_volume(const Unplaced& what) {
  if (what.group.volumes().empty()) return std::nullopt;
  for (const auto& volume : tables::kHostVolumes.list(what.snapshot)) {
    const auto names_it = [&](const auto& entry) {
      const schema::VolumeRequest& block = entry.second;
      return block.per_alloc() ? volume.name().starts_with(block.source() + "[") : volume.name() == block.source();
    };
    const auto node = volumes::find_node(what.snapshot, volume.node_id());
    if (!node || volume.namespace_() != what.job.namespace_() || std::ranges::none_of(what.group.volumes(), names_it))
      continue;

    if (volume.state() == volumes::kMoving) {
      return Diagnosis{
          std::format("its volume {} is being moved from node {}", volume.name(), node->name()),
          "wait for the move, or end it with " +
              steps::cancel_move(
                  {{volume.namespace_(), volume.name()}, volume.node_id(), model::kHostVolume, volume.id()})};
    }
    if (volume.state() == "unavailable" && node->placeable()) {
      return Diagnosis{std::format("its volume {} is unavailable on node {}", volume.name(), node->name()),
                       "see that node's log for why it does not offer the volume"};
    }
  }
  return std::nullopt;
}

// An empty volume of the same name would become the latest backup, so the restore comes first.
std::optional<Diagnosis> deleted_volume(const Unplaced& what) {
  for (const schema::Home& home : volumes::homes_of_job(what.snapshot, what.job.namespace_(), what.job.id())) {
    if (home.task_group() != what.group.name()) continue;

    for (const schema::HomeData& data : volumes::data_at_stake(what.snapshot, home)) {
      if (!volumes::was_deleted(what.snapshot, home.namespace_(), home.copies(0), data)) continue;
      const std::optional<Advice> recovery = how_to_recover(what.snapshot, home);
      if (!recovery) continue;
      return Diagnosis{std::format("its volume {} was deleted", data.name()),
                       *recovery + ", or create an empty one with " + steps::create_volume(home.namespace_())};
    }
  }
  return std::nullopt;
}

// A `source` that no node has, although one has a volume of nearly that name.
std::optional<Diagnosis> misspelt_volume(const Unplaced& what) {
  std::set<std::string> offered;
  size_t searched = 0;
  each_candidate(what, [&](uint32_t ordinal) {
    const auto view = what.snapshot.node(what.snapshot.node_columns().id(ordinal));
    const schema::Node node = view ? view->decode() : schema::Node();
    for (const auto& [key, volume] : node.host_volumes()) {
      if (volume.id().empty() || volume.namespace_() == what.job.namespace_()) offered.insert(volume.name());
    }
    return ++searched <= kMostClosedNodes;
  });
  if (searched > kMostClosedNodes) return std::nullopt;

  std::set<std::string> wanted;
  for (const auto& [name, request] : what.group.volumes()) {
    if (request.type() == "host" && !request.per_alloc()) wanted.insert(request.source());
  }
  for (const std::string& source : wanted) {
    const std::string_view near = hcl::nearest_name(source, {offered.begin(), offered.end()});
    if (near.empty() || near == source) continue;
    return Diagnosis{std::format("no node has the volume {}, but one has {}", source, near),
                     "correct `source`, or create the volume with " + steps::create_volume(what.job.namespace_())};
  }
  return std::nullopt;
}

// Stopping another job would not free such a device.
std::optional<Diagnosis> unhealthy_device(const Unplaced& what, const scheduler::PlacementCause& cause) {
  if (!cause.key.starts_with("devices: ")) return std::nullopt;

  std::optional<Diagnosis> found;
  size_t searched = 0;
  each_candidate(what, [&](uint32_t ordinal) {
    const auto view = what.snapshot.node(what.snapshot.node_columns().id(ordinal));
    const schema::Node node = view ? view->decode() : schema::Node();
    for (const schema::NodeDeviceResource& model : node.node_resources().devices()) {
      const auto device = std::ranges::find(model.instances(), false, &schema::NodeDevice::healthy);
      if (device == model.instances().end() || !cause.key.contains(model.type())) continue;

      found = {std::format("there is no room on {} ({}); on node {}, {} is unhealthy: {}", counted(cause.nodes, "node"),
                           cause.key, node.name(), device->id(), device->health_description()),
               "repair that device, which " + steps::node_details(node.id()) +
                   " shows, or keep the job off that node by a constraint"};
    }
    return !found && ++searched < kMostClosedNodes;
  });
  return found;
}

Diagnosis explain(const Unplaced& what, const scheduler::GroupAsk& ask, const scheduler::PlacementCause& cause) {
  using enum scheduler::PlacementCause::Kind;
  const std::string nodes = counted(cause.nodes, "node");
  const Advice change_job =
      "change the job, or add a node that suits it; " + steps::some_node_details() + " shows what a node has";

  if (cause.key == scheduler::kNotTogether) {
    const char* others = model::has_docker_networking(what.job) ? " and the jobs on its networks" : "";
    return {
        std::format("it stays together with the job's other groups{}, whose node or whose data's node cannot take it",
                    others),
        "bring that node back or make room on it; " + steps::some_node_details() + " shows what a node has"};
  }
  if (cause.kind == kShortage && model::stays_together(what.job)) {
    return {std::format("the groups that stay together lack {} on {}", cause.key, nodes),
            "ask for less, stop another job, or add a node with room for all of them"};
  }

  if (ask.cores > 0 && cause.key == scheduler::kNoNumaNode) {
    return {std::format("no NUMA node of {} has its cores, memory and devices free together", nodes),
            "ask for less, set `affinity = \"prefer\"` in `numa`, or stop another job"};
  }
  if (ask.cores > 0 && (cause.key == "cores" || cause.key == "cpu")) {
    return {
        std::format("it needs {} to itself, and no suitable node has that much CPU free", counted(ask.cores, "core")),
        "lower `cores` in the job, stop another job, or add a node"};
  }

  switch (cause.kind) {
    case kPort: return port_collision(what, cause.port);
    case kShortage:
      if (amount_asked(what.group, cause.key) > 0) return shortage(what, cause.key);
      [[fallthrough]];
    case kNoRoom:
      if (auto unhealthy = unhealthy_device(what, cause)) return *std::move(unhealthy);
      return {std::format("there is no room on {} ({})", nodes, cause.key),
              "ask for less, stop another job, or add a node"};
    case kOldAgent:
      return {std::format("the agent is older than {} on {}", model::kPreviousRelease, nodes),
              "upgrade the nodes that have the condition agent-too-old"};
    case kDriver:
      return {std::format("the driver {} is missing or disabled on {}", join(ask.drivers, " or "), nodes),
              "correct `driver`, or enable it; " + steps::some_node_details() + " lists a node's drivers"};
    case kVolume:
      if (auto deleted = deleted_volume(what)) return *std::move(deleted);
      if (auto misspelt = misspelt_volume(what)) return *std::move(misspelt);
      return {std::format("{} ({})", cause.key, nodes),
              "compare `source` with " + steps::list_volumes(what.job.namespace_()) + ", or create the volume with " +
                  steps::create_volume(what.job.namespace_())};
    case kConstraint:
      if (cause.key.starts_with(model::kFloatingSubnetsTarget)) {
        return {
            std::format("{} cannot hold its floating address {}", nodes, model::floating_address_of(what.group)),
            "it needs a node on that address's network, with an agent that runs as root. If the nodes have moved to "
            "another network, change the address"};
      }
      if (cause.key.starts_with("${attr.vault.") && std::ranges::any_of(what.group.tasks(), &schema::Task::has_vault)) {
        return {std::format("it has a `vault` block, and no Vault is configured or reachable on {}", nodes),
                "remove the block and keep the secrets in variables (" +
                    steps::put_some_variable(what.job.namespace_()) +
                    "), or add a `vault` block to the nodes' configuration"};
      }
      return {std::format("the constraint `{}` excludes {}", cause.key, nodes), change_job};
    default: return {std::format("{} ({})", cause.key, nodes), change_job};
  }
}

}  // namespace

Diagnosis why_unplaced(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group,
                       const schema::AllocMetric& metric, const std::optional<Diagnosis>& home) {
  const Unplaced what{snapshot, job, group};
  const scheduler::GroupAsk ask(job, group);

  // The first reason gives the next step.
  std::vector<Diagnosis> reasons;
  for (const std::string& quota : metric.quota_exhausted())
    reasons.push_back({"the quota is used up: " + quota, "raise the quota, or stop a job in this namespace"});

  std::optional<Diagnosis> nearest = unusable_volume(what);
  if (!nearest) nearest = home;
  if (!nearest && metric.nodes_exhausted() == 0) nearest = closed_node(what, ask);
  if (nearest) reasons.push_back(*nearest);

  for (const scheduler::PlacementCause& cause : scheduler::placement_causes(ask, metric)) {
    const bool said = home && cause.kind == scheduler::PlacementCause::Kind::kHome;
    if (!said && reasons.size() < kMostReasons) reasons.push_back(explain(what, ask, cause));
  }
  if (reasons.empty()) {
    reasons.push_back({std::format("no ready node is in datacenter {} and pool {}",
                                   join({job.datacenters().begin(), job.datacenters().end()}, " or "), pool_of(job)),
                       "compare `datacenters` and `node_pool` with " + steps::list_nodes()});
  }

  std::vector<std::string> causes;
  causes.reserve(reasons.size());
  for (const Diagnosis& reason : reasons) causes.push_back(reason.cause);
  return {.cause = std::format("group \"{}\" cannot be placed: {}", group.name(), join(causes, "; ")),
          .next_step = reasons.front().next_step,
          .excused_until = reasons.front().excused_until};
}

}  // namespace steppe::conditions

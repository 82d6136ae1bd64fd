#include "agent/scheduler/hardware/core_ledger.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::scheduler {
namespace {

int64_t core_speed(const schema::CpuCore& core) {
  if (core.base_speed() > 0) return static_cast<int64_t>(core.base_speed());
  if (core.max_speed() > 0) return static_cast<int64_t>(core.max_speed());
  return static_cast<int64_t>(core.guess_speed());
}

}  // namespace

CoreLedger::CoreLedger(const schema::Node& node) {
  const auto& cpu = node.node_resources().cpu();
  const schema::CpuTopology& topology = node.node_resources().processors().topology();
  for (const schema::CpuCore& core : topology.cores()) {
    if (core.disable()) continue;
    cores_[core.id()] = {.mhz = core_speed(core),
                         .numa_node = core.node_id(),
                         .first_sibling = core.has_first_sibling() ? core.first_sibling() : core.id(),
                         .efficiency = core.grade() == "efficiency"};
  }

  if (cores_.empty()) {
    // A node from before topologies: total MHz over the cores that it lists.
    const auto count = static_cast<int64_t>(cpu.total_cpu_cores());
    for (const uint64_t id : cpu.reservable_cpu_cores())
      cores_[id] = {.mhz = count > 0 ? cpu.cpu_shares() / count : 0, .first_sibling = id};
  } else if (cpu.reservable_cpu_cores_size() > 0) {
    const std::set<uint64_t> reservable(cpu.reservable_cpu_cores().begin(), cpu.reservable_cpu_cores().end());
    std::erase_if(cores_, [&](const auto& core) { return !reservable.contains(core.first); });
  }
  for (const uint64_t id : node.reserved_resources().cpu().reserved_cpu_cores()) cores_.erase(id);

  if (topology.node_ids_size() < 2 || topology.node_memory_mb_size() != topology.node_ids_size()) return;
  for (int i = 0; i < topology.node_ids_size(); ++i)
    free_memory_mb_[topology.node_ids(i)] = static_cast<int64_t>(topology.node_memory_mb(i));
}

void CoreLedger::hold(const schema::AllocatedResources& resources) {
  for (const auto& [name, task] : resources.tasks()) hold(task);
}

// The kernel takes memory from the NUMA node on which a thread runs, so a task's memory is counted where its cores are.
void CoreLedger::hold(const schema::AllocatedTaskResources& task) {
  for (const uint64_t id : task.cpu().reserved_cores()) {
    const auto core = cores_.find(id);
    if (core == cores_.end()) continue;

    core->second.held = true;
    if (const auto memory = free_memory_mb_.find(core->second.numa_node); memory != free_memory_mb_.end())
      memory->second -= task.memory().memory_mb() / task.cpu().reserved_cores_size();
  }
}

int64_t CoreLedger::free_cores() const {
  return std::ranges::count_if(cores_, [](const auto& core) { return !core.second.held; });
}

std::map<uint64_t, int64_t> CoreLedger::free_by_numa_node() const {
  std::map<uint64_t, int64_t> free;
  for (const auto& [id, core] : cores_) {
    if (!core.held) ++free[core.numa_node];
  }
  return free;
}

std::vector<uint64_t> CoreLedger::numa_nodes_with_room(int64_t count, int64_t memory_mb) const {
  const std::map<uint64_t, int64_t> free = free_by_numa_node();
  std::vector<uint64_t> nodes;
  for (const auto& [node, cores] : free) {
    const auto memory = free_memory_mb_.find(node);
    if (cores >= count && (memory == free_memory_mb_.end() || memory->second >= memory_mb)) nodes.push_back(node);
  }
  std::ranges::stable_sort(nodes, {}, [&](uint64_t node) { return free.at(node); });
  return nodes;
}

std::vector<uint64_t> CoreLedger::pick(int64_t count, std::optional<uint64_t> numa_node) const {
  const std::map<uint64_t, int64_t> free = free_by_numa_node();
  std::set<uint64_t> shared;  // physical cores of which another task holds a thread
  std::vector<uint64_t> ids;
  for (const auto& [id, core] : cores_) {
    if (core.held) shared.insert(core.first_sibling);
    else if (core.numa_node == numa_node.value_or(core.numa_node)) ids.push_back(id);
  }

  // The emptiest NUMA node comes first, and in it whole physical cores, the fast ones before the others.
  std::ranges::stable_sort(ids, {}, [&](uint64_t id) {
    const Core& core = cores_.at(id);
    return std::tuple(-free.at(core.numa_node), core.numa_node, shared.contains(core.first_sibling), core.efficiency,
                      core.first_sibling);
  });
  ids.resize(std::min(ids.size(), static_cast<size_t>(count)));
  std::ranges::sort(ids);
  return ids;
}

int64_t CoreLedger::mhz(const std::vector<uint64_t>& cores) const {
  int64_t total = 0;
  for (const uint64_t id : cores) {
    if (const auto core = cores_.find(id); core != cores_.end()) total += core->second.mhz;
  }
  return total;
}

double CoreLedger::mean_mhz() const {
  if (cores_.empty()) return 0;
  double total = 0;
  for (const auto& [id, core] : cores_) total += static_cast<double>(core.mhz);
  return total / static_cast<double>(cores_.size());
}

}  // namespace steppe::scheduler

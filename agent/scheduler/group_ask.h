#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "agent/schema/job.pb.h"

namespace steppe::scheduler {

enum class GpuUse : uint8_t;
GpuUse gpu_use_of(const schema::Job& job);

// What a task takes of its node's memory: what lies in its secrets does, too.
int64_t memory_taken_mb(const schema::Resources& resources);

// Everything that one task group asks of a node, gathered once per evaluation. Points into the job, which must outlive it.
struct GroupAsk {
  GroupAsk(const schema::Job& job, const schema::TaskGroup& group);

  const schema::Job* job;
  const schema::TaskGroup* group;

  // Phases do not add up: what runs one after the other counts with its maximum, sidecars all along. MHz of tasks that ask for
  // whole cores depend on the node: `cores` counts those, and the node's speed turns them into MHz.
  int64_t cpu_mhz = 0;
  int64_t cores = 0;
  int64_t memory_mb = 0;
  int64_t disk_mb = 0;

  std::vector<const schema::Constraint*> constraints;  // of job, group and tasks; without distinct_*
  size_t job_constraints = 0;                          // how many of them are the job's: they come first
  std::vector<const schema::Affinity*> affinities;     // of job, group and tasks
  std::vector<const schema::Spread*> spreads;          // of group and job
  std::vector<std::string> drivers;                    // sorted, distinct
  std::vector<const schema::Task*> device_tasks;       // tasks that ask for devices
  GpuUse gpu_use = {};
  const schema::NetworkResource* network = nullptr;    // the group's first: only that one counts
  std::shared_ptr<const schema::NetworkResource> network_on_node;  // `network`, if a floating address takes static ports
  std::vector<const schema::Task*> port_tasks;         // tasks that ask for ports of their own, as jobs did before groups had them

  struct DistinctHosts {
    bool job = false, group = false;
  } distinct_hosts;
  struct DistinctProperty {
    std::string attribute;
    uint64_t limit = 1;
    bool job_wide = false;
  };
  std::vector<DistinctProperty> distinct_properties;

  bool has_ports() const;  // the group's
  bool has_device_affinities() const;
  // Something that the columns cannot answer: the node's own allocs must be looked at.
  bool needs_ledger() const { return has_ports() || cores > 0 || !device_tasks.empty() || !port_tasks.empty(); }
};

}  // namespace steppe::scheduler

#include "agent/client/task/driver_config.h"

#include <fcntl.h>

#include <algorithm>
#include <set>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::client {
namespace {

Bytes mebibytes(int64_t count) { return Bytes::mib(static_cast<uint64_t>(std::max<int64_t>(0, count))); }

// The kernel prefers near memory by itself. Only a task that requires it is denied far memory.
std::string memory_nodes_of(const TaskInput& input, const schema::AllocatedCpuResources& given) {
  const schema::CpuTopology& topology = input.node->node_resources().processors().topology();
  if (input.task->resources().numa().affinity() != "require" || topology.node_ids_size() < 2) return "";

  std::set<uint64_t> nodes;
  for (const schema::CpuCore& core : topology.cores()) {
    if (std::ranges::contains(given.reserved_cores(), core.id())) nodes.insert(core.node_id());
  }
  return cpuset_text({nodes.begin(), nodes.end()});
}

drivers::Resources resources_of(const TaskInput& input) {
  drivers::Resources out;
  const auto& tasks = input.alloc->allocated_resources().tasks();
  const auto found = tasks.find(input.name());
  if (found == tasks.end()) return out;

  const schema::AllocatedTaskResources& given = found->second;
  const auto& cores = given.cpu().reserved_cores();
  out.cpu_mhz = given.cpu().cpu_shares();
  out.cores = cpuset_text({cores.begin(), cores.end()});
  out.memory_nodes = memory_nodes_of(input, given.cpu());
  out.memory = mebibytes(given.memory().memory_mb());
  out.memory_max = mebibytes(given.memory().memory_max_mb());
  out.memory_unlimited = given.memory().memory_max_mb() < 0;
  return out;
}

drivers::LogConfig logs_of(const schema::LogConfig& logs) {
  drivers::LogConfig out{.disabled = logs.disabled()};
  if (logs.max_files() > 0) out.max_files = logs.max_files();
  if (logs.max_file_size_mb() > 0) out.max_file_size = mebibytes(logs.max_file_size_mb());
  return out;
}

Result<> open_directories(const AllocDir& directory, drivers::TaskConfig& config) {
  const kernel::Beneath root = directory.root();
  STEPPE_TRY(config.task_dir, root.open_directory(config.task));
  STEPPE_TRY(config.alloc_dir, root.open_directory("alloc"));
  STEPPE_TRY(config.log_dir, root.open("alloc/logs", O_RDONLY | O_DIRECTORY));
  STEPPE_TRY(config.local_dir, root.open_directory(config.task + "/local"));
  STEPPE_TRY(config.secrets_dir, root.open_directory(config.task + "/secrets"));
  STEPPE_TRY(config.tmp_dir, root.open_directory(config.task + "/tmp"));

  config.task_dir_path = directory.task_path(config.task);
  config.alloc_dir_path = directory.shared_path();
  return {};
}

}  // namespace

Result<drivers::TaskConfig> driver_config(const TaskInput& input, std::string id, HookOutput prepared) {
  const TaskEnv env = input.env();
  drivers::TaskConfig config{.id = std::move(id),
                             .alloc_id = input.alloc->id(),
                             .job_id = input.alloc->job_id(),
                             .group = input.alloc->task_group(),
                             .task = input.name(),
                             .env = env.list(),
                             .host_env = env.host_list(),
                             .user = env.replace(input.task->user()),
                             .config = env.config(*input.task),
                             .resources = resources_of(input),
                             .logs = logs_of(input.task->log_config()),
                             .mounts = std::move(prepared.mounts),
                             .devices = std::move(prepared.devices),
                             .network_namespace = std::move(prepared.network_namespace),
                             .container = std::move(prepared.container),
                             .lease_end = prepared.lease_end};

  for (const auto& [key, value] : prepared.process_env) {
    const std::string prefix = key + "=";
    std::erase_if(config.env, [&](const std::string& entry) { return entry.starts_with(prefix); });
    config.env.push_back(prefix + value);
  }

  STEPPE_TRY_VOID(open_directories(*input.directory, config));
  return config;
}

}  // namespace steppe::client

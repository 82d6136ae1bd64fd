#include "agent/client/docker_socket/node_containers.h"

#include <format>

#include "agent/client/task/task_runner.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client::docker {
namespace {

constexpr Duration kRecoveryLimit = std::chrono::seconds(10), kRecoveryLook = std::chrono::milliseconds(20);

}  // namespace

void NodeContainers::expire() {
  const std::vector<std::string> dropped = list_.expire(loop_.wall());
  if (!dropped.empty()) changed_.pulse();
}

const ContainerList& NodeContainers::list() {
  expire();
  return list_;
}

void NodeContainers::put(Container container) {
  list_.put(std::move(container));
  expire();
  changed_.pulse();
}

io::Task<void> NodeContainers::await_recovery(std::stop_token stop) {
  const MonoTime limit = loop_.now() + kRecoveryLimit;
  do {
    const Result<> slept = co_await io::sleep_for(loop_, kRecoveryLook, stop);
    if (!slept.ok()) co_return;
  } while (loop_.now() < limit && (expected_ > 0 || settings_.recovering()));
}

io::Task<Sample> NodeContainers::sample(ContainerRef container) {
  TaskRunner* task = settings_.find_task(container->alloc_id, container->task);
  if (task == nullptr) co_return Sample();

  Result<drivers::TaskStats> stats = co_await task->stats();
  if (!stats.ok()) co_return Sample();

  Sample out{.taken = loop_.now(), .stats = *std::move(stats)};
  if (container->network == "host" || out.stats.pids.empty()) co_return out;

  const std::string path = std::format("/proc/{}/net/dev", out.stats.pids.front());
  out.interfaces = co_await io::run_blocking(loop_, [&] { return kernel::read_host_file(path).value_or(""); });
  co_return out;
}

}  // namespace steppe::client::docker

#include "agent/client/container_tools/stand_in.h"

#include <format>

#include "agent/client/containers/image_volumes.h"
#include "agent/client/context/leftovers.h"
#include "agent/client/docker_socket/socket_hook.h"
#include "agent/client/task/driver_config.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "drivers/api/failed_layers.h"
#include "init/sys/kernel/network_namespace.h"

namespace steppe::client {
namespace {

Result<drivers::ContainerConfig> waiting_config(const drivers::Driver& driver, const TaskInput& task) {
  STEPPE_TRY(const auto parsed, driver.parse_container(task.env().config(*task.task)));

  drivers::ContainerConfig config = *parsed;
  config.init = true;
  config.tty = false;
  config.entrypoint = {"/sbin/docker-init", "--pause"};
  config.command.clear();
  config.args.clear();
  config.sysctls.clear();
  std::erase_if(config.mounts, docker::binds_daemon_socket);
  return config;
}

Result<> add_image(registry::ImageStore& store, const TaskInput& task, const std::string& holder,
                   drivers::Container& container) {
  const Error gone(Code::kNotFound, std::format("the image of task \"{}\" is not on the node: it was never pulled, or "
                                                "has been removed",
                                                task.name()));
  const Result<registry::Stored> stored = store.image_of(task.alloc->id(), task.name());
  if (!stored.ok()) return gone;

  STEPPE_TRY(const std::vector<registry::Layer> missing, store.use(*stored, holder, task.name()));
  if (!missing.empty()) return gone;

  for (const registry::Layer& layer : stored->image.layers) container.layers.push_back(store.layer_path(layer.diff_id));
  container.process = stored->image.process;
  return {};
}

}  // namespace

Result<StandIn> prepare_stand_in(ContainerHost& host, const drivers::Driver& driver, const TaskInput& task,
                                 const std::string& holder) {
  STEPPE_TRY(drivers::ContainerConfig config, waiting_config(driver, task));
  const auto& cpu = task.node->node_resources().cpu();
  drivers::Container container{
      .space = task.alloc->namespace_(),
      .hostname = "debug",
      .hosts = "127.0.0.1 localhost debug\n",
      .mhz_per_core = cpu.cpu_shares() / std::max<int64_t>(1, static_cast<int64_t>(cpu.total_cpu_cores()))};
  STEPPE_TRY_VOID(add_image(host.image_store(), task, holder, container));

  for (const ImageVolume& volume : image_volumes_of(*task.alloc, *task.task, config, container.process.volumes)) {
    if (can_keep_volumes(host.options())) config.mounts.push_back(mount_of(volume));
  }
  container.config = std::make_shared<const drivers::ContainerConfig>(std::move(config));

  StandIn out;
  auto written = drivers::open_failed_layer(host.data_root(), attempt_name(task.alloc->id(), task.name(), 0));
  if (written.ok()) {
    container.layers.push_back(written->path);
    out.layer_lock = std::move(written->lock);
  }

  HookOutput prepared{.container = std::move(container)};
  STEPPE_TRY(prepared.network_namespace, kernel::make_network_namespace([] { return Result<>(); }));
  STEPPE_TRY(out.config, driver_config(task, attempt_name(holder, task.name(), 1), std::move(prepared)));
  out.config.logs.disabled = true;
  return out;
}

}  // namespace steppe::client

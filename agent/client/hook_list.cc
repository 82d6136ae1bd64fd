#include "agent/client/hook_list.h"

#include "agent/client/alloc_hooks/group_network_hook.h"
#include "agent/client/alloc_hooks/image_use_hook.h"
#include "agent/client/alloc_hooks/services_hook.h"
#include "agent/client/containers/container_host.h"
#include "agent/client/docker_socket/listing_hook.h"
#include "agent/client/docker_socket/socket_hook.h"
#include "agent/client/floating/floating_hook.h"
#include "agent/client/groups/address_hook.h"
#include "agent/client/groups/docker_life_hook.h"
#include "agent/client/groups/image_check_hook.h"
#include "agent/client/groups/image_volume_hook.h"
#include "agent/client/groups/order_hook.h"
#include "agent/client/groups/seed_hook.h"
#include "agent/client/groups/time_zone_hook.h"
#include "agent/client/homes/gate_hooks.h"
#include "agent/client/hooks/log_keeper.h"
#include "agent/client/hooks/update_lock.h"
#include "agent/client/ingress/node_ingress.h"
#include "agent/client/services/service_host.h"
#include "agent/client/task_hooks/artifact_hook.h"
#include "agent/client/task_hooks/consul_hook.h"
#include "agent/client/task_hooks/container_config_hook.h"
#include "agent/client/task_hooks/csi_plugin_hook.h"
#include "agent/client/task_hooks/device_hook.h"
#include "agent/client/task_hooks/dispatch_hook.h"
#include "agent/client/task_hooks/identity_hook.h"
#include "agent/client/task_hooks/image_hook.h"
#include "agent/client/task_hooks/lease_hook.h"
#include "agent/client/task_hooks/network_hook.h"
#include "agent/client/task_hooks/port_hook.h"
#include "agent/client/task_hooks/reference_check.h"
#include "agent/client/task_hooks/secret_checks.h"
#include "agent/client/task_hooks/secrets_hook.h"
#include "agent/client/task_hooks/sidecar_hook.h"
#include "agent/client/task_hooks/template_hook.h"
#include "agent/client/task_hooks/validation_hook.h"
#include "agent/client/task_hooks/vault_hook.h"
#include "agent/client/task_hooks/volume_hook.h"
#include "agent/client/task_hooks/withheld_env_hook.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

// A hook is null where it has nothing to do.
template <class Hooks>
void add_hook(Hooks& hooks, const char* name, typename Hooks::value_type hook) {
  if (hook == nullptr) return;
  hook->set_hook_name(name);
  hooks.push_back(std::move(hook));
}

AllocHooks alloc_hooks(const NodeFeatures& node, const std::shared_ptr<ImageChecks>& checks,
                       const AllocHookContext& context, const AllocInput& input) {
  AllocHooks hooks;
  add_hook(hooks, "image_use", make_image_use_hook(input, node.containers));
  add_hook(hooks, "group_ports", make_group_ports_hook(context, input, node.gate));
  add_hook(hooks, "docker_life", make_docker_life_hook(context, input, node.gate));
  add_hook(hooks, "address", make_address_hook(context, input, node.gate, node.networks));
  add_hook(hooks, "group_network", make_group_network_hook(input, node.networks));

  std::unique_ptr<AllocHook> services = make_services_hook(context, input, node.services, node.networks, checks);
  add_hook(hooks, "floating_address", make_floating_hook(context, input, node.floating_addresses, services.get()));
  add_hook(hooks, "services", std::move(services));
  return hooks;
}

// A hook sees the variables of those before it. So secrets come first, templates after all that they may show, and a
// container's configuration after the templates.
TaskHooks task_hooks(const NodeFeatures& node, const std::shared_ptr<ImageChecks>& checks,
                     const std::shared_ptr<volumes::Turns>& seeding, const std::shared_ptr<NodeValues>& values,
                     const TaskHookContext& context, const TaskInput& input) {
  const auto named = node.context.drivers.find(input.task->driver());
  const drivers::Driver* driver = named == node.context.drivers.end() ? nullptr : named->second;
  CatalogReader* catalog = node.services == nullptr ? nullptr : &node.services->catalog();
  providers::Vault* vault = node.services == nullptr ? nullptr : node.services->vault();
  const auto sources =
      std::make_shared<TaskSources>(context, TaskSources::Providers{node.workloads, catalog, vault, values});
  const ArtifactLimit limit = node.context.hold_to_disk ? ArtifactLimit::kEphemeralDisk : ArtifactLimit::kNode;

  TaskHooks hooks;
  add_hook(hooks, "vault", make_vault_hook(context, input, sources));
  add_hook(hooks, "secrets", make_secrets_hook(context, input, sources));
  add_hook(hooks, "validation", make_validation_hook(driver, node.users));
  add_hook(hooks, "device", make_device_hook(context, input, node.devices, take_update_lock));
  add_hook(hooks, "dispatch", make_dispatch_hook(context, input));
  add_hook(hooks, "identity", make_identity_hook(context, input, sources, node.workloads));
  add_hook(hooks, "consul", make_consul_hook(context, input, sources, catalog));
  add_hook(hooks, "artifact", make_artifact_hook(context, input, node.artifacts, limit));
  add_hook(hooks, "template", make_template_hook(context, input, sources, node.templates));
  add_hook(hooks, "secret_check", make_secret_check_hook(input));
  add_hook(hooks, "withheld_env", make_withheld_env_hook(context, input, node.withheld_env));
  add_hook(hooks, "csi_plugin", make_csi_plugin_hook(context, input, node.plugins));
  add_hook(hooks, "reference_check", make_reference_check_hook());
  add_hook(hooks, "container_config", make_container_config_hook(input, driver));
  if (node.logs != nullptr) add_hook(hooks, "logs", node.logs->make_hook(context, input));
  add_hook(hooks, "docker_listing", docker::make_listing_hook(context, input, node.docker_sockets, node.containers));
  add_hook(hooks, "docker_socket", docker::make_socket_hook(context, input, node.docker_sockets));
  add_hook(hooks, "time_zone", make_time_zone_hook(context, input));
  add_hook(hooks, "image", make_image_hook(context, input, node.containers));
  add_hook(hooks, "image_volumes", make_image_volume_hook(context, input, node.containers));
  add_hook(hooks, "image_check", make_image_check_hook(context, input, checks));
  add_hook(hooks, "order", make_order_hook(context, input, node.gate));
  add_hook(hooks, "volume", make_volume_hook(context, input, node.volumes));
  add_hook(hooks, "sidecar", make_sidecar_hook(context, input, node.services));
  if (node.services != nullptr) add_hook(hooks, "relays", node.services->ingress().make_hook(context, input));
  add_hook(hooks, "gate", make_gate_hook(context, input, node.gate, driver));
  add_hook(hooks, "seeds", make_seed_hook(context, input, node.containers, node.artifacts, seeding));
  add_hook(hooks, "network", make_network_hook(context, node.networks));
  add_hook(hooks, "ports", make_port_hook(context, input, node.networks));
  add_hook(hooks, "device_grant", make_device_grant_hook(input, node.devices));
  add_hook(hooks, "lease", make_lease_hook(context, input, node.volumes));
  return hooks;
}

}  // namespace

HookFactories node_hooks(const NodeFeatures& node) {
  const auto checks = std::make_shared<ImageChecks>();
  const auto seeding = std::make_shared<volumes::Turns>(node.context.loop);
  const auto values = std::make_shared<NodeValues>();
  return {std::bind_front(alloc_hooks, node, checks), std::bind_front(task_hooks, node, checks, seeding, values)};
}

}  // namespace steppe::client

#include "agent/client/hook_list.h"

#include "agent/client/alloc_hooks/group_network_hook.h"
#include "agent/client/alloc_hooks/image_use_hook.h"
#include "agent/client/alloc_hooks/services_hook.h"
#include "agent/client/containers/container_host.h"
#include "agent/client/docker_socket/listing_hook.h"
#include "agent/client/docker_socket/socket_hook.h"
#include "agent/client/hooks/log_keeper.h"
#include "agent/client/services/service_host.h"
#include "agent/client/task_hooks/artifact_hook.h"
#include "agent/client/task_hooks/consul_hook.h"
#include "agent/client/task_hooks/container_config_hook.h"
#include "agent/client/task_hooks/csi_plugin_hook.h"
#include "agent/client/task_hooks/device_hook.h"
#include "agent/client/task_hooks/dispatch_hook.h"
#include "agent/client/task_hooks/identity_hook.h"
#include "agent/client/task_hooks/image_hook.h"
#include "agent/client/task_hooks/network_hook.h"
#include "agent/client/task_hooks/secrets_hook.h"
#include "agent/client/task_hooks/sidecar_hook.h"
#include "agent/client/task_hooks/template_hook.h"
#include "agent/client/task_hooks/validation_hook.h"
#include "agent/client/task_hooks/vault_hook.h"
#include "agent/client/task_hooks/volume_hook.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

AllocHooks alloc_hooks(const NodeFeatures& node, const AllocHookContext& context, const AllocInput& input) {
  AllocHooks hooks;
  hooks.push_back(make_image_use_hook(input, node.containers));
  hooks.push_back(make_group_network_hook(input, node.networks));
  hooks.push_back(make_services_hook(context, input, node.services, node.networks));

  std::erase(hooks, nullptr);
  return hooks;
}

// A hook sees the variables of those before it. So secrets come first, templates after all that they may show, and a
// container's configuration after the templates.
TaskHooks task_hooks(const NodeFeatures& node, const TaskHookContext& context, const TaskInput& input) {
  const auto named = node.context.drivers.find(input.task->driver());
  const drivers::Driver* driver = named == node.context.drivers.end() ? nullptr : named->second;
  CatalogReader* catalog = node.services == nullptr ? nullptr : &node.services->catalog();
  providers::Vault* vault = node.services == nullptr ? nullptr : node.services->vault();
  const auto sources = std::make_shared<TaskSources>(context, TaskSources::Providers{node.workloads, catalog, vault});
  const ArtifactLimit limit = node.context.hold_to_disk ? ArtifactLimit::kEphemeralDisk : ArtifactLimit::kNode;

  TaskHooks hooks;
  hooks.push_back(make_vault_hook(context, input, sources));
  hooks.push_back(make_secrets_hook(context, input, sources));
  hooks.push_back(make_validation_hook(driver, node.users));
  hooks.push_back(make_device_hook(context, input, node.devices));
  hooks.push_back(make_dispatch_hook(context, input));
  hooks.push_back(make_identity_hook(context, input, sources, node.workloads));
  hooks.push_back(make_consul_hook(context, input, sources, catalog));
  hooks.push_back(make_artifact_hook(context, input, node.artifacts, limit));
  hooks.push_back(make_template_hook(context, input, sources, node.templates));
  hooks.push_back(make_csi_plugin_hook(context, input, node.plugins));
  hooks.push_back(make_container_config_hook(input, driver));
  if (node.logs != nullptr) hooks.push_back(node.logs->make_hook(context, input));
  hooks.push_back(docker::make_listing_hook(context, input, node.docker_sockets, node.containers));
  hooks.push_back(docker::make_socket_hook(context, input, node.docker_sockets));
  hooks.push_back(make_volume_hook(context, input, node.volumes));
  hooks.push_back(make_sidecar_hook(context, input, node.services));
  hooks.push_back(make_image_hook(context, input, node.containers));
  hooks.push_back(make_network_hook(context, node.networks));
  hooks.push_back(make_device_grant_hook(input, node.devices));

  std::erase(hooks, nullptr);
  return hooks;
}

}  // namespace

HookFactories node_hooks(const NodeFeatures& node) {
  return {std::bind_front(alloc_hooks, node), std::bind_front(task_hooks, node)};
}

}  // namespace steppe::client

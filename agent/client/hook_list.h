#pragma once

#include "agent/client/context/client_context.h"
#include "agent/client/context/template_rules.h"
#include "agent/client/hooks/hook_factories.h"

namespace steppe::drivers {
class DeviceHost;
}

namespace steppe::client {

namespace docker {
class NodeContainers;
}

class ArtifactFetcher;
class ContainerHost;
class FloatingAddresses;
class LogKeeper;
class NodeNetworks;
class ServiceHost;
class StartGate;
class TaskPlugins;
class TaskVolumes;
class WorkloadLink;

// What a node can give its allocations. Each pointer is null on a node that lacks the feature. All outlive the hooks.
struct NodeFeatures {
  const ClientContext& context;
  const UserRules& users;
  const TemplateRules& templates;
  ArtifactFetcher& artifacts;
  TaskVolumes& volumes;
  StartGate& gate;
  TaskPlugins* plugins = nullptr;
  WorkloadLink* workloads = nullptr;
  ContainerHost* containers = nullptr;
  NodeNetworks* networks = nullptr;
  ServiceHost* services = nullptr;
  drivers::DeviceHost* devices = nullptr;
  docker::NodeContainers* docker_sockets = nullptr;
  LogKeeper* logs = nullptr;
  FloatingAddresses* floating_addresses = nullptr;
  std::vector<std::string> withheld_env = {};
};

// The hooks of each allocation and each task, in their order.
HookFactories node_hooks(const NodeFeatures& node);

}  // namespace steppe::client

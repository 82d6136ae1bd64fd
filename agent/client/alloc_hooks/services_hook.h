#pragma once

#include "agent/client/containers/image_checks.h"
#include "agent/client/containers/node_networks.h"
#include "agent/client/hooks/alloc_hook.h"
#include "agent/client/services/service_registry.h"

namespace steppe::client {

// Offers an allocation's services and runs their checks. Null without a `registry` or `networks`.
//
//   a group's service   is offered from the allocation's start until it is told to stop, before shutdown_delay
//   a task's service    is offered while the task runs and has not been told to stop
//   a check             runs while its service is offered; its first run is at once
//
// After an agent's restart nothing is reported until each check has run, so that a healthy service is not withdrawn.
std::unique_ptr<AllocHook> make_services_hook(const AllocHookContext& context, const AllocInput& input,
                                              ServiceRegistry* registry, const NodeNetworks* networks,
                                              std::shared_ptr<const ImageChecks> image_checks = nullptr);

}  // namespace steppe::client

#pragma once

#include <linux/filter.h>

#include <span>

#include "drivers/executor/host.h"
#include "drivers/isolate/task_root.h"
#include "drivers/oci/device_policy.h"
#include "drivers/oci/volumes.h"

namespace steppe::oci {

// What the driver keeps for all containers.
struct Runtime {
  const executor::Host& host;
  const isolate::TemplateRoot& base;
  const DevicePolicy& devices;
  kernel::CapabilitySet bounding = 0;
  std::span<const sock_filter> filter;  // empty: none
};

// Prepares the container's mounts and fills in the plan, its preparation and the profile for `alloc exec`.
Result<> compose_container(const Start& start, const Runtime& runtime, executor::Launch& launch);

// The executor's part for a container with namespaces of its own and this bounding set.
executor::Preparation usual_preparation(const isolate::TemplateRoot& base, kernel::CapabilitySet bounding);

// The command line: a new entrypoint drops the image's Cmd, and `args` follow `command` or replace Cmd. Pure.
std::vector<std::string> container_arguments(const drivers::ContainerConfig& config,
                                             const drivers::ImageProcess& image);

// Whether podman's systemd mode applies. Pure.
bool runs_systemd(const drivers::ContainerConfig& config, const drivers::ImageProcess& image);

}  // namespace steppe::oci

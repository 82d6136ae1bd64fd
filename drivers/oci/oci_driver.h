#pragma once

#include <memory>
#include <string>

#include "drivers/api/container_options.h"
#include "drivers/api/driver.h"
#include "drivers/executor/host.h"

namespace steppe::oci {

// The driver `name`, "docker" or "podman". It keeps, beneath options.data_root:
//
//   roots/ATTEMPT/            a container's writable layer, /etc/hosts and anonymous volumes; removed with it
//   volumes/NAMESPACE/NAME/   named volumes; never removed
//
// Nothing is mounted on the host, so a container leaves no mount behind however it ends.
std::unique_ptr<drivers::Driver> make_driver(std::string name, std::shared_ptr<const executor::Host> host,
                                             drivers::ContainerOptions options);

}  // namespace steppe::oci

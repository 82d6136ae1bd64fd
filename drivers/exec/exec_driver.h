#pragma once

#include <map>
#include <memory>
#include <string>

#include "drivers/api/driver.h"
#include "drivers/api/plugin_options.h"
#include "drivers/executor/host.h"
#include "drivers/isolate/identity.h"

namespace steppe::exec {

struct Options : drivers::ExecOptions {
  std::map<std::string, std::string> chroot_env;  // empty: Nomad's default list, or nothing where task_root is set
  isolate::Mutations mutations;                   // tests only
  std::string name = "exec";                      // of the driver, in tasks' handles (drivers/launcher)
};

// Runs commands in a root, namespaces, cgroup, capabilities and system call filter of their own (see isolate/). Needs
// root; elsewhere its fingerprint says why it is not there.
std::unique_ptr<drivers::Driver> make_driver(std::shared_ptr<const executor::Host> host, Options options);

}  // namespace steppe::exec

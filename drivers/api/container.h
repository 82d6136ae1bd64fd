#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "init/sys/kernel/fd.h"

namespace steppe::drivers {

struct ContainerConfig;

// A command that says whether a task is healthy, as an image's HEALTHCHECK gives it. Zero stands for the default.
struct HealthCommand {
  std::vector<std::string> argv = {};  // empty: there is none
  int64_t interval_ns = 0, timeout_ns = 0, retries = 0;
  friend bool operator==(const HealthCommand&, const HealthCommand&) = default;
};

// What an image says about the process to run (OCI image specification, config.md).
struct ImageProcess {
  std::vector<std::string> entrypoint, command, env, volumes;
  std::string user, work_dir, stop_signal;
  std::string foreign_architecture = {};  // the image's label, if this node's processor does not run that
  HealthCommand health = {};
  std::vector<uint16_t> exposed_ports = {};  // TCP, ascending
  friend bool operator==(const ImageProcess&, const ImageProcess&) = default;
};

// What the client prepares for a task that runs from an image.
struct Container {
  std::vector<std::string> layers;  // unpacked, as directories of the host, the lowest first
  ImageProcess process;
  std::string space;                // the job's namespace, which owns its named volumes
  std::string hostname, hosts, resolv_conf;
  int64_t mhz_per_core = 0;
  std::shared_ptr<const ContainerConfig> config = {};  // of Driver::parse_container(); null: the driver parses it

  struct Port {
    std::string address;  // empty: every address
    uint16_t number = 0;
  };
  std::vector<Port> host_ports = {};  // mapped to it: the driver keeps other programs from them while it runs

  std::shared_ptr<const kernel::Fd> held_socket = {};  // stays open while the task runs: see Task::held_socket()
};

}  // namespace steppe::drivers

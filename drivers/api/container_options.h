#pragma once

#include <string>
#include <vector>

#include "drivers/api/container_config.h"
#include "drivers/api/socket_grant.h"
#include "init/sys/kernel/capabilities.h"

namespace steppe::drivers {

// How one registry is reached.
struct RegistryOptions {
  std::string host;                  // as image names have it: "docker.io", "registry.example.org:5000"
  std::vector<std::string> mirrors;  // URLs, asked first and in order
  bool mirrors_only = false;         // the registry itself is never asked
  std::string ca_file;
  bool plain_http = false, skip_verify = false;
};

// `config` of the agent's plugin "docker" block; plugin "nomad-driver-podman" and "podman" take the same keys.
struct ContainerOptions {
  bool allow_privileged = false, allow_host_paths = false;
  kernel::CapabilitySet allowed_capabilities = 0;  // 0: the default set
  int64_t pids_limit = 0, oom_score_adj = 0;
  std::string host_path_root;  // not empty: the host paths of jobs are mapped beneath this directory
  std::string data_root;       // images, writable layers and named volumes; empty: DATA_DIR/containers

  std::vector<RegistryOptions> registries;
  std::string auth_config, auth_helper;
  std::string docker_socket = "/var/run/docker.sock";  // empty: no image is imported from a Docker daemon
  Duration pull_timeout = std::chrono::hours(24), pull_idle_limit = std::chrono::minutes(2);
  bool collect_images = true;
  Duration image_delay = std::chrono::minutes(3);  // an image stays at least this long after its last use

  std::string bridge_name = "steppe0";
  std::string bridge_subnet, bridge_subnet_ipv6;  // empty: the first free 172.x.0.0/16; no IPv6

  std::vector<SocketGrant> socket_grants;

  std::vector<std::string> not_acted_on;  // keys that have no effect here
  std::vector<std::string> unknown;  // those of them that Nomad's docker and podman drivers do not have either

  static Result<ContainerOptions> parse(const ConfigMap& config);
  // kDenied names the key of the task that this node does not allow, and the setting that would.
  Result<> permits(const ContainerConfig& task) const;
};

inline bool is_container_plugin(std::string_view name) {
  return is_container_driver(name) || name == "nomad-driver-podman";
}

}  // namespace steppe::drivers

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/api/config_value.h"
#include "init/base/bytes.h"
#include "init/base/secret.h"

namespace steppe::drivers {

inline bool is_container_driver(std::string_view driver) { return driver == "docker" || driver == "podman"; }

// One entry of `volumes`, `mount`, `mounts` or podman's `tmpfs`.
struct ContainerMount {
  enum class Type : uint8_t { kBind, kVolume, kTmpfs };
  enum class Propagation : uint8_t { kPrivate, kSlave, kShared };
  Type type = Type::kBind;
  std::string source;  // a path, or the name of a volume; a volume without a name lives as long as the container
  std::string target;
  bool read_only = false;
  bool create = false;  // a missing source of a bind becomes a directory
  Propagation propagation = Propagation::kPrivate;
  bool no_copy = false;                        // an empty volume does not get the image's files
  std::map<std::string, std::string> options;  // of the volume driver `local`: type, device, o
  Bytes size;                                  // of a tmpfs; 0: half of the memory
  std::optional<uint32_t> mode;                // of a tmpfs; absent: 01777, or with copy_up the image's
  bool copy_up = false;                        // a tmpfs begins with the image's files
  bool executable = false;                     // of a tmpfs
  bool chown = false;                          // podman's U: all of it becomes the container's user's
  std::string subpath;  // of a named volume: only this file or directory is mounted
  std::map<std::string, std::string>
      seeds;  // the sources of files that the client brings, by their paths in the volume
};

// The `config` block of a docker or podman task. docs/containers.md describes each key.
struct ContainerConfig {
  struct Device {
    std::string host_path, container_path;
    bool read = true, write = true;
  };
  struct Limit {
    int resource = 0;
    uint64_t soft = 0, hard = 0;
  };
  enum class Network : uint8_t { kDefault, kBridge, kHost, kNone, kTask };
  enum class Systemd : uint8_t { kNever, kByCommand, kAlways };

  std::string image, load;
  std::string archive;  // the PATH of image = "oci-archive:PATH[:NAME]"; `image` is then NAME
  std::string username, server_address;
  Secret password;
  bool auth_soft_fail = false, force_pull = false, skip_tls_verify = false;
  Duration pull_timeout{};  // 0: the node's

  std::string command, work_dir;
  std::vector<std::string> args, entrypoint, group_add;
  std::string user;  // from podman's userns = "keep-id:uid=N,gid=N"
  bool init = false, interactive = false, tty = false;
  Systemd systemd = Systemd::kNever;

  Network network = Network::kDefault;
  std::string network_of;  // kTask: the name of a task of the same group, perhaps followed by "-ALLOC_ID"
  std::vector<std::string> ports, extra_hosts, dns_servers, dns_searches, dns_options;
  std::map<std::string, uint16_t> port_map;
  std::string hostname;
  bool advertise_ipv6 = false;

  std::vector<ContainerMount> mounts;
  std::vector<Device> devices;
  bool read_only_root = false;
  Bytes shm_size = Bytes::mib(64);

  std::vector<std::string> cap_add, cap_drop;
  bool privileged = false, no_new_privileges = false, unconfined = false;
  bool host_pid = false, host_ipc = false, host_uts = false, host_cgroups = false;
  std::map<std::string, std::string> sysctls;
  std::string runtime;
  std::string selinux_label;  // one that would confine the task on a host with SELinux

  std::vector<Limit> limits;
  int64_t pids_limit = 0, oom_score_adj = 0;
  Bytes memory_hard_limit;
  bool cpu_hard_limit = false;
  int64_t cpu_period_us = 100'000;
  std::string cpuset;

  // These come from the job's settings, and have no key.
  int64_t cpu_percent = 0;  // of one core; 0: no limit
  bool keeps_layer = false;  // The task's attempts share one writable layer.
  bool may_ping = false;

  std::vector<std::string> warnings;  // settings that have no effect, and that no confinement depends on

  // kInvalid names the key and what is wrong with it. What the node allows is judged by ContainerOptions::permits().
  static Result<ContainerConfig> parse(const ConfigMap& config, std::string_view driver);
  // The same for a job as it is submitted: values that still hold ${...} are left for the node to judge.
  // Returns the warnings.
  static Result<std::vector<std::string>> validate_written(const ConfigMap& config, std::string_view driver);
};

}  // namespace steppe::drivers

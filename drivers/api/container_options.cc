#include "drivers/api/container_options.h"

#include <algorithm>
#include <format>

#include "drivers/api/config_block.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::drivers {
namespace {

// Of Nomad's docker and podman drivers.
constexpr std::string_view kKeysWithoutEffect[] = {"allow_runtimes", "allowed_modes", "disable_log_collection",
                                                   "dns_servers",    "extra_labels",  "logging",
                                                   "networking",     "nvidia_runtime"};

std::string read_absolute(BlockReader& read, std::string_view key) {
  std::string path = read.text(key);
  if (!path.empty() && !path.starts_with('/')) read.reject(key, "must be an absolute path");
  return path;
}

std::string read_subnet(BlockReader& read, std::string_view key, uint8_t size) {
  std::string text = read.text(key);
  const auto prefix = kernel::IpPrefix::parse(text);
  if (!text.empty() && (!prefix.ok() || prefix->address.size != size || prefix->length > size * 8 - 2)) {
    read.reject(key, std::format("expected a subnet such as \"{}\"", size == 4 ? "172.17.0.0/16" : "fd17::/64"));
  }
  return text;
}

RegistryOptions read_registry(BlockReader& read) {
  RegistryOptions out;
  out.host = read.required_text("host");
  if (out.host.contains('/')) read.reject("host", "expected a name as images have it, such as \"docker.io\"");
  if (out.host == "index.docker.io" || out.host == "registry-1.docker.io") out.host = "docker.io";
  out.mirrors = read.words("mirrors");
  for (std::string& mirror : out.mirrors) {
    while (mirror.ends_with('/')) mirror.pop_back();
    if ((!mirror.starts_with("http://") && !mirror.starts_with("https://")) || mirror.contains('@')) {
      read.reject("mirrors", "expected URLs such as \"https://mirror.example.org\", without credentials");
    }
  }
  out.mirrors_only = read.boolean("mirrors_only", false);
  if (out.mirrors_only && out.mirrors.empty()) read.reject("mirrors_only", "needs mirrors");
  out.ca_file = read_absolute(read, "ca_file");
  out.plain_http = read.boolean("plain_http", false);
  out.skip_verify = read.boolean("skip_verify", false);
  return out;
}

SocketGrant read_socket_grant(BlockReader& read) {
  return {.space = read.text("namespace", "default"),
          .job = read.required_text("job"),
          .namespaces = read.words("other_namespaces"),
          .logs = read.boolean("logs", false)};
}

void read_pulling(BlockReader& read, ContainerOptions& out) {
  read.each("registry", [&](BlockReader& registry) {
    RegistryOptions one = read_registry(registry);
    std::erase_if(out.registries, [&](const RegistryOptions& earlier) { return earlier.host == one.host; });
    out.registries.push_back(std::move(one));
  });
  read.each("auth", [&](BlockReader& auth) {
    out.auth_config = auth.text("config");
    out.auth_helper = auth.text("helper");
  });
  const std::string endpoint = read.text("endpoint", "unix://" + out.docker_socket);
  out.docker_socket = endpoint.starts_with("unix://") ? endpoint.substr(7) : "";
  if (out.docker_socket.empty() && !endpoint.empty()) out.not_acted_on.emplace_back("endpoint");
  out.pull_timeout = read.duration("image_pull_timeout", out.pull_timeout);
  out.pull_idle_limit = read.duration("pull_activity_timeout", out.pull_idle_limit);
  if (out.pull_timeout.count() <= 0) read.reject("image_pull_timeout", "must be longer than 0");
  if (out.pull_idle_limit.count() <= 0) read.reject("pull_activity_timeout", "must be longer than 0");
  read.each("gc", [&](BlockReader& gc) {
    out.collect_images = gc.boolean("image", true);
    out.image_delay = gc.duration("image_delay", out.image_delay);
    if (!gc.boolean("container", true)) out.not_acted_on.emplace_back("gc.container");
    gc.ignore("dangling_containers");  // what nobody owns is always removed when the agent starts
  });
}

}  // namespace

Result<ContainerOptions> ContainerOptions::parse(const ConfigMap& config) {
  BlockReader read(config, "docker");
  ContainerOptions out;
  out.allow_privileged = read.boolean("allow_privileged", false);
  read.each("volumes", [&](BlockReader& volumes) {
    out.allow_host_paths = volumes.boolean("enabled", false);
    if (!volumes.text("selinuxlabel").empty()) out.not_acted_on.emplace_back("volumes.selinuxlabel");
  });
  for (const std::string& name : read.text_list("allow_caps")) {
    const auto bits = kernel::capability_from_name(name);
    if (!bits.ok()) read.reject("allow_caps", bits.error().message());
    out.allowed_capabilities |= bits.value_or(0);
  }
  out.pids_limit = read.integer("pids_limit", 0, -1, 4'194'304);
  out.oom_score_adj = read.integer("oom_score_adj", 0, 0, 1000);
  out.host_path_root = read_absolute(read, "host_path_root");
  out.data_root = read_absolute(read, "data_root");
  read_pulling(read, out);
  read.each("allow_socket_reads", [&](BlockReader& grant) { out.socket_grants.push_back(read_socket_grant(grant)); });
  out.bridge_name = read.text("bridge_name", out.bridge_name);
  out.bridge_subnet = read_subnet(read, "bridge_subnet", 4);
  out.bridge_subnet_ipv6 = read_subnet(read, "bridge_subnet_ipv6", 16);
  // They configure a daemon or its pause container, and there is neither.
  for (const char* key :
       {"infra_image", "infra_image_pull_timeout", "container_exists_attempts", "tls", "socket_path", "socket",
        "recover_stopped", "client_http_timeout", "windows_allow_insecure_container_admin"}) {
    read.ignore(key);
  }
  // Unknown keys stop no agent: releases without this driver took any, and so their files must still load.
  for (const auto& [key, value] : config) {
    if (read.knows(key)) continue;
    read.ignore(key);
    out.not_acted_on.push_back(key);
    if (!std::ranges::contains(kKeysWithoutEffect, key)) out.unknown.push_back(key);
  }
  STEPPE_TRY_VOID(read.finish());
  return out;
}

Result<> ContainerOptions::permits(const ContainerConfig& task) const {
  const auto any_mount = [&](auto test) { return std::ranges::any_of(task.mounts, test); };
  const std::pair<bool, std::string_view> privileges[] = {
      {task.privileged, "privileged = true"},
      {task.host_pid, "pid_mode = \"host\""},
      {task.host_ipc, "ipc_mode = \"host\""},
      {task.unconfined, "security_opt \"seccomp=unconfined\""},
      {any_mount([](const ContainerMount& m) { return !m.options.empty(); }), "a volume's driver_config"},
      {any_mount([](const ContainerMount& m) { return m.propagation == ContainerMount::Propagation::kShared; }),
       "shared mount propagation"}};
  for (const auto& [asked, what] : privileges) {
    if (!asked || allow_privileged) continue;
    return {Code::kDenied,
            std::format("{} is not allowed on this node (plugin \"docker\" {{ config {{ allow_privileged = true }} }} "
                        "allows it)",
                        what)};
  }
  if (pids_limit > 0 && task.pids_limit > pids_limit) {
    return {Code::kDenied, std::format("pids_limit {} is above this node's {}", task.pids_limit, pids_limit)};
  }
  return {};
}

}  // namespace steppe::drivers

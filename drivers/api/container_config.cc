#include "drivers/api/container_config.h"

#include <sys/resource.h>

#include <algorithm>
#include <cstdlib>
#include <format>

#include "drivers/api/config_block.h"
#include "drivers/api/device_host.h"
#include "init/base/text.h"
#include "init/sys/kernel/capabilities.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::drivers {
namespace {

constexpr size_t kMaxContainerMounts = 80;  // with the devices; each is a descriptor of the containment plan

// "67108864", or podman's "64m".
Bytes size_of(BlockReader& read, std::string_view key, const std::string& text, Bytes otherwise) {
  if (text.empty() || text == "0") return otherwise;
  std::string_view digits = text;
  if (digits.ends_with('b')) digits.remove_suffix(1);
  const size_t unit = digits.empty() ? std::string_view::npos : std::string_view("kmg").find(digits.back());
  if (unit != std::string_view::npos) digits.remove_suffix(1);
  const size_t shift = unit == std::string_view::npos ? 0 : 10 * (unit + 1);
  const Result<uint64_t> number = parse_uint(digits);
  if (number.ok() && *number < (uint64_t{1} << (50 - shift))) return Bytes{*number << shift};
  read.reject(key, std::format("expected a size in bytes, or one such as \"64m\", found \"{}\"", text));
  return otherwise;
}

Bytes read_size(BlockReader& read, std::string_view key, Bytes otherwise) {
  return size_of(read, key, lower(read.scalar(key)), otherwise);
}

void warn_if_given(BlockReader& read, std::string_view key, std::string_view why, ContainerConfig& out) {
  read.ignore(key);
  if (read.given(key)) out.warnings.push_back(std::format("{} has no effect: {}", key, why));
}

// TRANSPORT:PATH[:NAME] of containers-transports(5). In an OCI archive, NAME may be a bare tag.
void read_archive_name(BlockReader& read, ContainerConfig& out) {
  const bool oci = out.image.starts_with("oci-archive:");
  if (!oci && !out.image.starts_with("docker-archive:")) return;

  const std::string rest = out.image.substr(out.image.find(':') + 1);
  const size_t colon = rest.find(':');
  out.archive = rest.substr(0, colon);
  if (out.archive.empty() || !out.load.empty()) read.reject("image", "an archive needs a path, and no load beside it");

  const std::string name = colon == std::string::npos ? "" : rest.substr(colon + 1);
  const bool whole = !name.empty() && (!oci || name.find_first_of("/:") != std::string::npos);
  out.image = whole ? name : "localhost/archive:" + (name.empty() ? "latest" : name);
}

void read_image(BlockReader& read, ContainerConfig& out) {
  out.image = read.required_text("image");
  out.load = read.text("load");
  read_archive_name(read, out);
  read.each("auth", [&](BlockReader& auth) {
    out.username = auth.text("username");
    out.password = Secret(auth.scalar("password"));
    out.server_address = auth.text("server_address");
    out.skip_tls_verify = !auth.boolean("tls_verify", true);
    auth.ignore("email");  // no registry asks for it
  });
  out.auth_soft_fail = read.boolean("auth_soft_fail", false);
  out.force_pull = read.boolean("force_pull", false);
  out.pull_timeout = read.duration("image_pull_timeout", {});
  if (out.pull_timeout.count() < 0) read.reject("image_pull_timeout", "must not be negative");
}

void read_process(BlockReader& read, ContainerConfig& out) {
  out.command = read.text("command");
  out.args = read.text_list("args");
  out.entrypoint = read.words("entrypoint");
  out.work_dir = read.text("work_dir", read.text("working_dir"));
  if (!out.work_dir.empty() && !out.work_dir.starts_with('/')) read.reject("work_dir", "must be an absolute path");
  out.group_add = read.text_list("group_add");
  out.init = read.boolean("init", false);
  out.interactive = read.boolean("interactive", false);
  out.tty = read.boolean("tty", false);
  warn_if_given(read, "init_path", "init = true uses the built-in init", out);
  (void)read.pairs("labels");  // they describe the task, and `job inspect` shows them
  read.each("logging", [&](BlockReader& logging) {
    const std::string type = logging.text("type", logging.text("driver"));
    const bool forwarded = type == "syslog" || type == "loki";  // by the agent
    if (!type.empty() && !forwarded && type != "json-file" && type != "local" && type != "nomad" &&
        type != "k8s-file") {
      out.warnings.push_back(
          std::format("logging type \"{}\" has no effect: output goes to the allocation's log files", type));
    }
    // They size the daemon's second copy of the logs. The task's `logs` block sizes the only copy here.
    (void)logging.pairs("config");
    (void)logging.pairs("options");
  });
  read.each("healthchecks", [](BlockReader& checks) { (void)checks.boolean("disable", true); });
  read.ignore("container_exists_attempts");  // retries against a daemon
  read.refuse("isolation", "it is for Windows containers");
  read.refuse("storage_opt", "the writable layer has no size of its own");
  warn_if_given(read, "socket", "there is no podman service", out);
  out.runtime = read.text("runtime");
  if (out.runtime == "runc" || out.runtime == "crun") out.runtime.clear();
  if (!out.runtime.empty() && out.runtime != "nvidia") {
    read.reject("runtime", std::format("\"{}\" is not supported: containers run on the built-in runtime", out.runtime));
  }
}

void read_systemd(BlockReader& read, std::string_view driver, ContainerConfig& out) {
  using enum ContainerConfig::Systemd;
  const std::string mode = read.scalar("systemd");
  if (mode == "always") out.systemd = kAlways;
  else if (mode == "true" || (mode.empty() && driver == "podman")) out.systemd = kByCommand;
  else if (!mode.empty() && mode != "false") read.reject("systemd", "must be true, false or \"always\"");
}

bool is_plain_word(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](unsigned char c) { return c > ' ' && c != 0x7f; });
}

void read_names(BlockReader& read, ContainerConfig& out) {
  out.hostname = read.text("hostname");
  if (!out.hostname.empty() && (out.hostname.size() > 64 || !is_plain_word(out.hostname))) {
    read.reject("hostname", "must be at most 64 characters, without spaces");
  }
  out.extra_hosts = read.text_list("extra_hosts");
  for (const std::string& entry : out.extra_hosts) {
    const size_t colon = entry.find_first_of(":=");
    const std::string address = colon == std::string::npos ? "" : entry.substr(colon + 1);
    if (colon == 0 || entry.contains('\n') || (address != "host-gateway" && !kernel::IpAddress::parse(address).ok())) {
      read.reject("extra_hosts", std::format("expected NAME:ADDRESS, found \"{}\"", entry));
    }
  }
  out.dns_servers = read.text_list("dns_servers");
  for (const std::string& server : out.dns_servers) {
    if (!kernel::IpAddress::parse(server).ok()) read.reject("dns_servers", std::format("\"{}\" is no address", server));
  }
  out.dns_searches = read.text_list("dns_search_domains");
  out.dns_options = read.text_list("dns_options");
}

void read_network(BlockReader& read, ContainerConfig& out) {
  using Network = ContainerConfig::Network;
  const std::string mode = read.text("network_mode");
  if (mode == "host") {
    out.network = Network::kHost;
  } else if (mode == "none") {
    out.network = Network::kNone;
  } else if (mode == "bridge" || mode == "default" || mode == "slirp4netns" || mode == "pasta") {
    out.network = Network::kBridge;
  } else if (mode.starts_with("container:") || mode.starts_with("task:")) {
    out.network = Network::kTask;
    out.network_of = mode.substr(mode.find(':') + 1);
  } else if (!mode.empty()) {
    read.reject("network_mode", std::format("named networks such as \"{}\" are not supported: use the group's "
                                            "network {{ mode = \"bridge\" }} or \"cni/NAME\"",
                                            mode));
  }
  for (const char* key :
       {"network_aliases", "ipv4_address", "ipv6_address", "mac_address", "static_ips", "static_macs"}) {
    read.refuse(key, "it needs a named network; use the group's network { mode = \"cni/NAME\" }");
  }
  out.advertise_ipv6 = read.boolean("advertise_ipv6_address", false);
  out.ports = read.text_list("ports");
  for (const auto& [label, text] : read.pairs("port_map")) {
    const uint64_t port = parse_uint(text).value_or(0);
    if (port == 0 || port > 65535) read.reject("port_map", std::format("{} = {} is not a port", label, text));
    out.port_map[label] = static_cast<uint16_t>(port);
  }
  read_names(read, out);
}

bool set_propagation(std::string_view word, ContainerMount& mount) {
  using Propagation = ContainerMount::Propagation;
  if (word.starts_with('r')) word.remove_prefix(1);
  if (word == "slave") mount.propagation = Propagation::kSlave;
  if (word == "shared") mount.propagation = Propagation::kShared;
  return word == "slave" || word == "shared" || word == "private";
}

// SOURCE:TARGET[:OPTIONS], or TARGET alone.
ContainerMount read_volume(BlockReader& read, const std::string& text, bool named) {
  const std::vector<std::string_view> parts = split(text, ':');
  if (parts.size() == 1) return {.type = ContainerMount::Type::kVolume, .target = text};
  ContainerMount out{.source = std::string(parts[0]), .target = std::string(parts[1]), .create = true};
  if (parts.size() > 3 || out.source.empty()) {
    read.reject("volumes", std::format("expected SOURCE:TARGET or SOURCE:TARGET:OPTIONS, found \"{}\"", text));
  }
  if (named && !out.source.contains('/')) out.type = ContainerMount::Type::kVolume;
  // SELinux labels, and how macOS caches: Docker does nothing for them where they do not apply.
  constexpr std::string_view kInert[] = {"", "rw", "z", "Z", "cached", "delegated", "consistent", "rbind", "bind"};
  for (const std::string_view option : split(parts.size() == 3 ? parts[2] : "", ',')) {
    if (option == "ro") {
      out.read_only = true;
    } else if (option == "U") {
      out.chown = true;
    } else if (option == "nocopy") {
      out.no_copy = true;
    } else if (!std::ranges::contains(kInert, option) && !set_propagation(option, out)) {
      read.reject("volumes", std::format("\"{}\": the option \"{}\" is not supported", text, option));
    }
  }
  return out;
}

// podman's TARGET[:OPTIONS].
ContainerMount read_tmpfs(BlockReader& read, std::string_view text) {
  const size_t colon = std::min(text.find(':'), text.size());
  ContainerMount out{.type = ContainerMount::Type::kTmpfs,
                     .target = std::string(text.substr(0, colon)),
                     .copy_up = true,
                     .executable = true};

  constexpr std::string_view kDefaults[] = {"", "rw", "exec", "nosuid", "nodev", "tmpcopyup", "private", "rprivate"};
  for (const std::string_view option : split(text.substr(std::min(colon + 1, text.size())), ',')) {
    const std::string value = lower(option.substr(option.find('=') + 1));
    const bool octal = !value.empty() && value.size() <= 5 && value.find_first_not_of("01234567") == std::string::npos;
    if (option == "ro") out.read_only = true;
    else if (option == "noexec") out.executable = false;
    else if (option == "notmpcopyup") out.copy_up = false;
    else if (option == "U") out.chown = true;
    else if (option.starts_with("size=")) out.size = size_of(read, "tmpfs", value, {});
    else if (option.starts_with("mode=") && octal) out.mode = std::strtoul(value.c_str(), nullptr, 8) & 07777;
    else if (!std::ranges::contains(kDefaults, option))
      read.reject("tmpfs", std::format("\"{}\": the option \"{}\" is not supported", text, option));
  }
  return out;
}

std::string path_in_volume(BlockReader& read, const char* key) {
  std::vector<std::string> names;
  const std::string path = read.text(key);
  for (const std::string_view name : split(path, '/')) {
    if (name == ".." || path.starts_with('/')) read.reject(key, "must be a relative path that stays in the volume");
    if (!name.empty() && name != ".") names.emplace_back(name);
  }
  return join(names, "/");
}

ContainerMount read_mount(BlockReader& read) {
  ContainerMount out;
  const std::string type = read.choice("type", {"bind", "volume", "tmpfs"}, "volume");
  if (type != "bind") out.type = type == "tmpfs" ? ContainerMount::Type::kTmpfs : ContainerMount::Type::kVolume;
  out.target = read.required_text("target");
  out.source = type == "bind" ? read.required_text("source") : read.text("source");
  out.read_only = read.boolean("readonly", false);
  read.each("bind_options", [&](BlockReader& bind) {
    if (!set_propagation(bind.text("propagation", "rprivate"), out)) {
      bind.reject("propagation", "must be rprivate, rslave or rshared, with or without the r");
    }
  });
  read.each("tmpfs_options", [&](BlockReader& tmpfs) {
    out.size = read_size(tmpfs, "size", {});
    if (tmpfs.given("mode")) out.mode = static_cast<uint32_t>(tmpfs.integer("mode", 01777, 0, 07777));
    tmpfs.ignore("mode");
  });
  read.each("volume_options", [&](BlockReader& volume) {
    out.no_copy = volume.boolean("no_copy", false);
    (void)volume.pairs("labels");
    volume.each("driver_config", [&](BlockReader& driver) {
      (void)driver.choice("name", {"local"}, "local");
      out.options = driver.pairs("options");
    });

    out.subpath = path_in_volume(volume, "subpath");
    volume.each("seed",
                [&](BlockReader& seed) { out.seeds[path_in_volume(seed, "path")] = seed.required_text("source"); });
    if ((!out.subpath.empty() || !out.seeds.empty()) &&
        (type != "volume" || out.source.empty() || !out.options.empty()))
      volume.reject(out.seeds.empty() ? "subpath" : "seed", "needs a named volume without driver_config");
  });
  return out;
}

void read_devices(BlockReader& read, ContainerConfig& out) {
  const auto add = [&](std::string host, const std::string& inside, std::string_view permissions) {
    if (permissions.empty()) permissions = "rwm";
    if (permissions.find_first_not_of("rwm") != std::string_view::npos) {
      read.reject("devices", std::format("{}: permissions consist of the letters r, w and m", host));
    }
    if (is_cdi_name(host) && !(permissions.contains('r') && permissions.contains('w'))) {
      read.reject("devices", std::format("{}: a CDI device has the permissions of its specification", host));
    }

    std::string path = inside.empty() ? host : inside;
    out.devices.push_back({std::move(host), std::move(path), permissions.contains('r'), permissions.contains('w')});
  };
  if (!read.holds_text_list("devices")) {
    return read.each("devices", [&](BlockReader& device) {
      add(device.required_text("host_path"), device.text("container_path"), device.text("cgroup_permissions"));
    });
  }
  for (const std::string& text : read.text_list("devices")) {
    std::vector<std::string_view> parts = split(text, ':');
    if (parts.size() == 2 && !parts[1].starts_with('/')) parts.insert(parts.begin() + 1, "");
    parts.resize(3);
    add(std::string(parts[0]), std::string(parts[1]), parts[2]);
  }
}

bool is_volume_name(std::string_view name) {
  return name.size() <= 200 && !name.starts_with('.') && std::ranges::all_of(name, [](unsigned char c) {
           return std::isalnum(c) != 0 || c == '_' || c == '.' || c == '-';
         });
}

void read_storage(BlockReader& read, ContainerConfig& out) {
  const bool named = read.choice("volume_driver", {"local", ""}, "") == "local";
  for (const std::string& text : read.text_list("volumes")) out.mounts.push_back(read_volume(read, text, named));
  for (const char* key : {"mount", "mounts"}) {
    read.each(key, [&](BlockReader& mount) { out.mounts.push_back(read_mount(mount)); });
  }
  for (const std::string& text : read.text_list("tmpfs")) out.mounts.push_back(read_tmpfs(read, text));
  for (const ContainerMount& mount : out.mounts) {
    if (mount.target.find_first_not_of("/.") == std::string::npos) {
      read.reject("volumes", std::format("the target \"{}\" must be a path below /", mount.target));
    }
    if (mount.type == ContainerMount::Type::kVolume && !is_volume_name(mount.source)) {
      read.reject("mount", std::format("\"{}\" is no volume name; for a path, say type = \"bind\"", mount.source));
    }
  }
  read_devices(read, out);
  if (out.mounts.size() + out.devices.size() > kMaxContainerMounts) {
    read.reject("volumes", std::format("a container has at most {} mounts and devices", kMaxContainerMounts));
  }
  out.read_only_root = read.boolean("readonly_rootfs", false);
  out.shm_size = read_size(read, "shm_size", out.shm_size);
}

// podman's "keep-id" keeps the user's ids as they are on the host, and without a user namespace they always are.
void read_user_namespace(BlockReader& read, ContainerConfig& out) {
  (void)read.choice("userns_mode", {"host", ""}, "");
  const std::string mode = read.text("userns");
  if (mode.empty() || mode == "host" || mode == "keep-id") return;
  if (!mode.starts_with("keep-id:")) return read.reject("userns", "only \"host\" and \"keep-id\" are supported");
  std::string uid, gid;
  for (const std::string_view option : split(std::string_view(mode).substr(8), ',')) {
    if (option.starts_with("uid=")) uid = option.substr(4);
    else if (option.starts_with("gid=")) gid = option.substr(4);
    else read.reject("userns", std::format("the option \"{}\" is not supported", option));
  }
  if (!uid.empty()) out.user = gid.empty() ? uid : uid + ":" + gid;
}

void read_selinux_label(std::string label, ContainerConfig& out) {
  std::ranges::replace(label, '=', ':');
  if (label == "disable") return;

  out.warnings.push_back(std::format("the SELinux label \"{}\" has no effect: containers are not labelled", label));
  if (label != "type:spc_t" && label != "type:unconfined_t") out.selinux_label = std::move(label);
}

void read_security(BlockReader& read, ContainerConfig& out) {
  for (const auto& [key, names] : {std::pair{"cap_add", &out.cap_add}, {"cap_drop", &out.cap_drop}}) {
    *names = read.text_list(key);
    for (const std::string& name : *names) {
      if (const auto known = kernel::capability_from_name(name); !known.ok()) read.reject(key, known.error().message());
    }
  }
  out.privileged = read.boolean("privileged", false);
  for (std::string option : read.text_list("security_opt")) {
    std::ranges::replace(option, ':', '=');
    if (option == "no-new-privileges" || option == "no-new-privileges=true") {
      out.no_new_privileges = true;
    } else if (option == "seccomp=unconfined") {
      out.unconfined = true;
    } else if (option.starts_with("label=")) {
      read_selinux_label(option.substr(6), out);
    } else if (option != "no-new-privileges=false" && option != "apparmor=unconfined") {
      read.reject("security_opt", std::format("\"{}\" is not supported", option));
    }
  }
  // No AppArmor profile is applied, so only turning it off can be honoured.
  (void)read.choice("apparmor_profile", {"unconfined", ""}, "");
  for (const std::string& option : read.text_list("selinux_opts")) read_selinux_label(option, out);
  out.host_pid = read.choice("pid_mode", {"host", "private", ""}, "") == "host";
  out.host_ipc = read.choice("ipc_mode", {"host", "private", "shareable", ""}, "") == "host";
  out.host_uts = read.choice("uts_mode", {"host", "private", ""}, "") == "host";
  out.host_cgroups = read.choice("cgroupns", {"host", "private", ""}, "") == "host";
  if (out.host_uts && !out.hostname.empty()) read.reject("hostname", "cannot be set with uts_mode = \"host\"");
  read_user_namespace(read, out);
  out.sysctls = read.pairs("sysctl");
}

void read_ulimits(BlockReader& read, ContainerConfig& out) {
  static const std::map<std::string_view, int> kResources = {
      {"as", RLIMIT_AS},           {"core", RLIMIT_CORE},
      {"cpu", RLIMIT_CPU},         {"data", RLIMIT_DATA},
      {"fsize", RLIMIT_FSIZE},     {"locks", RLIMIT_LOCKS},
      {"memlock", RLIMIT_MEMLOCK}, {"msgqueue", RLIMIT_MSGQUEUE},
      {"nice", RLIMIT_NICE},       {"nofile", RLIMIT_NOFILE},
      {"nproc", RLIMIT_NPROC},     {"rss", RLIMIT_RSS},
      {"rtprio", RLIMIT_RTPRIO},   {"rttime", RLIMIT_RTTIME},
      {"stack", RLIMIT_STACK},     {"sigpending", RLIMIT_SIGPENDING}};
  for (const auto& [name, text] : read.pairs("ulimit")) {
    const std::vector<std::string_view> parts = split(text, ':');
    const auto soft = parse_int(parts.front()), hard = parse_int(parts.back());  // -1 becomes RLIM_INFINITY
    const auto resource = kResources.find(name);
    if (resource == kResources.end()) return read.reject("ulimit", std::format("\"{}\" is no resource limit", name));
    if (parts.size() > 2 || !soft.ok() || !hard.ok() || static_cast<uint64_t>(*soft) > static_cast<uint64_t>(*hard)) {
      return read.reject("ulimit", std::format("{}: expected LIMIT or SOFT:HARD, found \"{}\"", name, text));
    }
    out.limits.push_back({resource->second, static_cast<uint64_t>(*soft), static_cast<uint64_t>(*hard)});
  }
}

void read_resources(BlockReader& read, ContainerConfig& out) {
  read_ulimits(read, out);
  out.pids_limit = read.integer("pids_limit", 0, -1, 4'194'304);
  out.oom_score_adj = read.integer("oom_score_adj", 0, 0, 1000);
  out.memory_hard_limit = Bytes::mib(static_cast<uint64_t>(read.integer("memory_hard_limit", 0, 0, 1 << 30)));
  out.cpu_hard_limit = read.boolean("cpu_hard_limit", false);
  out.cpu_period_us = read.integer("cpu_cfs_period", 100'000, 1000, 1'000'000);
  out.cpuset = read.scalar("cpuset_cpus");
  if (out.cpuset.find_first_not_of("0123456789,-") != std::string::npos) {
    read.reject("cpuset_cpus", "expected a list such as \"0-2,5\"");
  }
  warn_if_given(read, "memory_reservation", "use memory and memory_max of the resources block", out);
  warn_if_given(read, "memory_swap", "containers do not swap", out);
  warn_if_given(read, "memory_swappiness", "containers do not swap", out);
}

bool holds_variable(const ConfigValue& value) {
  if (const auto* text = std::get_if<std::string>(&value.value)) return text->contains("${");
  if (const auto* list = std::get_if<ConfigList>(&value.value)) return std::ranges::any_of(*list, holds_variable);
  const auto* map = std::get_if<ConfigMap>(&value.value);
  return map != nullptr && std::ranges::any_of(*map, [](const auto& entry) { return holds_variable(entry.second); });
}

}  // namespace

Result<ContainerConfig> ContainerConfig::parse(const ConfigMap& config, std::string_view driver) {
  BlockReader read(config, driver);
  ContainerConfig out;
  read_image(read, out);
  read_process(read, out);
  read_systemd(read, driver, out);
  read_network(read, out);
  read_storage(read, out);
  read_security(read, out);
  read_resources(read, out);
  STEPPE_TRY_VOID(read.finish());
  return out;
}

Result<std::vector<std::string>> ContainerConfig::validate_written(const ConfigMap& config, std::string_view driver) {
  ConfigMap known = config;
  for (auto& [key, value] : known) {
    // The key stays, so that an unknown one is still named.
    if (key != "image" && holds_variable(value)) value = {};
  }
  STEPPE_TRY(ContainerConfig parsed, parse(known, driver));
  return std::move(parsed.warnings);
}

}  // namespace steppe::drivers

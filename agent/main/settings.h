#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/client/containers/container_host.h"
#include "agent/acl/settings.h"
#include "agent/cli/core/flags.h"
#include "agent/client/services/service_settings.h"
#include "agent/fetch/artifact_fetcher.h"
#include "agent/client/fingerprint/fingerprint.h"
#include "agent/config/agent_config.h"
#include "agent/config/client_options.h"
#include "agent/client/context/template_rules.h"
#include "agent/client/volumes/volume_settings.h"
#include "agent/server/joining/joining.h"
#include "agent/model/edge.h"
#include "agent/telemetry/logging/log_file.h"
#include "agent/telemetry/logging/log_sink.h"
#include "agent/logs/settings/settings.h"
#include "agent/server/core/vault_identity.h"
#include "drivers/api/container_options.h"
#include "drivers/api/device_options.h"
#include "drivers/api/plugin_options.h"
#include "init/base/log.h"
#include "init/base/result.h"

namespace steppe::agent {

// One agent as its command line and configuration describe it, complete and checked.
struct Settings {
  bool dev = false;
  bool server = false;
  bool client = false;
  std::string data_dir;             // absolute; empty with -dev: a directory of its own, removed at the end
  std::string server_dir, state_dir, alloc_dir;  // absolute; empty: below data_dir (server, client, alloc)
  config::Server server_config;     // for apply_server_config()
  client::TemplateRules templates;
  bool remote_exec = true;
  std::string program;              // path of this executable
  std::string executor;             // path of steppe-executor; empty: the one that belongs to this program
  std::string name;                 // of the node; empty: the host's name
  std::string region = "global";
  std::string bind_address = "127.0.0.1";
  std::vector<std::string> more_bind_addresses;  // of the API
  bool is_api_confined = false;     // to loopback, though the other ports are not: see config/unguarded_api.h
  std::string advertise_address;    // by which others reach this agent; empty: where it listens, or its interface's
  uint16_t advertise_http_port = 4646;
  uint16_t http_port = 4646;
  uint16_t rpc_port = 4647;
  uint16_t serf_port = 4648;
  std::string agent_ports;          // "4646,4647": no job gets these
  std::string advertise_rpc;        // "HOST:PORT" by which other agents reach this one; empty: as advertise_address
  JoinSettings join;
  std::string member_id;  // of an agent whose certificates the cluster issues
  config::Cluster cluster;
  acl::Settings acl;
  bool machine_debug = false;
  bool machine_open = false;        // machine_api = "open"
  std::optional<log::Level> log_level = log::Level::kInfo;  // absent: OFF
  LogFileSettings log_file;
  std::string syslog_facility;      // empty: no syslog
  LogFormat log_format = LogFormat::kText;
  client::NodeConfig node;
  std::map<std::string, std::string> chroot_env;  // of the exec driver; empty: the default
  std::map<std::string, std::string> response_headers;
  std::vector<std::string> host_names;  // by which the API is asked for
  ApiTls tls;                           // of the API
  size_t connections_per_address = 100;  // to the API; 0: as many as come
  int64_t gc_max_allocs = 50, gc_parallel_destroys = 2;
  double gc_disk_usage_threshold = 80, gc_inode_usage_threshold = 70;
  Duration gc_interval = std::chrono::minutes(1);
  Duration max_kill_timeout = std::chrono::seconds(30);
  Duration reboot_wait = std::chrono::seconds(30);
  model::EdgeSettings edge;
  bool leave_on_interrupt = false, leave_on_terminate = false;
  std::optional<Duration> drain_deadline;  // of drain_on_shutdown, as the API has it; absent: no drain
  bool drain_ignore_system_jobs = false;
  client::ArtifactSettings artifact;
  std::vector<uint32_t> alloc_dir_users;
  drivers::ContainerOptions docker_plugin, podman_plugin;
  client::NetworkSettings network;
  client::ServiceSettings services;
  config::Consul consul;
  server::VaultIdentity vault_identity;
  std::vector<std::string> environment;  // the agent's own, "KEY=value"
  drivers::DeviceOptions devices;
  drivers::ExecOptions exec_plugin;
  drivers::ExecOptions java_plugin;
  drivers::QemuOptions qemu_plugin;
  client::VolumeSettings volumes;
  logs::Settings logs;
  drivers::RawExecOptions raw_exec_plugin;  // enabled with -dev, and by an option of old files, too
  config::ClientOptions options;
  config::Telemetry telemetry;
  bool ui_enabled = true;
  config::UiLabel ui_label;
  std::vector<std::string> ignored;  // keys and flags that are known and not acted on yet
  std::vector<std::string> config_paths;
  std::vector<std::string> words;    // of the command line: read again on SIGHUP
  // Returns the configuration as JSON, for the API. A dev agent knows its data directory only once it has started.
  using Show = std::function<std::string(const std::string& data_dir)>;
  Show show;
  bool encrypted = false;            // gossip and RPC between servers need a key
};

// "HOST:PORT", with brackets around an IPv6 address.
std::string authority(std::string_view host, uint16_t port);

enum class Grant : uint8_t { kApply, kIgnore };  // What the servers have granted overrides the configuration.

// From the words behind "agent". kInvalid: what is wrong, where, and what to do. `environment` as the process has it.
Result<Settings> read_settings(const std::vector<std::string>& words, const std::map<std::string, std::string, std::less<>>& environment,
                               Grant grant = Grant::kApply);

// This program's file, by /proc/self/exe, and where it lies: its siblings are beside it, whatever folder that is.
std::string path_of_program();
std::string directory_of_program();

// Of `steppe agent`.
const std::vector<cli::Flags::Spec>& agent_flags();
std::string agent_help(std::string_view program);

}  // namespace steppe::agent

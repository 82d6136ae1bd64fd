#include "agent/main/settings.h"

#include <limits.h>
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/cli/core/config_files.h"
#include "agent/cli/core/flags.h"
#include "agent/cli/core/ui.h"
#include "agent/config/log_settings.h"
#include "agent/main/container_settings.h"
#include "agent/config/cluster_block.h"
#include "agent/config/load.h"
#include "agent/config/places.h"
#include "agent/config/shown.h"
#include "agent/config/unguarded_api.h"
#include "agent/main/granted_settings.h"
#include "agent/main/host_file_settings.h"
#include "agent/main/own_ports.h"
#include "agent/main/service_settings.h"
#include "agent/main/volume_settings.h"
#include "agent/tls/certificate.h"
#include "init/base/byte_size.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/base/version.h"
#include "init/io/host_address.h"

namespace steppe::agent {

namespace {

using cli::Flags;
using Spec = Flags::Spec;
constexpr auto kSwitch = Spec::Kind::kSwitch;
constexpr auto kText = Spec::Kind::kText;
constexpr auto kList = Spec::Kind::kList;

}  // namespace

const std::vector<Spec>& agent_flags() {
  static const std::vector<Spec> all{
      {"dev", kSwitch, "server and client in one, in a directory that is removed at the end"},
      {"acl-enabled", kSwitch, "requests need a token"},
      {"server", kSwitch, "be a server"},
      {"client", kSwitch, "be a client"},
      {"config", kList, "configuration file, or directory of *.hcl and *.json; may be repeated"},
      {"bind", kText, "address to listen on"},
      {"data-dir", kText, "where state is kept; absolute"},
      {"region", kText, "region, \"global\" by default"},
      {"dc", kText, "datacenter, \"dc1\" by default"},
      {"node", kText, "name of the agent, the host's by default"},
      {"node-class", kText, "class of the node"},
      {"node-pool", kText, "pool of the node, \"default\" by default"},
      {"meta", kList, "key=value for the node's metadata; may be repeated"},
      {"log-level", kText, "trace, debug, info, warn or error"},
      {"log-json", kSwitch, "log as JSON"},
      {"network-interface", kText, "interface whose address tasks get"},
      {"bootstrap-expect", kText, "servers that found the cluster together: 3 or 5"},
      {"join", kList, "address of a server to join; may be repeated"},
      {"retry-join", kList, "the same"},
      {"encrypt", kText, "key that the servers share: 32 bytes in base64"},
      {"client-intro-token", kText, "what `node intro create` made, for a cluster that asks new nodes for it"},
      {"servers", kList, "address of a server that a client works for; may be repeated, or separated by commas"},
      {"executor", kText, "path of another steppe-executor than the one that belongs to this program"},
      {"http-port", kText, "port of the API, 4646 by default"},
  };
  return all;
}

namespace {

std::string host_name() {
  char name[HOST_NAME_MAX + 1] = {};
  return gethostname(name, sizeof name) == 0 ? std::string(name) : "localhost";
}

// What -dev changes before the files and flags are read.
void set_dev_defaults(config::AgentConfig& config) {
  config.bind_addr = "127.0.0.1";
  config.client.network_interface = "lo";
}

Result<> apply_flags(const Flags& flags, config::AgentConfig& config) {
  const auto set = [&](std::string_view flag, std::string& into) {
    if (flags.given(flag)) into = flags.text(flag);
  };
  if (flags.on("acl-enabled")) config.acl.enabled = true;
  set("bind", config.bind_addr);
  set("data-dir", config.data_dir);
  set("region", config.region);
  set("dc", config.datacenter);
  set("node", config.name);
  set("node-class", config.client.node_class);
  set("node-pool", config.client.node_pool);
  set("log-level", config.log_level);
  set("network-interface", config.client.network_interface);
  if (flags.on("server") || flags.on("dev")) config.server.enabled = true;
  if (flags.on("client") || flags.on("dev")) config.client.enabled = true;
  if (flags.on("log-json")) config.log_json = true;
  STEPPE_TRY(config.server.bootstrap_expect, flags.number("bootstrap-expect", config.server.bootstrap_expect));
  STEPPE_TRY(config.ports.http, flags.number("http-port", config.ports.http));
  if (config.ports.http < 0 || config.ports.http > 65535) {
    return Error(Code::kInvalid, std::format("-http-port {}: a port is a number from 0 to 65535", config.ports.http));
  }
  if (flags.given("encrypt")) config.server.encrypt = Secret(flags.text("encrypt"));
  for (const std::string& text : flags.list("join")) config.server.join.start_join.push_back(text);
  for (const std::string& text : flags.list("retry-join")) config.server.join.retry_join.push_back(text);
  for (const std::string& text : flags.list("servers")) {
    for (const std::string_view one : split(text, ',')) config.client.servers.emplace_back(trim(one));
  }
  for (const std::string& pair : flags.list("meta")) {
    const size_t equals = pair.find('=');
    if (equals == std::string::npos) return Error(Code::kInvalid, std::format("-meta \"{}\": expected key=value", pair));
    config.client.meta[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  return {};
}

// Verifiers of workload identities come by the issuer's name, and clients by those of the certificate.
void add_own_names(const config::AgentConfig& config, Settings& settings) {
  if (const std::vector<std::string_view> parts = split(config.server.oidc_issuer, '/'); parts.size() > 2) {
    if (const auto issuer = io::HostAddress::parse(parts[2], 443); issuer.ok()) settings.host_names.push_back(issuer->host);
  }
  if (const auto chain = tls::read_certificates(settings.tls.certificate, "certificate"); chain.ok())
    std::ranges::move(tls::names_of(chain->front().get()), std::back_inserter(settings.host_names));
}

Result<> set_logging(const config::AgentConfig& config, Settings& settings) {
  settings.log_level.reset();
  if (lower(config.log_level) != "off") {
    STEPPE_TRY(settings.log_level, log::parse_level(config.log_level));
  }
  settings.log_format = config.log_json ? LogFormat::kJson : LogFormat::kText;
  settings.log_file = {config.log_file, config.log_rotate_duration, {static_cast<uint64_t>(config.log_rotate_bytes)}, static_cast<size_t>(config.log_rotate_max_files)};
  if (config.enable_syslog) settings.syslog_facility = config.syslog_facility.empty() ? "LOCAL0" : config.syslog_facility;
  return {};
}

client::TemplateRules template_rules(const config::TemplateSettings& config) {
  const auto or_none = [](Duration limit) { return limit > Duration::zero() ? limit : Duration::max(); };
  return {.denied_functions = config.function_denylist,
          .host_files = config.disable_file_sandbox,
          .wait = std::min(config.wait_min, or_none(config.wait_max)),
          .least_wait = config.bounds_min,
          .most_wait = or_none(config.bounds_max)};
}

Result<> read_log_settings(const config::AgentConfig& config, Settings& settings) {
  STEPPE_TRY(settings.logs, config::log_settings(config.logs));
  settings.logs.edge = config.client.edge;
  return {};
}

// This is no error, because a join token may still make the node an edge node.
void note_idle_edge_keys(const config::AgentConfig& config, Settings& settings) {
  if (config.client.edge) return;

  const decltype(config.client) usual{};
  const auto note = [&](const std::string& key) { settings.ignored.push_back(key + " (it needs client.edge = true)"); };
  if (config.client.edge_ping_interval != usual.edge_ping_interval) note("client.edge_ping_interval");
  if (config.client.edge_alert_after != usual.edge_alert_after) note("client.edge_alert_after");
  if (config.client.edge_batch_deadline != usual.edge_batch_deadline) note("client.edge_batch_deadline");
}

// Where the API listens, and by which addresses and names it is reached.
Result<> set_places(const Flags& flags, const std::vector<config::File>& files, config::AgentConfig& config,
                    Settings& settings) {
  const std::vector<device::Interface> machine = device::enumerate_with_routes().value_or(std::vector<device::Interface>{});
  STEPPE_TRY_VOID(config::prepare_joins(config, &machine, settings.ignored));
  settings.is_api_confined =
      !settings.dev && !flags.given("bind") && config::is_api_unguarded_by_omission(files, config);
  if (settings.is_api_confined) {
    config.addresses.http = "127.0.0.1";
    config.advertise.http = config.bind_addr;  // The node is still known by its own address.
  }
  STEPPE_TRY(const std::vector<std::string> listens, config::listen_addresses(config, &machine));
  settings.bind_address = listens.front();
  settings.more_bind_addresses.assign(listens.begin() + 1, listens.end());
  STEPPE_TRY(config.client.network_interface, config::tasks_interface(config, &machine));
  STEPPE_TRY(config::Advertised advertised, config::advertised_place(config, &machine));
  settings.advertise_address = std::move(advertised.host);
  settings.advertise_http_port = advertised.port;
  config::apply_cluster(config);
  settings.cluster = config.cluster;
  STEPPE_TRY(settings.join, join_settings(config));
  STEPPE_TRY(settings.tls, api_tls(config));
  STEPPE_TRY(settings.join.rpc_bind, config::listen_address(config, &machine, config::Service::kRpc));
  STEPPE_TRY(settings.join.serf_bind, config::listen_address(config, &machine, config::Service::kSerf));
  STEPPE_TRY(const config::Advertised rpc, config::advertised_place(config, &machine, config::Service::kRpc));
  if (!rpc.host.empty()) settings.advertise_rpc = authority(rpc.host, rpc.port);
  STEPPE_TRY(const config::Advertised serf, config::advertised_place(config, &machine, config::Service::kSerf));
  settings.join.advertise_serf = {.host = serf.host, .port = serf.port};
  settings.http_port = static_cast<uint16_t>(config.ports.http);
  settings.rpc_port = static_cast<uint16_t>(config.ports.rpc);
  settings.serf_port = static_cast<uint16_t>(config.ports.serf);
  settings.connections_per_address = static_cast<size_t>(config.limits.http_max_conns_per_client);
  settings.host_names = config.http_api_host_names;
  for (const std::string& name : {config.name, host_name(), settings.advertise_address}) {
    if (!name.empty()) settings.host_names.push_back(name);
  }
  add_own_names(config, settings);
  return {};
}

acl::Settings acl_of(const config::AgentConfig& config) {
  acl::Settings out;
  out.enabled = config.acl.enabled;
  out.outage = std::min({config.acl.token_ttl, config.acl.policy_ttl, config.acl.role_ttl});
  out.shortest_life = config.acl.token_min_expiration_ttl;
  out.longest_life = config.acl.token_max_expiration_ttl;
  out.keep_expired = config.server.acl_token_gc_threshold;
  out.authoritative_region = config.server.authoritative_region;
  out.replication_token = config.acl.replication_token;
  out.reset_index = static_cast<uint64_t>(config.acl.bootstrap_reset);
  return out;
}

client::NodeConfig node_of(const config::AgentConfig& config) {
  client::NodeConfig node;
  node.name = config.name;
  node.datacenter = config.datacenter;
  node.node_class = config.client.node_class;
  node.node_pool = config.client.node_pool;
  node.meta.insert(config.client.meta.begin(), config.client.meta.end());
  node.steppe_version = program_version();
  node.network_interface = config.client.network_interface;
  node.network_speed = config.client.network_speed;
  node.cpu_total_compute = config.client.cpu_total_compute;
  node.memory_total_mb = config.client.memory_total_mb;
  node.disk_total_mb = config.client.disk_total_mb;
  node.disk_free_mb = config.client.disk_free_mb;
  node.reservable_cores = config.client.reservable_cores;
  node.min_dynamic_port = config.client.min_dynamic_port;
  node.max_dynamic_port = config.client.max_dynamic_port;
  node.reserved = {config.client.reserved.cpu, config.client.reserved.memory, config.client.reserved.disk, config.client.reserved.reserved_ports, config.client.reserved.cores};
  for (const auto& [name, volume] : config.client.host_volumes) node.host_volumes[name] = {volume.path, volume.read_only};
  node.node_max_allocs = config.client.node_max_allocs;
  return node;
}

Result<client::ArtifactSettings> artifact_of(const config::ArtifactLimits& artifact, const std::map<std::string, std::string, std::less<>>& environment) {
  client::ArtifactSettings out;
  STEPPE_TRY(out.max_download, parse_byte_size(artifact.http_max_size).wrap("client.artifact.http_max_size"));
  STEPPE_TRY(out.limits.bytes, parse_byte_size(artifact.decompression_size_limit).wrap("client.artifact.decompression_size_limit"));
  // As Nomad has it, 0 is no limit.
  constexpr uint64_t kNone = uint64_t{1} << 62;
  out.limits.files = artifact.decompression_file_count_limit == 0 ? kNone : static_cast<uint64_t>(artifact.decompression_file_count_limit);
  if (out.limits.bytes.count == 0) out.limits.bytes = {kNone};
  out.time_limit_s = std::max<int64_t>(1, std::chrono::duration_cast<std::chrono::seconds>(artifact.http_read_timeout).count());
  out.environment = client::artifact_environment(environment, artifact.set_environment_variables);
  return out;
}

Result<> read_exec_plugins(const config::AgentConfig& config, Settings& settings) {
  if (const auto plugin = config.plugins.find("exec"); plugin != config.plugins.end()) {
    STEPPE_TRY(settings.exec_plugin, drivers::ExecOptions::parse(plugin->second.config));
  }
  if (const auto plugin = config.plugins.find("raw_exec"); plugin != config.plugins.end()) {
    STEPPE_TRY(settings.raw_exec_plugin, drivers::RawExecOptions::parse(plugin->second.config));
  }
  return {};
}

void set_leaving(const config::AgentConfig& config, Settings& settings) {
  settings.leave_on_interrupt = config.leave_on_interrupt;
  settings.leave_on_terminate = config.leave_on_terminate;
  if (config.client.drain_on_shutdown) settings.drain_deadline = config.client.drain_force ? Duration(-1) : config.client.drain_deadline;
  settings.drain_ignore_system_jobs = config.client.drain_ignore_system_jobs;
}

// With the places that were found for those that the files leave open.
Settings::Show shown_of(config::AgentConfig config, const Settings& settings, const std::vector<config::File>& files) {
  const std::string& own = settings.advertise_address.empty() ? settings.bind_address : settings.advertise_address;
  if (!settings.is_api_confined) config.bind_addr = settings.bind_address;
  if (config.cluster.enabled) config.tls.http = config.tls.rpc = true;
  config.addresses = {settings.bind_address, settings.join.rpc_bind, settings.join.serf_bind};
  config.advertise = {authority(own, settings.advertise_http_port), settings.advertise_rpc.empty() ? authority(own, settings.rpc_port) : settings.advertise_rpc,
                      authority(own, settings.serf_port)};
  for (const std::string& ip : settings.more_bind_addresses) config.addresses.http += " " + ip;
  config::Origin origin{.dev = settings.dev, .paths = settings.config_paths, .files = {}};
  for (const config::File& file : files) origin.files.push_back(file.name);
  return [config = std::move(config), origin = std::move(origin)](const std::string& data_dir) {
    config::AgentConfig placed = config;
    if (placed.data_dir.empty()) placed.data_dir = data_dir;
    return config::show_as_nomad(placed, origin);
  };
}

}  // namespace

std::string authority(std::string_view host, uint16_t port) {
  return host.contains(':') ? std::format("[{}]:{}", host, port) : std::format("{}:{}", host, port);
}

std::string path_of_program() {
  char path[PATH_MAX];
  const ssize_t size = readlink("/proc/self/exe", path, sizeof path);
  return size <= 0 ? "/usr/bin/steppe" : std::string(path, static_cast<size_t>(size));
}

std::string directory_of_program() {
  const std::string program = path_of_program();
  return program.substr(0, program.rfind('/'));
}

Result<Settings> read_settings(const std::vector<std::string>& words, const std::map<std::string, std::string, std::less<>>& environment, Grant grant) {
  STEPPE_TRY(const Flags flags, Flags::parse(agent_flags(), words));
  if (!flags.words().empty()) return Error(Code::kInvalid, std::format("agent takes no argument \"{}\" (flags stand before arguments; see -help)", flags.words()[0]));
  Settings settings;
  settings.words = words;
  settings.dev = flags.on("dev");
  settings.config_paths = flags.list("config");
  config::AgentConfig config;
  if (settings.dev) set_dev_defaults(config);
  STEPPE_TRY(const std::vector<config::File> files, cli::read_config_files(settings.config_paths).wrap("-config"));
  STEPPE_TRY_VOID(config::load(files, &config, &settings.ignored));
  STEPPE_TRY_VOID(apply_flags(flags, config));
  STEPPE_TRY_VOID(config::check(config, settings.dev));
  if (grant == Grant::kApply) STEPPE_TRY_VOID(apply_grant(config));
  settings.options = config::read_client_options(config.client.options);
  for (const std::string& key : settings.options.unknown) settings.ignored.push_back("client.options." + key);
  settings.server = config.server.enabled;
  settings.client = config.client.enabled;
  settings.data_dir = config.data_dir;
  settings.server_dir = config.server.data_dir;
  settings.server_config = config.server;
  settings.templates = template_rules(config.client.templates);
  settings.remote_exec = !config.client.disable_remote_exec;
  settings.state_dir = config.client.state_dir;
  settings.alloc_dir = config.client.alloc_dir;
  settings.program = path_of_program();
  settings.executor = flags.text("executor");
  settings.region = config.region;
  if (config.name.empty()) config.name = host_name();
  settings.name = config.name;
  STEPPE_TRY_VOID(set_places(flags, files, config, settings));
  settings.join.introduction_token = bare_token(flags.text("client-intro-token"));
  for (const std::string_view name : {"NOMAD_CLIENT_INTRO_TOKEN", "STEPPE_CLIENT_INTRO_TOKEN"}) {
    if (const auto given = environment.find(name); given != environment.end() && !given->second.empty()) settings.join.introduction_token = bare_token(given->second);
  }
  STEPPE_TRY_VOID(set_logging(config, settings));
  settings.show = shown_of(config, settings, files);
  settings.encrypted = !config.server.encrypt.empty();
  settings.acl = acl_of(config);
  settings.machine_debug = config.machine_debug;
  settings.machine_open = config.machine_api == "open";
  settings.node = node_of(config);
  settings.node.tls_enabled = config.tls.http;
  settings.chroot_env.insert(config.client.chroot_env.begin(), config.client.chroot_env.end());
  settings.telemetry = config.telemetry;
  settings.ui_enabled = config.ui_enabled;
  settings.ui_label = config.ui_label;
  settings.response_headers.insert(config.http_api_response_headers.begin(), config.http_api_response_headers.end());
  settings.gc_max_allocs = config.client.gc_max_allocs;
  settings.gc_parallel_destroys = config.client.gc_parallel_destroys;
  settings.gc_disk_usage_threshold = config.client.gc_disk_usage_threshold;
  settings.gc_inode_usage_threshold = config.client.gc_inode_usage_threshold;
  settings.gc_interval = std::max<Duration>(config.client.gc_interval, std::chrono::seconds(1));
  settings.max_kill_timeout = config.client.max_kill_timeout;
  settings.reboot_wait = config.client.reboot_wait;
  settings.edge = {config.client.edge, config.client.edge_ping_interval, config.client.edge_alert_after, config.client.edge_batch_deadline};
  note_idle_edge_keys(config, settings);
  set_leaving(config, settings);
  STEPPE_TRY(settings.artifact, artifact_of(config.client.artifact, environment));
  STEPPE_TRY_VOID(read_container_settings(config, environment, settings));
  STEPPE_TRY_VOID(read_service_settings(config, environment, settings));
  settings.services.edge = settings.edge.enabled;
  STEPPE_TRY_VOID(read_exec_plugins(config, settings));
  STEPPE_TRY_VOID(read_volume_settings(config, settings));
  STEPPE_TRY_VOID(read_host_file_settings(config, settings));
  STEPPE_TRY_VOID(protect_own_ports(settings));
  STEPPE_TRY_VOID(read_log_settings(config, settings));
  if (settings.dev || settings.options.raw_exec) settings.raw_exec_plugin.enabled = true;
  return settings;
}

std::string agent_help(std::string_view program) {
  std::vector<cli::Row> rows;
  for (const Spec& spec : agent_flags()) rows.push_back({std::format("    -{}{}", spec.name, spec.kind == kSwitch ? "" : "=<value>"), std::string(spec.help)});
  return std::format("Usage: {} agent [options]\n\n  Runs an agent until it is interrupted. SIGHUP reads log level and certificates again; other settings need a restart.\n\nOptions:\n{}", program, cli::table(rows));
}

}  // namespace steppe::agent

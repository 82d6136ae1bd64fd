#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "drivers/api/config_value.h"
#include "init/base/clock.h"
#include "init/base/secret.h"

// The agent's configuration, as Nomad's files write it, in types. A member's initial value is the default. Zero, empty
// text or an absent optional mean "not said" where the comment says so.
namespace steppe::config {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

using TextMap = std::map<std::string, std::string, std::less<>>;
using TextList = std::vector<std::string>;

struct Ports {
  int64_t http = 4646, rpc = 4647, serf = 4648;
};

struct Addresses {  // empty: bind_addr, or for `advertise` the machine's own address
  std::string http, rpc, serf;
};

struct ServerJoin {
  TextList start_join, retry_join;
  int64_t retry_max = 0;
  Duration retry_interval = seconds(30);
};

struct SchedulerDefaults {
  std::string algorithm = "binpack";
  bool memory_oversubscription = false, reject_job_registration = false, pause_eval_broker = false;
  bool preempt_system = true, preempt_sysbatch = false, preempt_batch = false, preempt_service = false;
  int64_t node_limit = 0;
  bool given = false;  // a file has the block
};

struct Search {
  bool fuzzy_enabled = true;
  int64_t limit_query = 5000, limit_results = 100, min_term_length = 2;
};

struct ClientIntroduction {
  std::string enforcement;  // "none", "warn" or "strict"; empty: "warn"
  Duration default_identity_ttl = minutes(5), max_identity_ttl = minutes(30);
};

struct Server {
  bool enabled = false;
  int64_t bootstrap_expect = 0;
  bool as_needed = false;  // ours: a server only while the cluster has too few
  int64_t server_target = 3;   // ours: how many are enough
  bool discard_alone = false;  // ours: such a server that ran alone joins others though it has jobs
  std::string redundancy_zone;
  Duration suspect_after = seconds(4), site_heartbeat_grace = minutes(2);  // ours: agent/server/core/suspects.h
  std::string authoritative_region, data_dir;
  int64_t raft_multiplier = 1, raft_snapshot_threshold = 8192, raft_trailing_logs = 1024;
  Duration raft_snapshot_interval = seconds(120);
  std::optional<int64_t> num_schedulers;
  TextList enabled_schedulers;
  Duration node_gc_threshold = hours(24), job_gc_interval = minutes(5), job_gc_threshold = hours(4),
           eval_gc_threshold = hours(1), batch_eval_gc_threshold = hours(24), deployment_gc_threshold = hours(1);
  Duration heartbeat_grace = seconds(10), min_heartbeat_ttl = seconds(10), failover_heartbeat_ttl = seconds(300);
  Duration acl_token_gc_threshold = hours(1);
  double max_heartbeats_per_second = 50;
  bool rejoin_after_leave = false;
  Secret encrypt;
  bool enable_event_broker = true;
  int64_t event_buffer_size = 100, plan_apply_pipeline = 1;
  int64_t job_default_priority = 50, job_max_priority = 100, job_max_count = 50000, job_tracked_versions = 6;
  std::string job_max_source_size = "1M";
  std::string oidc_issuer;
  std::string identity_algorithm;  // ours: "RS256" or "EdDSA"; empty: as the cluster was founded
  Duration start_timeout = seconds(30);
  ServerJoin join;
  ClientIntroduction introduction;
  SchedulerDefaults scheduler;
  Search search;
};

struct Reserved {
  int64_t cpu = 0, memory = 0, disk = 0;
  std::string reserved_ports, cores;
};

// Ours: how long logs are kept, and where they are sent.
struct LogForward {
  Secret address;  // may hold a password
  TextList sources = {"tasks", "agent"};
  TextMap labels;
  std::string facility, tenant, ca_file;
  std::string batch_interval;  // a duration; empty: by the kind of node and receiver
};
struct Logs {
  std::string retention_size = "256MiB";
  Duration retention_age = hours(72);
  std::string write_interval;  // a duration; empty: by the kind of node
  TextList allowed_receivers;
  std::map<std::string, LogForward, std::less<>> forward;
};

// Ours: a further disk or a share that the client mounts.
struct NodeMount {
  std::string device, serial, label, nfs, smb, username, path;
  Secret password;
  TextList options;
  bool format = false, read_only = false;
};

struct HostVolume {
  std::string path;
  bool read_only = false;
};

struct HostNetwork {
  std::string cidr, interface, reserved_ports;
};

struct TemplateSettings {
  TextList function_denylist = {"executeTemplate", "plugin", "writeToFile"};
  bool disable_file_sandbox = false;
  Duration wait_min{}, wait_max{}, bounds_min{}, bounds_max{};  // 0: not said
};

struct ArtifactLimits {
  Duration http_read_timeout = minutes(30);
  std::string http_max_size = "100GB", decompression_size_limit = "100GB", set_environment_variables;
  int64_t decompression_file_count_limit = 4096;
  bool disable_filesystem_isolation = false, disable_artifact_inspection = false;
  TextList allowed_paths;  // ours
};

struct Client {
  bool enabled = false;
  std::string state_dir, alloc_dir, alloc_mounts_dir, host_volumes_dir, host_volume_plugin_dir;
  TextList servers;
  ServerJoin join;
  std::string node_class, node_pool = "default";
  TextMap meta, options, chroot_env;
  std::string network_interface, preferred_address_family;
  int64_t network_speed = 0, cpu_total_compute = 0, memory_total_mb = 0, disk_total_mb = 0,
          disk_free_mb = 0;  // 0: as found
  std::string reservable_cores;
  int64_t min_dynamic_port = 20000, max_dynamic_port = 32000;
  Duration max_kill_timeout = seconds(30), reboot_wait = seconds(30), gc_interval = minutes(1);
  bool edge = false;
  Duration edge_ping_interval = minutes(2), edge_alert_after{}, edge_batch_deadline = std::chrono::hours(24);
  int64_t gc_parallel_destroys = 2, gc_max_allocs = 50, node_max_allocs = 0;
  double gc_disk_usage_threshold = 80, gc_inode_usage_threshold = 70;
  bool no_host_uuid = true, disable_remote_exec = false, bind_wildcard_default_host_network = true,
       default_ineligible = false;
  std::string cni_path = "/opt/cni/bin", cni_config_dir = "/opt/cni/config";
  std::string bridge_network_name = "nomad", bridge_network_subnet = "172.26.64.0/20", bridge_network_subnet_ipv6;
  bool bridge_network_hairpin_mode = false;
  std::string cgroup_parent = "nomad.slice";
  Reserved reserved;
  std::map<std::string, HostVolume, std::less<>> host_volumes;
  std::map<std::string, NodeMount, std::less<>> mounts;
  std::map<std::string, HostNetwork, std::less<>> host_networks;
  TemplateSettings templates;
  ArtifactLimits artifact;
  TextList alloc_dir_users;  // ours
  bool drain_on_shutdown = false;  // the block is there
  Duration drain_deadline = hours(1);
  bool drain_force = false, drain_ignore_system_jobs = false;
  int64_t dynamic_user_min = 80000, dynamic_user_max = 89999;
};

struct Acl {
  bool enabled = false;
  Duration token_ttl = seconds(30), policy_ttl = seconds(30), role_ttl = seconds(30),
           token_min_expiration_ttl = minutes(1), token_max_expiration_ttl = hours(24);
  Secret replication_token;
  int64_t bootstrap_reset = 0;  // ours: what the file acl-bootstrap-reset would hold
};

struct Tls {
  bool http = false, rpc = false, verify_https_client = false, rpc_upgrade_mode = false;
  std::optional<bool> verify_server_hostname;  // only an explicit false accepts certificates without a role's name
  std::string ca_file, cert_file, key_file, tls_cipher_suites, tls_min_version = "tls12";
};

// Certificates that the cluster issues (agent/enrollment).
struct Cluster {
  bool enabled = false, create = false;
  bool mdns = true;
  Secret join_token, bootstrap_token;
};

struct Autopilot {
  std::optional<bool> cleanup_dead_servers;  // absent: true
  Duration last_contact_threshold = milliseconds(200), server_stabilization_time = seconds(10);
  int64_t max_trailing_logs = 250, min_quorum = 0;
  bool given = false;  // a file has the block
};

struct Telemetry {
  Duration in_memory_collection_interval = seconds(10), in_memory_retention_period = minutes(1),
           collection_interval = seconds(1);
  bool prometheus_metrics = false, disable_hostname = false, use_node_name = false, publish_allocation_metrics = false,
       publish_node_metrics = false;
  TextList prefix_filter;
  bool filter_default = true;
  std::string statsd_address, datadog_address;
  TextList datadog_tags, allowed_metadata_keys_in_metrics;
  bool include_alloc_metadata_in_metrics = false, disable_dispatched_job_summary_metrics = false;
};

struct UiLabel {
  std::string text, background_color, text_color;
};

struct Limits {
  Duration https_handshake_timeout = seconds(5), rpc_handshake_timeout = seconds(5);
  int64_t http_max_conns_per_client = 100, rpc_max_conns_per_client = 100;
};

struct Consul {
  std::string address;  // empty: not said
  Secret token, auth;
  bool ssl = false, verify_ssl = true;
  std::string ca_file, cert_file, key_file;
  std::optional<bool> auto_advertise, server_auto_join, client_auto_join;  // absent: whether there is an address
  std::string server_service_name = "nomad", client_service_name = "nomad-client";
  TextList tags;
};

struct Vault {
  bool enabled = false;
  std::string address = "https://vault.service.consul:8200", space, role, jwt_auth_backend_path = "jwt-nomad";
  std::string ca_file, ca_path, cert_file, key_file, tls_server_name;
  bool tls_skip_verify = false;
  TextList audience = {"vault.io"};  // these three are default_identity's
  Duration ttl = hours(1);
  TextMap extra_claims;
};

struct ServiceCatalog {  // ours
  std::string mode = "auto";  // or "built-in", "consul"
  std::string bind_address = "127.0.0.1";
  int64_t dns_port = 8600, http_port = 8500;  // 0: off
  bool task_dns = true;
};

struct Plugin {
  TextList args;
  drivers::ConfigMap config;
};

struct AgentConfig {
  std::string region = "global", datacenter = "dc1", name, data_dir, plugin_dir,
              bind_addr = "0.0.0.0";  // name: the host's
  std::string log_level = "INFO", log_file;
  bool log_json = false, log_include_location = false, enable_syslog = false;
  std::string syslog_facility = "LOCAL0";
  Duration log_rotate_duration = hours(24);
  int64_t log_rotate_bytes = 0, log_rotate_max_files = 0;
  Logs logs;
  bool enable_debug = false, leave_on_interrupt = false, leave_on_terminate = false;
  TextMap http_api_response_headers;
  TextList http_api_host_names;  // ours: names that the API is reached by, beside those that only its network knows
  bool machine_debug = false;          // ours: `machine debug` works without ACLs
  std::string machine_api = "closed";  // ours: "open" lets other agents pass verbs on to this machine without ACLs
  Ports ports;
  Addresses addresses, advertise;
  Server server;
  Client client;
  Acl acl;
  Tls tls;
  Cluster cluster;
  Autopilot autopilot;
  Telemetry telemetry;
  Limits limits;
  Consul consul;
  Vault vault;
  ServiceCatalog service_catalog;
  bool ui_enabled = true;
  UiLabel ui_label;
  std::map<std::string, Plugin, std::less<>> plugins;
  drivers::ConfigMap kept;  // what files say of keys that nothing acts on, by the names of their blocks: only for showing. No secrets
};

}  // namespace steppe::config

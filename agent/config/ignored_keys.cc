#include "agent/config/ignored_keys.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::config {
namespace {

constexpr IgnoredKeys kIgnored[] = {
    {"disable_update_check disable_anonymous_signature reporting.*", "Steppe reports to nobody", false},
    {"enable_debug", "there is no Go runtime to profile", false},
    {"eventlog.*", "only for Windows", false},
    {"plugin_dir client.common_plugin_dir", "drivers are built in, and no plugin is loaded", false},
    {"server.protocol_version server.raft_protocol server.raft_boltdb server.raft_logstore rpc.*",
     "Steppe has its own log store and its own protocol between agents", false},
    {"server.license_path server.non_production", "there is no licence", false},
    {"server.*.node_limit_for_feasibility_checks",
     "every feasible node is scored. The API stores the value and shows it"},
    {"server.plan_apply_pipeline server.deploy_query_rate_limit",
     "they tune parts of Nomad's servers that Steppe does not have", false},
    {"client.template.max_stale client.template.block_query_wait",
     "templates follow variables with one blocking query for each task", false},
    {"client.client_m*_port client.alloc_mounts_dir client.cpu_disable_dmidecode client.stats client.fingerprint",
     "no part of Steppe uses these ports, directories, programs or cloud probes", false},
    {"consul.name vault.name consul.namespace",
     "only the cluster named default is used, and no namespace of Consul Enterprise. Blocks with other names are "
     "skipped"},
    {"consul.*_auth_method consul.*_identity client.template.use_client_consul_token",
     "a real Consul is always asked with the agent's own token"},
    {"vault.token vault.allow_unauthenticated vault.task_token_ttl",
     "tasks log in to Vault by workload identity alone"},
    {"consul.* vault.* ui.consul ui.vault client.template.consul_retry client.template.vault_*",
     "not configurable; see [Services](services.md). Unknown keys in these blocks are accepted too"},
    {"client.nomad_service_discovery", "service discovery is always on"},
    {"server.csi_*", "a CSI claim is released when its allocation ends, and a plugin is listed while it runs", false},
    {"client.gc_volumes_on_node_gc", "only `volume delete` removes a volume"},
    {"audit.* sentinel.* autopilot.* server.non_voting_server server.upgrade_version", "features of Nomad Enterprise"},
    {"keyring server.root_key_*",
     "root keys are encrypted by the recovery key, not by a KMS. They rotate every 30 days, and stay until they are "
     "removed"},
    {"server.raft_snapshot_interval", "a snapshot is taken when the log has grown enough"},
    {"server.job_tracked_versions",
     "six versions are kept: servers with different values would store different states"},
    {"server.plan_rejection_tracker.*", "rejected plans do not make a node ineligible"},
    {"server.rejoin_after_leave server.start_timeout",
     "a server that starts always tries to join, and waits for its keys without a limit"},
    {"server.log_file client.log_file log_include_location", "an agent has one log, whose lines name no source file"},
    {"client.template.nomad_retry", "a template waits for the servers until they answer"},
    {"client.artifact.*",
     "http_read_timeout limits every kind of source, and archives are always unpacked in a sandbox"},
    {"client.no_host_uuid", "a node's id is always random"},
    {"client.default_ineligible", "a new node is eligible. Use a node pool to keep jobs off it"},
    {"client.cgroup_parent client.users.*",
     "tasks get cgroups below the agent's own choice, and run as the user that the job names"},
    {"client.preferred_address_family client.bind_wildcard_default_host_network client.bridge_network_* client.cni_* "
     "client.host_network.*",
     "not configurable: a node's IPv4 address comes first"},
    {"limits.https_handshake_timeout", "the handshake counts towards the time limits of the first request"},
    {"telemetry.*", "not supported; see [Monitoring](monitoring.md) for the sinks and labels that exist"},
    {"ui.*", "the web UI has a fixed content security policy and shows no hints"},
};

}  // namespace

std::span<const IgnoredKeys> ignored_keys() { return kIgnored; }

const IgnoredKeys* why_ignored(std::string_view path) {
  const auto matches = [path](std::string_view pattern) { return glob_match(pattern, path); };
  const auto* row = std::ranges::find_if(
      kIgnored, [&](const IgnoredKeys& one) { return std::ranges::any_of(split(one.paths, ' '), matches); });
  return row == std::end(kIgnored) ? nullptr : row;
}

}  // namespace steppe::config

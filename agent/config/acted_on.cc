#include <algorithm>
#include <array>

#include "agent/config/fields.h"

namespace steppe::config {
namespace {

// Sorted. One that ends with a dot stands for all below it.
constexpr auto kActedOn = std::to_array<std::string_view>({
    "acl.",
    "addresses.http",
    "addresses.rpc",
    "addresses.serf",
    "advertise.http",
    "advertise.rpc",
    "advertise.serf",
    "autopilot.",
    "bind_addr",
    "client.alloc_dir",
    "client.artifact.decompression_file_count_limit",
    "client.artifact.decompression_size_limit",
    "client.artifact.http_max_size",
    "client.artifact.http_read_timeout",
    "client.artifact.set_environment_variables",
    "client.chroot_env",
    "client.cpu_total_compute",
    "client.disk_free_mb",
    "client.disk_total_mb",
    "client.drain_on_shutdown.",
    "client.enabled",
    "client.gc_disk_usage_threshold",
    "client.gc_inode_usage_threshold",
    "client.gc_interval",
    "client.gc_max_allocs",
    "client.gc_parallel_destroys",
    "client.host_volume.",
    "client.max_dynamic_port",
    "client.max_kill_timeout",
    "client.memory_total_mb",
    "client.meta",
    "client.min_dynamic_port",
    "client.network_interface",
    "client.network_speed",
    "client.node_class",
    "client.node_max_allocs",
    "client.node_pool",
    "client.options",
    "client.reservable_cores",
    "client.reserved.",
    "client.server_join.retry_interval",
    "client.server_join.retry_join",
    "client.server_join.retry_max",
    "client.server_join.start_join",
    "client.servers",
    "client.state_dir",
    "data_dir",
    "datacenter",
    "http_api_host_names",
    "http_api_response_headers",
    "leave_on_interrupt",
    "leave_on_terminate",
    "limits.http_max_conns_per_client",
    "limits.rpc_handshake_timeout",
    "limits.rpc_max_conns_per_client",
    "log_json",
    "log_level",
    "machine_api",
    "name",
    "plugin.exec.",
    "plugin.raw_exec.",
    "ports.http",
    "ports.rpc",
    "ports.serf",
    "region",
    "server.acl_token_gc_threshold",
    "server.as_needed",
    "server.authoritative_region",
    "server.bootstrap_expect",
    "server.client_introduction.",
    "server.data_dir",
    "server.discard_alone",
    "server.enabled",
    "server.encrypt",
    "server.failover_heartbeat_ttl",
    "server.heartbeat_grace",
    "server.identity_algorithm",
    "server.max_heartbeats_per_second",
    "server.min_heartbeat_ttl",
    "server.oidc_issuer",
    "server.redundancy_zone",
    "server.retry_interval",
    "server.retry_join",
    "server.retry_max",
    "server.server_join.retry_interval",
    "server.server_join.retry_join",
    "server.server_join.retry_max",
    "server.server_join.start_join",
    "server.server_target",
    "server.site_heartbeat_grace",
    "server.start_join",
    "server.suspect_after",
    "tls.ca_file",
    "tls.cert_file",
    "tls.http",
    "tls.key_file",
    "tls.rpc",
    "tls.rpc_upgrade_mode",
    "tls.verify_https_client",
    "tls.verify_server_hostname",
});
static_assert(std::ranges::is_sorted(kActedOn));

}  // namespace

bool acted_on(std::string_view path) {
  // Of the names that begin like this path, the last one that is not above it.
  const auto above = std::ranges::upper_bound(kActedOn, path);
  if (above == kActedOn.begin()) return false;
  const std::string_view name = *std::prev(above);
  return name == path || (name.ends_with('.') && path.starts_with(name));
}

}  // namespace steppe::config

#include "agent/config/shown.h"

#include <algorithm>

#include "agent/config/fields.h"
#include "agent/config/join_credentials.h"
#include "init/base/text.h"
#include "init/base/version.h"
#include "init/json/writer.h"

namespace steppe::config {
namespace {

using drivers::ConfigList;
using drivers::ConfigMap;
using drivers::ConfigValue;

enum Form : uint8_t {
  kAsGiven,
  kNanoseconds,  // a duration as a number
  kBlock,        // null, and none of the rows below it, unless something in the block is set
  kHostNetworks,
  kHostVolumes,
};

struct Row {
  std::string_view name;  // in the answer; "X[]": the only item of a list
  std::string_view key;   // in the files; "": nothing here has a value for it
  std::string_view unset;  // JSON that Nomad shows for a setting that nobody changed
  Form form = kAsGiven;
};

// clang-format off
constexpr Row kRows[] = {
    {"ACL.Enabled", "acl.enabled", "false"},
    {"ACL.PolicyTTL", "acl.policy_ttl", "30000000000", kNanoseconds},
    {"ACL.ReplicationToken", "acl.replication_token", R"("")"},
    {"ACL.RoleTTL", "acl.role_ttl", "30000000000", kNanoseconds},
    {"ACL.TokenMaxExpirationTTL", "acl.token_max_expiration_ttl", "0", kNanoseconds},
    {"ACL.TokenMinExpirationTTL", "acl.token_min_expiration_ttl", "0", kNanoseconds},
    {"ACL.TokenTTL", "acl.token_ttl", "30000000000", kNanoseconds},
    {"Addresses.HTTP", "addresses.http", R"("")"},
    {"Addresses.RPC", "addresses.rpc", R"("")"},
    {"Addresses.Serf", "addresses.serf", R"("")"},
    {"AdvertiseAddrs.HTTP", "advertise.http", R"("")"},
    {"AdvertiseAddrs.RPC", "advertise.rpc", R"("")"},
    {"AdvertiseAddrs.Serf", "advertise.serf", R"("")"},
    {"Audit.Enabled", "audit.enabled", "null"},
    {"Audit.Filters", "", "null"},
    {"Audit.Sinks", "", "null"},
    {"Autopilot.CleanupDeadServers", "autopilot.cleanup_dead_servers", "null"},
    {"Autopilot.DisableUpgradeMigration", "autopilot.disable_upgrade_migration", "null"},
    {"Autopilot.EnableCustomUpgrades", "autopilot.enable_custom_upgrades", "null"},
    {"Autopilot.EnableRedundancyZones", "autopilot.enable_redundancy_zones", "null"},
    {"Autopilot.LastContactThreshold", "autopilot.last_contact_threshold", "200000000", kNanoseconds},
    {"Autopilot.MaxTrailingLogs", "autopilot.max_trailing_logs", "250"},
    {"Autopilot.MinQuorum", "autopilot.min_quorum", "0"},
    {"Autopilot.ServerStabilizationTime", "autopilot.server_stabilization_time", "10000000000", kNanoseconds},
    {"BindAddr", "bind_addr", R"("0.0.0.0")"},
    {"Client.AllocDir", "client.alloc_dir", R"("")"},
    {"Client.AllocMountsDir", "client.alloc_mounts_dir", R"("")"},
    {"Client.Artifact.DecompressionFileCountLimit", "client.artifact.decompression_file_count_limit", "4096"},
    {"Client.Artifact.DecompressionSizeLimit", "client.artifact.decompression_size_limit", R"("100GB")"},
    {"Client.Artifact.DisableArtifactInspection", "client.artifact.disable_artifact_inspection", "false"},
    {"Client.Artifact.DisableFilesystemIsolation", "client.artifact.disable_filesystem_isolation", "false"},
    {"Client.Artifact.FilesystemIsolationExtraPaths", "client.artifact.filesystem_isolation_extra_paths", "null"},
    {"Client.Artifact.GCSTimeout", "client.artifact.gcs_timeout", R"("30m")"},
    {"Client.Artifact.GitTimeout", "client.artifact.git_timeout", R"("30m")"},
    {"Client.Artifact.HTTPMaxSize", "client.artifact.http_max_size", R"("100GB")"},
    {"Client.Artifact.HTTPReadTimeout", "client.artifact.http_read_timeout", R"("30m")"},
    {"Client.Artifact.HgTimeout", "client.artifact.hg_timeout", R"("30m")"},
    {"Client.Artifact.S3Timeout", "client.artifact.s3_timeout", R"("30m")"},
    {"Client.Artifact.SetEnvironmentVariables", "client.artifact.set_environment_variables", R"("")"},
    {"Client.BindWildcardDefaultHostNetwork", "client.bind_wildcard_default_host_network", "true"},
    {"Client.BridgeNetworkHairpinMode", "client.bridge_network_hairpin_mode", "false"},
    {"Client.BridgeNetworkName", "client.bridge_network_name", R"("")"},
    {"Client.BridgeNetworkSubnet", "client.bridge_network_subnet", R"("")"},
    {"Client.BridgeNetworkSubnetIPv6", "client.bridge_network_subnet_ipv6", R"("")"},
    {"Client.CNIConfigDir", "client.cni_config_dir", R"("/opt/cni/config")"},
    {"Client.CNIPath", "client.cni_path", R"("/opt/cni/bin:/usr/libexec/cni")"},
    {"Client.CgroupParent", "client.cgroup_parent", R"("")"},
    {"Client.ChrootEnv", "client.chroot_env", "{}"},
    {"Client.ClientMaxPort", "client.client_max_port", "14512"},
    {"Client.ClientMinPort", "client.client_min_port", "14000"},
    {"Client.CommonPluginDir", "client.common_plugin_dir", R"("")"},
    {"Client.CpuCompute", "client.cpu_total_compute", "0"},
    {"Client.CpuDisableDmidecode", "client.cpu_disable_dmidecode", "false"},
    {"Client.DefaultIneligible", "client.default_ineligible", "false"},
    {"Client.DisableRemoteExec", "client.disable_remote_exec", "false"},
    {"Client.DiskFreeMB", "client.disk_free_mb", "0"},
    {"Client.DiskTotalMB", "client.disk_total_mb", "0"},
    {"Client.Drain", "client.drain_on_shutdown", "null", kBlock},
    {"Client.Drain.Deadline", "client.drain_on_shutdown.deadline", R"("1h")"},
    {"Client.Drain.Force", "client.drain_on_shutdown.force", "false"},
    {"Client.Drain.IgnoreSystemJobs", "client.drain_on_shutdown.ignore_system_jobs", "false"},
    {"Client.Enabled", "client.enabled", "false"},
    {"Client.Fingerprinters", "", "[]"},
    {"Client.GCDiskUsageThreshold", "client.gc_disk_usage_threshold", "80"},
    {"Client.GCInodeUsageThreshold", "client.gc_inode_usage_threshold", "70"},
    {"Client.GCInterval", "client.gc_interval", "60000000000", kNanoseconds},
    {"Client.GCMaxAllocs", "client.gc_max_allocs", "50"},
    {"Client.GCParallelDestroys", "client.gc_parallel_destroys", "2"},
    {"Client.GCVolumesOnNodeGC", "client.gc_volumes_on_node_gc", "false"},
    {"Client.HostNetworks", "", "null", kHostNetworks},
    {"Client.HostVolumePluginDir", "client.host_volume_plugin_dir", R"("")"},
    {"Client.HostVolumes", "", "null", kHostVolumes},
    {"Client.HostVolumesDir", "client.host_volumes_dir", R"("")"},
    {"Client.IntroToken", "", R"("")"},
    {"Client.LogFile", "client.log_file", R"("")"},
    {"Client.MaxDynamicPort", "client.max_dynamic_port", "32000"},
    {"Client.MaxKillTimeout", "client.max_kill_timeout", R"("30s")"},
    {"Client.MemoryMB", "client.memory_total_mb", "0"},
    {"Client.Meta", "client.meta", "{}"},
    {"Client.MinDynamicPort", "client.min_dynamic_port", "20000"},
    {"Client.NetworkInterface", "client.network_interface", R"("")"},
    {"Client.NetworkSpeed", "client.network_speed", "0"},
    {"Client.NoHostUUID", "client.no_host_uuid", "true"},
    {"Client.NodeClass", "client.node_class", R"("")"},
    {"Client.NodeMaxAllocs", "client.node_max_allocs", "0"},
    {"Client.NodePool", "client.node_pool", R"("default")"},
    {"Client.NomadServiceDiscovery", "client.nomad_service_discovery", "true"},
    {"Client.Options", "client.options", "{}"},
    {"Client.PreferredAddressFamily", "client.preferred_address_family", R"("")"},
    {"Client.ReservableCores", "client.reservable_cores", R"("")"},
    {"Client.Reserved.CPU", "client.reserved.cpu", "0"},
    {"Client.Reserved.Cores", "client.reserved.cores", R"("")"},
    {"Client.Reserved.DiskMB", "client.reserved.disk", "0"},
    {"Client.Reserved.MemoryMB", "client.reserved.memory", "0"},
    {"Client.Reserved.ReservedPorts", "client.reserved.reserved_ports", R"("")"},
    {"Client.ServerJoin.RetryInterval", "client.server_join.retry_interval", "30000000000", kNanoseconds},
    {"Client.ServerJoin.RetryJoin", "client.server_join.retry_join", "[]"},
    {"Client.ServerJoin.RetryMaxAttempts", "client.server_join.retry_max", "0"},
    {"Client.ServerJoin.StartJoin", "client.server_join.start_join", "null"},
    {"Client.Servers", "client.servers", "null"},
    {"Client.StateDir", "client.state_dir", R"("")"},
    {"Client.TemplateConfig.BlockQueryWaitTime", "client.template.block_query_wait", "300000000000", kNanoseconds},
    {"Client.TemplateConfig.BlockQueryWaitTimeHCL", "client.template.block_query_wait", R"("")"},
    {"Client.TemplateConfig.ConsulRetry.Attempts", "client.template.consul_retry.attempts", "12"},
    {"Client.TemplateConfig.ConsulRetry.Backoff", "client.template.consul_retry.backoff", "250000000", kNanoseconds},
    {"Client.TemplateConfig.ConsulRetry.BackoffHCL", "client.template.consul_retry.backoff", R"("")"},
    {"Client.TemplateConfig.ConsulRetry.MaxBackoff", "client.template.consul_retry.max_backoff", "60000000000", kNanoseconds},
    {"Client.TemplateConfig.ConsulRetry.MaxBackoffHCL", "client.template.consul_retry.max_backoff", R"("")"},
    {"Client.TemplateConfig.DisableSandbox", "client.template.disable_file_sandbox", "false"},
    {"Client.TemplateConfig.FunctionBlacklist", "client.template.function_blacklist", "null"},
    {"Client.TemplateConfig.FunctionDenylist", "client.template.function_denylist", R"(["executeTemplate", "plugin", "writeToFile"])"},
    {"Client.TemplateConfig.MaxStale", "client.template.max_stale", "315360000000000000", kNanoseconds},
    {"Client.TemplateConfig.MaxStaleHCL", "client.template.max_stale", R"("")"},
    {"Client.TemplateConfig.NomadRetry.Attempts", "client.template.nomad_retry.attempts", "12"},
    {"Client.TemplateConfig.NomadRetry.Backoff", "client.template.nomad_retry.backoff", "250000000", kNanoseconds},
    {"Client.TemplateConfig.NomadRetry.BackoffHCL", "client.template.nomad_retry.backoff", R"("")"},
    {"Client.TemplateConfig.NomadRetry.MaxBackoff", "client.template.nomad_retry.max_backoff", "60000000000", kNanoseconds},
    {"Client.TemplateConfig.NomadRetry.MaxBackoffHCL", "client.template.nomad_retry.max_backoff", R"("")"},
    {"Client.TemplateConfig.UseClientConsulToken", "client.template.use_client_consul_token", "false"},
    {"Client.TemplateConfig.VaultDefaultLeaseDuration", "client.template.vault_default_lease_duration", "300000000000", kNanoseconds},
    {"Client.TemplateConfig.VaultDefaultLeaseDurationHCL", "client.template.vault_default_lease_duration", R"("")"},
    {"Client.TemplateConfig.VaultRetry.Attempts", "client.template.vault_retry.attempts", "12"},
    {"Client.TemplateConfig.VaultRetry.Backoff", "client.template.vault_retry.backoff", "250000000", kNanoseconds},
    {"Client.TemplateConfig.VaultRetry.BackoffHCL", "client.template.vault_retry.backoff", R"("")"},
    {"Client.TemplateConfig.VaultRetry.MaxBackoff", "client.template.vault_retry.max_backoff", "60000000000", kNanoseconds},
    {"Client.TemplateConfig.VaultRetry.MaxBackoffHCL", "client.template.vault_retry.max_backoff", R"("")"},
    {"Client.TemplateConfig.Wait.Max", "client.template.wait.max", "240000000000", kNanoseconds},
    {"Client.TemplateConfig.Wait.MaxHCL", "client.template.wait.max", R"("")"},
    {"Client.TemplateConfig.Wait.Min", "client.template.wait.min", "5000000000", kNanoseconds},
    {"Client.TemplateConfig.Wait.MinHCL", "client.template.wait.min", R"("")"},
    {"Client.TemplateConfig.WaitBounds", "client.template.wait_bounds", "null", kBlock},
    {"Client.TemplateConfig.WaitBounds.Max", "client.template.wait_bounds.max", "null", kNanoseconds},
    {"Client.TemplateConfig.WaitBounds.MaxHCL", "client.template.wait_bounds.max", R"("")"},
    {"Client.TemplateConfig.WaitBounds.Min", "client.template.wait_bounds.min", "null", kNanoseconds},
    {"Client.TemplateConfig.WaitBounds.MinHCL", "client.template.wait_bounds.min", R"("")"},
    {"Client.Users.MaxDynamicUser", "client.users.dynamic_user_max", "89999"},
    {"Client.Users.MinDynamicUser", "client.users.dynamic_user_min", "80000"},
    {"Consuls[].Addr", "consul.address", R"("127.0.0.1:8500")"},
    {"Consuls[].Auth", "consul.auth", R"("")"},
    {"Consuls[].AutoAdvertise", "consul.auto_advertise", "true"},
    {"Consuls[].CAFile", "consul.ca_file", R"("")"},
    {"Consuls[].CertFile", "consul.cert_file", R"("")"},
    {"Consuls[].ChecksUseAdvertise", "consul.checks_use_advertise", "false"},
    {"Consuls[].ClientAutoJoin", "consul.client_auto_join", "true"},
    {"Consuls[].ClientFailuresBeforeCritical", "consul.client_failures_before_critical", "0"},
    {"Consuls[].ClientFailuresBeforeWarning", "consul.client_failures_before_warning", "0"},
    {"Consuls[].ClientHTTPCheckName", "consul.client_http_check_name", R"("Nomad Client HTTP Check")"},
    {"Consuls[].ClientServiceName", "consul.client_service_name", R"("nomad-client")"},
    {"Consuls[].EnableSSL", "consul.ssl", "false"},
    {"Consuls[].GRPCAddr", "consul.grpc_address", R"("")"},
    {"Consuls[].GRPCCAFile", "consul.grpc_ca_file", R"("")"},
    {"Consuls[].KeyFile", "consul.key_file", R"("")"},
    {"Consuls[].Name", "consul.name", R"("default")"},
    {"Consuls[].Namespace", "consul.namespace", R"("")"},
    {"Consuls[].ServerAutoJoin", "consul.server_auto_join", "true"},
    {"Consuls[].ServerFailuresBeforeCritical", "consul.server_failures_before_critical", "0"},
    {"Consuls[].ServerFailuresBeforeWarning", "consul.server_failures_before_warning", "0"},
    {"Consuls[].ServerHTTPCheckName", "consul.server_http_check_name", R"("Nomad Server HTTP Check")"},
    {"Consuls[].ServerRPCCheckName", "consul.server_rpc_check_name", R"("Nomad Server RPC Check")"},
    {"Consuls[].ServerSerfCheckName", "consul.server_serf_check_name", R"("Nomad Server Serf Check")"},
    {"Consuls[].ServerServiceName", "consul.server_service_name", R"("nomad")"},
    {"Consuls[].ServiceIdentity", "", "null"},
    {"Consuls[].ServiceIdentityAuthMethod", "consul.service_auth_method", R"("nomad-workloads")"},
    {"Consuls[].ShareSSL", "consul.share_ssl", "null"},
    {"Consuls[].Tags", "consul.tags", "null"},
    {"Consuls[].TaskIdentity", "", "null"},
    {"Consuls[].TaskIdentityAuthMethod", "consul.task_auth_method", R"("nomad-workloads")"},
    {"Consuls[].Timeout", "consul.timeout", "5000000000", kNanoseconds},
    {"Consuls[].Token", "consul.token", R"("")"},
    {"Consuls[].VerifySSL", "consul.verify_ssl", "true"},
    {"DataDir", "data_dir", R"("")"},
    {"Datacenter", "datacenter", R"("dc1")"},
    {"DisableAnonymousSignature", "disable_anonymous_signature", "false"},
    {"DisableUpdateCheck", "disable_update_check", "false"},
    {"EnableDebug", "enable_debug", "false"},
    {"EnableSyslog", "enable_syslog", "false"},
    {"Eventlog.Enabled", "eventlog.enabled", "false"},
    {"Eventlog.Level", "eventlog.level", R"("error")"},
    {"HTTPAPIResponseHeaders", "http_api_response_headers", "{}"},
    {"KEKProviders", "", "null"},
    {"LeaveOnInt", "leave_on_interrupt", "false"},
    {"LeaveOnTerm", "leave_on_terminate", "false"},
    {"Limits.HTTPMaxConnsPerClient", "limits.http_max_conns_per_client", "100"},
    {"Limits.HTTPSHandshakeTimeout", "limits.https_handshake_timeout", R"("5s")"},
    {"Limits.RPCHandshakeTimeout", "limits.rpc_handshake_timeout", R"("5s")"},
    {"Limits.RPCMaxConnsPerClient", "limits.rpc_max_conns_per_client", "100"},
    {"LogFile", "log_file", R"("")"},
    {"LogIncludeLocation", "log_include_location", "false"},
    {"LogJson", "log_json", "false"},
    {"LogLevel", "log_level", R"("INFO")"},
    {"LogRotateBytes", "log_rotate_bytes", "0"},
    {"LogRotateDuration", "log_rotate_duration", R"("")"},
    {"LogRotateMaxFiles", "log_rotate_max_files", "0"},
    {"NodeName", "name", R"("")"},
    {"PluginDir", "plugin_dir", R"("")"},
    {"Ports.HTTP", "ports.http", "4646"},
    {"Ports.RPC", "ports.rpc", "4647"},
    {"Ports.Serf", "ports.serf", "4648"},
    {"RPC.AcceptBacklog", "rpc.accept_backlog", "256"},
    {"RPC.ConnectionWriteTimeout", "rpc.connection_write_timeout", "10000000000", kNanoseconds},
    {"RPC.ConnectionWriteTimeoutHCL", "rpc.connection_write_timeout", R"("10s")"},
    {"RPC.DialTimeout", "rpc.dial_timeout", "10000000000", kNanoseconds},
    {"RPC.DialTimeoutHCL", "rpc.dial_timeout", R"("10s")"},
    {"RPC.KeepAliveInterval", "rpc.keep_alive_interval", "30000000000", kNanoseconds},
    {"RPC.KeepAliveIntervalHCL", "rpc.keep_alive_interval", R"("30s")"},
    {"RPC.StreamCloseTimeout", "rpc.stream_close_timeout", "300000000000", kNanoseconds},
    {"RPC.StreamCloseTimeoutHCL", "rpc.stream_close_timeout", R"("5m")"},
    {"RPC.StreamOpenTimeout", "rpc.stream_open_timeout", "75000000000", kNanoseconds},
    {"RPC.StreamOpenTimeoutHCL", "rpc.stream_open_timeout", R"("75s")"},
    {"Region", "region", R"("global")"},
    {"Reporting.DisableUsageReporting", "reporting.disable_product_usage_reporting", "null"},
    {"Reporting.ExportInterval", "reporting.export_interval", "0", kNanoseconds},
    {"Reporting.License.Enabled", "reporting.license.enabled", "null"},
    {"Reporting.NonProduction", "reporting.non_production", "false"},
    {"Reporting.SnapshotRetentionTime", "reporting.snapshot_retention_time", "0", kNanoseconds},
    {"Reporting.SnapshotRetentionTimeHCL", "reporting.snapshot_retention_time", R"("")"},
    {"Sentinel.AdditionalEnabledModules", "sentinel.additional_enabled_modules", "null"},
    {"Sentinel.Imports", "", "null"},
    {"Server.ACLTokenGCThreshold", "server.acl_token_gc_threshold", R"("")"},
    {"Server.AuthoritativeRegion", "server.authoritative_region", R"("")"},
    {"Server.BatchEvalGCThreshold", "server.batch_eval_gc_threshold", R"("")"},
    {"Server.BootstrapExpect", "server.bootstrap_expect", "0"},
    {"Server.CSIPluginGCThreshold", "server.csi_plugin_gc_threshold", R"("")"},
    {"Server.CSIVolumeClaimGCInterval", "server.csi_volume_claim_gc_interval", R"("")"},
    {"Server.CSIVolumeClaimGCThreshold", "server.csi_volume_claim_gc_threshold", R"("")"},
    {"Server.ClientIntroduction.DefaultIdentityTTL", "server.client_introduction.default_identity_ttl", "0", kNanoseconds},
    {"Server.ClientIntroduction.Enforcement", "server.client_introduction.enforcement", R"("")"},
    {"Server.ClientIntroduction.MaxIdentityTTL", "server.client_introduction.max_identity_ttl", "0", kNanoseconds},
    {"Server.DataDir", "server.data_dir", R"("")"},
    {"Server.DefaultSchedulerConfig", "server.default_scheduler_config", "null", kBlock},
    {"Server.DefaultSchedulerConfig.MemoryOversubscriptionEnabled", "server.default_scheduler_config.memory_oversubscription_enabled", "false"},
    {"Server.DefaultSchedulerConfig.PauseEvalBroker", "server.default_scheduler_config.pause_eval_broker", "false"},
    {"Server.DefaultSchedulerConfig.PreemptionConfig.BatchSchedulerEnabled", "server.default_scheduler_config.preemption_config.batch_scheduler_enabled", "false"},
    {"Server.DefaultSchedulerConfig.PreemptionConfig.ServiceSchedulerEnabled", "server.default_scheduler_config.preemption_config.service_scheduler_enabled", "false"},
    {"Server.DefaultSchedulerConfig.PreemptionConfig.SysBatchSchedulerEnabled", "server.default_scheduler_config.preemption_config.sysbatch_scheduler_enabled", "false"},
    {"Server.DefaultSchedulerConfig.PreemptionConfig.SystemSchedulerEnabled", "server.default_scheduler_config.preemption_config.system_scheduler_enabled", "true"},
    {"Server.DefaultSchedulerConfig.RejectJobRegistration", "server.default_scheduler_config.reject_job_registration", "false"},
    {"Server.DefaultSchedulerConfig.SchedulerAlgorithm", "server.default_scheduler_config.scheduler_algorithm", R"("binpack")"},
    {"Server.DeploymentGCThreshold", "server.deployment_gc_threshold", R"("")"},
    {"Server.DeploymentQueryRateLimit", "server.deploy_query_rate_limit", "0.0"},
    {"Server.EnableEventBroker", "server.enable_event_broker", "true"},
    {"Server.Enabled", "server.enabled", "false"},
    {"Server.EnabledSchedulers", "server.enabled_schedulers", "null"},
    {"Server.EvalGCThreshold", "server.eval_gc_threshold", R"("")"},
    {"Server.EventBufferSize", "server.event_buffer_size", "100"},
    {"Server.FailoverHeartbeatTTL", "server.failover_heartbeat_ttl", "0", kNanoseconds},
    {"Server.HeartbeatGrace", "server.heartbeat_grace", "0", kNanoseconds},
    {"Server.JobDefaultPriority", "server.job_default_priority", "null"},
    {"Server.JobGCInterval", "server.job_gc_interval", R"("")"},
    {"Server.JobGCThreshold", "server.job_gc_threshold", R"("")"},
    {"Server.JobMaxCount", "server.job_max_count", "null"},
    {"Server.JobMaxPriority", "server.job_max_priority", "null"},
    {"Server.JobMaxSourceSize", "server.job_max_source_size", R"("1M")"},
    {"Server.JobTrackedVersions", "server.job_tracked_versions", "6"},
    {"Server.LicenseEnv", "server.license_env", R"("")"},
    {"Server.LicensePath", "server.license_path", R"("")"},
    {"Server.LogFile", "server.log_file", R"("")"},
    {"Server.MaxHeartbeatsPerSecond", "server.max_heartbeats_per_second", "0.0"},
    {"Server.MinHeartbeatTTL", "server.min_heartbeat_ttl", "0", kNanoseconds},
    {"Server.NodeGCThreshold", "server.node_gc_threshold", R"("")"},
    {"Server.NonProduction", "server.non_production", "false"},
    {"Server.NonVotingServer", "server.non_voting_server", "false"},
    {"Server.NumSchedulers", "server.num_schedulers", "null"},
    {"Server.OIDCIssuer", "server.oidc_issuer", R"("")"},
    {"Server.PlanApplyPipeline", "server.plan_apply_pipeline", "1"},
    {"Server.PlanRejectionTracker.Enabled", "server.plan_rejection_tracker.enabled", "false"},
    {"Server.PlanRejectionTracker.NodeThreshold", "server.plan_rejection_tracker.node_threshold", "100"},
    {"Server.PlanRejectionTracker.NodeWindow", "server.plan_rejection_tracker.node_window", "300000000000", kNanoseconds},
    {"Server.RaftBoltConfig", "", "null"},
    {"Server.RaftLogStoreConfig", "", "null"},
    {"Server.RaftMultiplier", "server.raft_multiplier", "null"},
    {"Server.RaftProtocol", "server.raft_protocol", "3"},
    {"Server.RaftSnapshotInterval", "server.raft_snapshot_interval", "null"},
    {"Server.RaftSnapshotThreshold", "server.raft_snapshot_threshold", "null"},
    {"Server.RaftTrailingLogs", "server.raft_trailing_logs", "null"},
    {"Server.RedundancyZone", "server.redundancy_zone", R"("")"},
    {"Server.RejoinAfterLeave", "server.rejoin_after_leave", "false"},
    {"Server.RetryInterval", "server.retry_interval", "0", kNanoseconds},
    {"Server.RetryJoin", "server.retry_join", "[]"},
    {"Server.RetryMaxAttempts", "server.retry_max", "0"},
    {"Server.RootKeyGCInterval", "server.root_key_gc_interval", R"("")"},
    {"Server.RootKeyGCThreshold", "server.root_key_gc_threshold", R"("")"},
    {"Server.RootKeyRotationThreshold", "server.root_key_rotation_threshold", R"("")"},
    {"Server.Search.FuzzyEnabled", "server.search.fuzzy_enabled", "true"},
    {"Server.Search.LimitQuery", "server.search.limit_query", "20"},
    {"Server.Search.LimitResults", "server.search.limit_results", "100"},
    {"Server.Search.MinTermLength", "server.search.min_term_length", "2"},
    {"Server.ServerJoin.RetryInterval", "server.server_join.retry_interval", "30000000000", kNanoseconds},
    {"Server.ServerJoin.RetryJoin", "server.server_join.retry_join", "[]"},
    {"Server.ServerJoin.RetryMaxAttempts", "server.server_join.retry_max", "0"},
    {"Server.ServerJoin.StartJoin", "server.server_join.start_join", "null"},
    {"Server.StartJoin", "server.start_join", "[]"},
    {"Server.StartTimeout", "server.start_timeout", R"("")"},
    {"Server.UpgradeVersion", "server.upgrade_version", R"("")"},
    {"SyslogFacility", "syslog_facility", R"("LOCAL0")"},
    {"TLSConfig.CAFile", "tls.ca_file", R"("")"},
    {"TLSConfig.CertFile", "tls.cert_file", R"("")"},
    {"TLSConfig.Checksum", "tls.checksum", R"("")"},
    {"TLSConfig.EnableHTTP", "tls.http", "false"},
    {"TLSConfig.EnableRPC", "tls.rpc", "false"},
    {"TLSConfig.KeyFile", "tls.key_file", R"("")"},
    {"TLSConfig.KeyLoader", "", "{}"},
    {"TLSConfig.RPCUpgradeMode", "tls.rpc_upgrade_mode", "false"},
    {"TLSConfig.TLSCipherSuites", "tls.tls_cipher_suites", R"("")"},
    {"TLSConfig.TLSMinVersion", "tls.tls_min_version", R"("")"},
    {"TLSConfig.VerifyHTTPSClient", "tls.verify_https_client", "false"},
    {"TLSConfig.VerifyServerHostname", "tls.verify_server_hostname", "false"},
    {"Telemetry.AllowedMetadataKeysInMetrics", "telemetry.allowed_metadata_keys_in_metrics", "[]"},
    {"Telemetry.CirconusAPIApp", "telemetry.circonus_api_app", R"("")"},
    {"Telemetry.CirconusAPIToken", "telemetry.circonus_api_token", R"("")"},
    {"Telemetry.CirconusAPIURL", "telemetry.circonus_api_url", R"("")"},
    {"Telemetry.CirconusBrokerID", "telemetry.circonus_broker_id", R"("")"},
    {"Telemetry.CirconusBrokerSelectTag", "telemetry.circonus_broker_select_tag", R"("")"},
    {"Telemetry.CirconusCheckDisplayName", "telemetry.circonus_check_display_name", R"("")"},
    {"Telemetry.CirconusCheckForceMetricActivation", "telemetry.circonus_check_force_metric_activation", R"("")"},
    {"Telemetry.CirconusCheckID", "telemetry.circonus_check_id", R"("")"},
    {"Telemetry.CirconusCheckInstanceID", "telemetry.circonus_check_instance_id", R"("")"},
    {"Telemetry.CirconusCheckSearchTag", "telemetry.circonus_check_search_tag", R"("")"},
    {"Telemetry.CirconusCheckSubmissionURL", "telemetry.circonus_submission_url", R"("")"},
    {"Telemetry.CirconusCheckTags", "telemetry.circonus_check_tags", R"("")"},
    {"Telemetry.CirconusSubmissionInterval", "telemetry.circonus_submission_interval", R"("")"},
    {"Telemetry.CollectionInterval", "telemetry.collection_interval", R"("1s")"},
    {"Telemetry.DataDogAddr", "telemetry.datadog_address", R"("")"},
    {"Telemetry.DataDogTags", "telemetry.datadog_tags", "null"},
    {"Telemetry.DisableAllocationHookMetrics", "telemetry.disable_allocation_hook_metrics", "false"},
    {"Telemetry.DisableDispatchedJobSummaryMetrics", "telemetry.disable_dispatched_job_summary_metrics", "false"},
    {"Telemetry.DisableHostname", "telemetry.disable_hostname", "false"},
    {"Telemetry.DisableQuotaUtilizationMetrics", "telemetry.disable_quota_utilization_metrics", "false"},
    {"Telemetry.DisableRPCRateMetricsLabels", "telemetry.disable_rpc_rate_metrics_labels", "false"},
    {"Telemetry.FilterDefault", "telemetry.filter_default", "null"},
    {"Telemetry.InMemoryCollectionInterval", "telemetry.in_memory_collection_interval", R"("10s")"},
    {"Telemetry.InMemoryRetentionPeriod", "telemetry.in_memory_retention_period", R"("1m")"},
    {"Telemetry.IncludeAllocMetadataInMetrics", "telemetry.include_alloc_metadata_in_metrics", "false"},
    {"Telemetry.PrefixFilter", "telemetry.prefix_filter", "null"},
    {"Telemetry.PrometheusMetrics", "telemetry.prometheus_metrics", "false"},
    {"Telemetry.PublishAllocationMetrics", "telemetry.publish_allocation_metrics", "false"},
    {"Telemetry.PublishNodeMetrics", "telemetry.publish_node_metrics", "false"},
    {"Telemetry.StatsdAddr", "telemetry.statsd_address", R"("")"},
    {"Telemetry.StatsiteAddr", "telemetry.statsite_address", R"("")"},
    {"Telemetry.UseNodeName", "telemetry.use_node_name", "false"},
    {"UI.Consul.BaseUIURL", "ui.consul.ui_url", R"("")"},
    {"UI.ContentSecurityPolicy.ConnectSrc", "ui.content_security_policy.connect_src", R"(["*"])"},
    {"UI.ContentSecurityPolicy.DefaultSrc", "ui.content_security_policy.default_src", R"(["'none'"])"},
    {"UI.ContentSecurityPolicy.FormAction", "ui.content_security_policy.form_action", R"(["'none'"])"},
    {"UI.ContentSecurityPolicy.FrameAncestors", "ui.content_security_policy.frame_ancestors", R"(["'none'"])"},
    {"UI.ContentSecurityPolicy.ImgSrc", "ui.content_security_policy.img_src", R"(["'self'", "data:"])"},
    {"UI.ContentSecurityPolicy.ScriptSrc", "ui.content_security_policy.script_src", R"(["'self'"])"},
    {"UI.ContentSecurityPolicy.StyleSrc", "ui.content_security_policy.style_src", R"(["'self'", "'unsafe-inline'"])"},
    {"UI.Enabled", "ui.enabled", "true"},
    {"UI.Label.BackgroundColor", "ui.label.background_color", R"("")"},
    {"UI.Label.Text", "ui.label.text", R"("")"},
    {"UI.Label.TextColor", "ui.label.text_color", R"("")"},
    {"UI.ShowCLIHints", "ui.show_cli_hints", "true"},
    {"UI.Vault.BaseUIURL", "ui.vault.ui_url", R"("")"},
    {"Vaults[].Addr", "vault.address", R"("https://vault.service.consul:8200")"},
    {"Vaults[].ConnectionRetryIntv", "vault.connection_retry_intv", "30000000000", kNanoseconds},
    {"Vaults[].DefaultIdentity", "", "null"},
    {"Vaults[].Enabled", "vault.enabled", "null"},
    {"Vaults[].JWTAuthBackendPath", "vault.jwt_auth_backend_path", R"("jwt-nomad")"},
    {"Vaults[].Name", "vault.name", R"("default")"},
    {"Vaults[].Namespace", "vault.namespace", R"("")"},
    {"Vaults[].Role", "vault.create_from_role", R"("")"},
    {"Vaults[].TLSCaFile", "vault.ca_file", R"("")"},
    {"Vaults[].TLSCaPath", "vault.ca_path", R"("")"},
    {"Vaults[].TLSCertFile", "vault.cert_file", R"("")"},
    {"Vaults[].TLSKeyFile", "vault.key_file", R"("")"},
    {"Vaults[].TLSServerName", "vault.tls_server_name", R"("")"},
    {"Vaults[].TLSSkipVerify", "vault.tls_skip_verify", "null"},
    {"Vaults[].Token", "vault.token", R"("")"},
};
// clang-format on

// All settings as a tree of their keys. Durations are texts.
class Tree final : public Fields {
 public:
  explicit Tree(ConfigMap& out) : out_(out) {}
  void text(std::string_view key, std::string& value) override { put(key, value); }
  void flag(std::string_view key, bool& value) override { put(key, value); }
  void optional_flag(std::string_view key, std::optional<bool>& value) override {
    if (value) put(key, *value);
  }
  void integer(std::string_view key, int64_t& value, int64_t, int64_t) override { put(key, value); }
  void optional_integer(std::string_view key, std::optional<int64_t>& value, int64_t, int64_t) override {
    if (value) put(key, *value);
  }
  void real(std::string_view key, double& value) override { put(key, value); }
  void duration(std::string_view key, Duration& value) override { put(key, format_duration(value)); }
  void texts(std::string_view key, TextList& value, Lists) override {
    put(key, ConfigList(value.begin(), value.end()));
  }
  void map(std::string_view key, TextMap& value) override { put(key, ConfigMap(value.begin(), value.end())); }
  void secret(std::string_view key, Secret& value) override { put(key, value.empty() ? "" : "<redacted>"); }
  void opaque(std::string_view key, ConfigMap& value) override { put(key, value); }
  void ignored(std::string_view) override {}
  bool reading() const override { return false; }
  void block(std::string_view key, const std::function<void(Fields&)>& inside) override {
    ConfigMap below;
    Tree tree(below);
    inside(tree);
    put(key, std::move(below));
  }
  void named_blocks(std::string_view, const std::vector<std::string>&,
                    const std::function<void(Fields&, const std::string&)>&) override {}

 private:
  void put(std::string_view key, ConfigValue value) { out_.insert_or_assign(std::string(key), std::move(value)); }
  ConfigMap& out_;
};

ConfigMap tree_of(AgentConfig config) {
  ConfigMap out;
  Tree tree(out);
  describe(tree, config);
  return out;
}

const ConfigValue* find(const ConfigMap& tree, std::string_view path) {
  const ConfigMap* at = &tree;
  while (true) {
    const size_t dot = path.find('.');
    const auto found = at->find(path.substr(0, dot));
    if (found == at->end()) return nullptr;
    if (dot == std::string_view::npos) return &found->second;
    at = std::get_if<ConfigMap>(&found->second.value);
    if (at == nullptr) return nullptr;
    path.remove_prefix(dot + 1);
  }
}

void write_value(json::Writer& writer, const ConfigValue& value) {
  if (const auto* map = std::get_if<ConfigMap>(&value.value)) {
    writer.begin_object();
    for (const auto& [key, item] : *map) {
      writer.key(key);
      write_value(writer, item);
    }
    writer.end_object();
  } else if (const auto* list = std::get_if<ConfigList>(&value.value)) {
    writer.begin_array();
    for (const ConfigValue& item : *list) write_value(writer, item);
    writer.end_array();
  } else if (const auto* text = std::get_if<std::string>(&value.value)) {
    writer.text(*text);
  } else if (const auto* flag = std::get_if<bool>(&value.value)) {
    writer.boolean(*flag);
  } else if (const auto* integer = std::get_if<int64_t>(&value.value)) {
    writer.integer(*integer);
  } else if (const auto* real = std::get_if<double>(&value.value)) {
    writer.number(*real);
  } else {
    writer.null();
  }
}

// Opens and closes the objects on the way from one name to the next.
class Objects {
 public:
  explicit Objects(json::Writer& writer) : writer_(writer) {}
  // The writer stands behind the key then.
  void enter(std::string_view name) {
    std::vector<std::string_view> way = split(name, '.');
    const std::string_view last = way.back();
    way.pop_back();
    const auto same = static_cast<size_t>(std::ranges::mismatch(way, open_).in1 - way.begin());
    leave(same);
    for (size_t i = same; i < way.size(); ++i) {
      const bool in_list = way[i].ends_with("[]");
      writer_.key(in_list ? way[i].substr(0, way[i].size() - 2) : way[i]);
      if (in_list) writer_.begin_array();
      writer_.begin_object();
      open_.push_back(way[i]);
    }
    writer_.key(last);
  }
  void leave(size_t depth = 0) {
    for (; open_.size() > depth; open_.pop_back()) {
      writer_.end_object();
      if (open_.back().ends_with("[]")) writer_.end_array();
    }
  }

 private:
  json::Writer& writer_;
  std::vector<std::string_view> open_;
};

void write_duration(json::Writer& writer, const ConfigValue& value) {
  const auto* text = std::get_if<std::string>(&value.value);
  const Result<Duration> parsed = text == nullptr ? Result<Duration>(Code::kInvalid, "") : parse_duration(*text);
  parsed.ok() ? writer.integer(parsed->count()) : write_value(writer, value);
}

void write_host_networks(json::Writer& writer, const Client& client) {
  ConfigList list;
  for (const auto& [name, network] : client.host_networks) {
    list.emplace_back(ConfigMap{{"Name", name},
                                {"CIDR", network.cidr},
                                {"Interface", network.interface},
                                {"ReservedPorts", network.reserved_ports}});
  }
  list.empty() ? writer.null() : write_value(writer, list);
}

void write_host_volumes(json::Writer& writer, const Client& client) {
  ConfigList list;
  for (const auto& [name, volume] : client.host_volumes)
    list.emplace_back(ConfigMap{{"Name", name}, {"Path", volume.path}, {"ReadOnly", volume.read_only}});
  list.empty() ? writer.null() : write_value(writer, list);
}

void write_rows(json::Writer& writer, const AgentConfig& config) {
  static const ConfigMap defaults = tree_of({});
  const ConfigMap settings = tree_of(without_join_credentials(config));
  // What nobody changed, or said: null.
  const auto changed = [&](std::string_view key) -> const ConfigValue* {
    if (key.empty()) return nullptr;
    if (const ConfigValue* kept = find(config.kept, key)) return kept;
    const ConfigValue* now = find(settings, key);
    const ConfigValue* before = find(defaults, key);
    return now != nullptr && (before == nullptr || now->value != before->value) ? now : nullptr;
  };
  Objects objects(writer);
  std::string_view absent;  // the block that nobody wrote
  for (const Row& row : kRows) {
    if (!absent.empty() && row.name.starts_with(absent) && row.name.substr(absent.size()).starts_with('.')) continue;
    const ConfigValue* value = changed(row.key);
    if (row.form == kBlock) {
      absent = value == nullptr ? row.name : std::string_view();
      if (value != nullptr) continue;
    }
    objects.enter(row.name);
    switch (row.form) {
      case kHostNetworks: write_host_networks(writer, config.client); break;
      case kHostVolumes: write_host_volumes(writer, config.client); break;
      case kNanoseconds: value == nullptr ? writer.raw(row.unset) : write_duration(writer, *value); break;
      default: value == nullptr ? writer.raw(row.unset) : write_value(writer, *value);
    }
  }
  objects.leave();
}

void write_texts(json::Writer& writer, std::string_view key, const TextList& texts) {
  writer.key(key);
  if (texts.empty()) return writer.null();
  write_value(writer, ConfigList(texts.begin(), texts.end()));
}

void write_plugins(json::Writer& writer, const AgentConfig& config) {
  writer.key("Plugins");
  if (config.plugins.empty()) return writer.null();
  writer.begin_array();
  for (const auto& [name, plugin] : config.plugins) {
    writer.begin_object();
    writer.key("Name");
    writer.text(name);
    write_texts(writer, "Args", plugin.args);
    writer.key("Config");
    plugin.config.empty() ? writer.null() : write_value(writer, plugin.config);
    writer.end_object();
  }
  writer.end_array();
}

}  // namespace

std::string show_as_nomad(const AgentConfig& config, const Origin& origin) {
  std::string out;
  json::Writer writer(&out);
  writer.begin_object();
  write_rows(writer, config);
  write_plugins(writer, config);
  writer.key("DevMode");
  writer.boolean(origin.dev);
  write_texts(writer, "ConfigPaths", origin.paths);
  write_texts(writer, "Files", origin.files);
  writer.key("Version");
  writer.begin_object();
  for (const auto& [key, value] :
       std::initializer_list<std::pair<std::string_view, std::string_view>>{{"Version", kNomadVersion},
                                                                            {"VersionPrerelease", ""},
                                                                            {"VersionMetadata", ""},
                                                                            {"Revision", ""},
                                                                            {"Steppe", program_version()}}) {
    writer.key(key);
    writer.text(value);
  }
  writer.key("BuildDate");
  writer.null();
  writer.end_object();
  writer.end_object();
  return out;
}

}  // namespace steppe::config

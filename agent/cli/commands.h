#pragma once

#include "agent/cli/command.h"

namespace steppe::cli {

// One function a command; the table of registry.cc says with which words and flags.
#define STEPPE_CLI_COMMANDS(X)                                                                                              \
  X(job_run) X(job_validate) X(job_plan) X(job_status) X(job_stop) X(job_history) X(job_inspect) X(job_revert) X(job_init)  \
  X(job_allocs) X(job_deployments) X(job_eval) X(job_periodic_force) X(alloc_status) X(alloc_logs) X(alloc_fs) X(alloc_exec) \
  X(alloc_restart) X(alloc_signal) X(alloc_stop) X(node_status) X(node_drain) X(node_replace) X(node_eligibility) X(eval_status) X(eval_list) \
  X(deployment_fail) X(deployment_list) X(deployment_pause) X(deployment_promote) X(deployment_resume) X(deployment_status) \
  X(job_promote) X(job_start) X(config_validate) X(machine_info) X(machine_dmesg) X(machine_logs) X(machine_services) X(machine_disks) X(machine_mounts) \
  X(machine_processes) X(machine_time) X(machine_slots) X(machine_reboot) X(machine_poweroff) X(machine_stage) X(machine_try) X(machine_bless) \
  X(machine_revert) X(machine_forgive) X(machine_validate) X(machine_kexec) X(machine_install) X(machine_wipe) X(machine_extension_add) X(machine_extension_list) X(machine_extension_remove) X(machine_config_get) X(machine_configure) X(machine_config_apply) X(server_members) X(status) X(version) X(system_gc) X(system_reconcile)           \
  X(tls_ca_create) X(tls_cert_create) X(server_join) X(server_force_leave) X(cluster_finalize) X(raft_list_peers) X(raft_remove_peer) X(raft_transfer_leadership) X(autopilot_get) X(autopilot_set) X(autopilot_health) \
  X(agent_info) X(operator_api) X(operator_metrics) X(job_dispatch) X(job_action) X(job_scale) X(job_scaling_events) X(job_restart) X(scaling_policy_list) \
  X(scaling_policy_info) X(node_pool_list) X(node_pool_info) X(node_pool_apply) X(node_pool_delete) X(node_pool_nodes) X(node_pool_jobs) X(node_pool_init) \
  X(scheduler_get_config) X(scheduler_set_config) X(agent_monitor) X(job_tag_apply) X(job_tag_unset) X(node_meta_apply) X(node_meta_read) X(format_files) \
  X(alloc_checks) X(alloc_pause) X(eval_delete) X(var_get) X(var_list) X(var_purge) X(var_put) X(var_init) X(namespace_list) X(namespace_status) X(namespace_inspect) \
  X(namespace_apply) X(namespace_delete) X(service_list) X(service_info) X(service_delete) X(volume_status) X(volume_init) X(volume_delete) X(plugin_status) \
  X(root_keyring_list) X(root_keyring_rotate) X(root_keyring_remove) X(gossip_keyring_generate) X(gossip_keyring_list) X(gossip_keyring_install) X(gossip_keyring_use) X(gossip_keyring_remove) \
  X(snapshot_save) X(snapshot_restore) X(node_config) X(node_identity_get) X(node_identity_renew) X(license_get) X(quota_list) X(sentinel_list) X(recommendation_list) X(web_address) \
  X(acl_bootstrap) X(acl_policy_list) X(acl_policy_info) X(acl_policy_apply) X(acl_policy_delete) X(acl_token_list) X(acl_token_self) X(acl_token_info) X(acl_token_create) X(acl_token_delete) \
  X(quota_apply) X(quota_delete) X(quota_init) X(quota_inspect) X(quota_status) X(var_lock) \
  X(snapshot_inspect) X(snapshot_state) X(cluster_recover) X(root_keyring_recover) X(root_keyring_recovery_key) X(node_intro_create)
#define STEPPE_CLI_DECLARE(name) io::Task<int> name(Context& context, const Flags& flags);
STEPPE_CLI_COMMANDS(STEPPE_CLI_DECLARE)
#undef STEPPE_CLI_DECLARE

// Prints a message as pretty JSON and gives 0.
int print_json(Context& context, const google::protobuf::Message& message, std::string_view list_field = {});

}  // namespace steppe::cli

#pragma once

#include <string>
#include <string_view>

#include "agent/monitoring/conditions/advice.h"

namespace steppe::schema {
class ACLPolicy;
class SchedulerConfiguration;
}  // namespace steppe::schema

// Every command that a condition or the checklist advises. Each has a button, leads to a page, or is marked as needing a
// shell. Each has a line in advice_test.cc, which checks that and gives it to the command line's parser.
// tests/integration/monitoring/advice.sh follows advice in a cluster.
namespace steppe::conditions::steps {

// A job, allocation, variable or volume.
struct Named {
  std::string_view space, id;
};

// An instance's data on one node.
struct Copy {
  Named job;
  std::string instance;  // empty: the job has only one
  std::string node;  // a name or an id
};

struct Member {
  std::string id, name;
};

// The data that a move takes from a node.
struct Moved {
  Named volume;
  std::string_view node_id;
  std::string_view kind;  // as in HomeData
  std::string_view volume_id;  // of a dynamic volume
};

// These lead to a page that shows the same.
Advice alloc_status(Named alloc);
Advice alloc_checks(Named alloc);
Advice task_output(Named alloc, std::string_view task);
Advice task_errors(Named alloc, std::string_view task);
Advice job_status(Named job);
Advice job_devices(Named job);
Advice list_nodes();
Advice node_details(std::string_view node_id);
Advice machine_logs(std::string_view node_id);
Advice machine_extensions(std::string_view node_id);
Advice machine_disks(std::string_view node_id);
Advice list_volumes(std::string_view space);
Advice list_content(std::string_view space);
Advice list_profiles();
Advice follow_move(Named volume, std::string_view node_id);
Advice server_health();
Advice show_backups();
Advice rollout_status();
Advice channel_status();
Advice ingress_status();
Advice ingress_log();
Advice some_alloc_status();
Advice some_node_details();

// These lead to the page that does it.
Advice give_up_content(std::string_view space);
Advice redeploy_job(Named job);
Advice revert_job(Named job);
Advice put_variable(Named variable);
Advice put_some_variable(std::string_view space);
Advice create_volume(std::string_view space);
Advice change_volume(Named volume);
Advice set_up_backups();
Advice show_backup_secret();
Advice back_up_edge_nodes();
Advice restore_all();
Advice add_server();
Advice add_notification_target();
Advice list_addresses();
Advice publish_image();
Advice enable_ingress();
Advice replace_ingress();
Advice choose_authority();
Advice float_ingress();
Advice rotate_ingress_root();

// These work on a host, or on local files.
Advice join_cluster();
Advice join_server();
Advice recover_quorum();
Advice print_recovery_key();
Advice restore_content();
Advice enable_netboot();
Advice settle_bind(std::string_view flag, std::string_view bind);
// Without a target, the user has to name it.
Advice rebuild_from_backups(std::string_view target = "TARGET", std::string_view endpoint = "");
Advice restore_snapshot();

// These have a button, since they stop no task and delete no data.
Advice evaluate_job(Named job);
Advice reschedule_job(Named job);
Advice dismiss_restart(Named job);
Advice dismiss_restore(Named job);
Advice make_eligible(std::string_view node_id);
Advice make_ineligible(std::string_view node_id);
Advice end_drain(std::string_view node_id);
Advice prune_images(std::string_view node_id);
Advice test_target(std::string_view target);
Advice refresh_standby(const Copy& copy);
Advice run_backups();
Advice verify_backups();
Advice save_snapshot();
Advice resume_scheduler(schema::SchedulerConfiguration config);
Advice forgive_image(std::string_view node_id, std::string_view digest);

// These have a button that asks first.
Advice stop_job(Named job);
Advice restart_job(Named job);
// The button works only while `current` is the job's version.
Advice revert_job_to(Named job, uint64_t version, uint64_t current);
Advice restart_ingress();
Advice grant_job(Named job);
Advice attach_policy(Named job);
Advice apply_policy(const schema::ACLPolicy& policy);
Advice allow_call(std::string_view source, std::string_view destination);
Advice keep_copy(const Copy& copy);
Advice release_copy(const Copy& copy);
Advice accept_loss(Named job, std::string_view instance);  // without an instance: the job has only one
Advice resume_backups();
Advice release_to_device(Named job, std::string_view node_id);
Advice drain_with_data(std::string_view node_id);
Advice reboot_machine(std::string_view node_id);
Advice repair_machine(std::string_view node_id);
Advice cancel_move(const Moved& moved);
Advice collect_allocs(std::string_view node_id);
Advice demote_member(const Member& member);
Advice remove_server(const Member& member);
Advice remove_peer(std::string_view server_id);
Advice revert_profile(std::string_view profile);
Advice delete_profile(std::string_view profile);
Advice finalize_upgrade();
Advice catch_up(std::string_view machine = "");  // without one: all
Advice catch_up_automatically();
Advice add_address(std::string_view space, std::string_view address = "");  // without one, the user enters it

// These have a button that first shows what the node holds.
Advice remove_member(const Member& member, std::string_view node_id);
Advice purge_node(std::string_view node_id);

// These have a button that first shows the servers' plan.
enum class NewerCopy : uint8_t { kNone, kGivenUp };
Advice restore_backup(Named job, std::string_view instance, NewerCopy copy = NewerCopy::kNone);
Advice fail_over(const Copy& copy);
Advice fail_over_replacing(const Copy& copy);

}  // namespace steppe::conditions::steps

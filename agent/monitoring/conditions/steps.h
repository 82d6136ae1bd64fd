#pragma once

#include <string>
#include <string_view>

#include "agent/monitoring/conditions/advice.h"

namespace steppe::schema {
class ACLPolicy;
}

// Every command that a condition advises. Each has a line in advice_test.cc, which gives it to the command line's
// parser. tests/integration/monitoring/advice.sh follows advice in a cluster.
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

// These only show something.
Advice alloc_status(Named alloc);
Advice alloc_checks(Named alloc);
Advice task_output(Named alloc, std::string_view task);
Advice task_errors(Named alloc, std::string_view task);
Advice job_status(Named job);
Advice job_devices(Named job);
Advice list_nodes();
Advice node_details(std::string_view node_id);
Advice machine_logs(std::string_view node_id);
Advice machine_disks(std::string_view node_id);
Advice list_volumes(std::string_view space);
Advice list_content(std::string_view space);
Advice restore_content();
Advice give_up_content(std::string_view space);
Advice follow_move(Named volume, std::string_view node_id);
Advice server_health();
Advice backup_status();
Advice show_backups();
Advice rollout_status();
Advice channel_status();
Advice ingress_status();
Advice ingress_log();

// These have a placeholder for the user to replace.
Advice some_alloc_status();
Advice some_node_details();
Advice copy_files(std::string_view space);
Advice redeploy_job(Named job);
Advice revert_job(Named job);
// The button works only while `current` is the job's version.
Advice revert_job_to(Named job, uint64_t version, uint64_t current);
Advice put_variable(Named variable);
Advice put_some_variable(std::string_view space);
Advice attach_policy(Named job);
Advice create_volume(std::string_view space);
Advice change_volume(Named volume);
Advice set_up_backups();
Advice join_cluster();
Advice promote_member();
Advice demote_member();

// These change something, and have no button.
Advice stop_job(Named job);
Advice restart_ingress();
Advice grant_job(Named job);
Advice apply_policy(const schema::ACLPolicy& policy);
Advice allow_call(std::string_view source, std::string_view destination);
Advice keep_copy(const Copy& copy);
Advice release_copy(const Copy& copy);
Advice accept_loss(Named job, std::string_view instance);  // without an instance: the job has only one
Advice refresh_standby(const Copy& copy);
Advice end_drain(std::string_view node_id);
Advice make_ineligible(std::string_view node_id);
Advice release_to_device(Named job, std::string_view node_id);
Advice drain_with_data(std::string_view node_id);
Advice reboot_machine(std::string_view node_id);
Advice repair_machine(std::string_view node_id);
Advice cancel_move(Named volume, std::string_view node_id);
Advice collect_allocs(std::string_view node_id);
Advice remove_server(const Member& member);
Advice remove_peer(std::string_view server_id);
Advice list_profiles();
Advice revert_profile(std::string_view profile);
Advice delete_profile(std::string_view profile);

// These have a button, since they stop no task and delete no data.
Advice evaluate_job(Named job);
Advice reschedule_job(Named job);
Advice dismiss_restart(Named job);
Advice make_eligible(std::string_view node_id);
Advice prune_images(std::string_view node_id);
Advice test_target(std::string_view target);

// These have a button that first shows what the node holds.
Advice remove_member(const Member& member, std::string_view node_id);
Advice purge_node(std::string_view node_id);
Advice run_backups();
Advice verify_backups();
Advice resume_backups();
Advice rebuild_from_backups();

// These have a button that first asks `question`, unless that is empty.
Advice restore_backup(Named job, std::string_view instance, const std::string& question);
Advice fail_over(const Copy& copy, const std::string& question);
Advice fail_over_replacing(const Copy& copy);

}  // namespace steppe::conditions::steps

#include "agent/monitoring/conditions/steps.h"
#include "agent/ingress/ingress_job.h"
#include "agent/lib/http_message/message.h"

#include <format>

#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/server/rights/task_rules.h"

namespace steppe::conditions::steps {
namespace {

struct Request {
  std::string method, path;
  std::string body = {};
};

std::string_view short_form(std::string_view id) { return id.substr(0, 8); }

std::string member_word(const Member& member) { return member.name.empty() ? member.id : member.name; }

std::string job_path(Named job, std::string_view verb) {
  return std::format("/v1/job/{}/{}?namespace={}", http::percent_encode(job.id), verb, http::percent_encode(job.space));
}

schema::AdviceCall button(const char* label, const Request& request, const char* capability) {
  schema::AdviceCall call;
  call.set_label(label);
  call.set_method(request.method);
  call.set_path(request.path);
  call.set_body(request.body);
  call.add_capabilities(capability);
  return call;
}

schema::AdviceCall evaluation(Named job, const char* body) {
  schema::AdviceCall call = button("Try again", {"PUT", job_path(job, "evaluate"), body}, "submit-job");
  call.add_capabilities("evaluate-job");
  return call;
}

schema::AdviceCall removal(std::string_view node_id, const Request& request, const char* capability) {
  schema::AdviceCall call = button("Remove", request, capability);
  call.set_removes_node(std::string(node_id));
  return call;
}

Advice change_home(std::string_view name, const Copy& copy) {
  CommandLine command(name);
  command.in(copy.job.space);
  if (!copy.instance.empty()) command.option("-instance", copy.instance);
  return command.operand(copy.job.id).operand(copy.node);
}

}  // namespace

Advice alloc_status(Named alloc) { return CommandLine("alloc status").in(alloc.space).operand(short_form(alloc.id)); }

Advice alloc_checks(Named alloc) { return CommandLine("alloc checks").in(alloc.space).operand(short_form(alloc.id)); }

Advice task_output(Named alloc, std::string_view task) {
  return CommandLine("alloc logs").in(alloc.space).operand(short_form(alloc.id)).operand(task);
}

Advice task_errors(Named alloc, std::string_view task) {
  return CommandLine("alloc logs -stderr").in(alloc.space).operand(short_form(alloc.id)).operand(task);
}

Advice job_status(Named job) { return CommandLine("job status").in(job.space).operand(job.id); }

Advice job_devices(Named job) { return CommandLine("job devices").in(job.space).operand(job.id); }

Advice list_nodes() { return CommandLine("node status"); }

Advice node_details(std::string_view node_id) {
  return CommandLine("node status -verbose").operand(short_form(node_id));
}

Advice machine_logs(std::string_view node_id) {
  return CommandLine("machine logs").option("-node", short_form(node_id));
}

Advice machine_disks(std::string_view node_id) {
  return CommandLine("machine disks").option("-node", short_form(node_id));
}

Advice reboot_machine(std::string_view node_id) {
  return CommandLine("machine reboot").option("-node", short_form(node_id));
}

Advice repair_machine(std::string_view node_id) {
  return CommandLine("machine repair").option("-node", short_form(node_id));
}

Advice list_volumes(std::string_view space) { return CommandLine("volume status").in(space); }

Advice follow_move(Named volume, std::string_view node_id) {
  return CommandLine("volume move").in(volume.space).option("-node", short_form(node_id)).operand(volume.id);
}

Advice server_health() { return CommandLine("operator autopilot health"); }

Advice backup_status() { return CommandLine("operator snapshot schedule status"); }

Advice show_backups() { return CommandLine("backup status"); }

Advice set_up_backups() { return CommandLine("backup setup").placeholder("TARGET"); }

Advice restore_backup(Named job, std::string_view instance, const std::string& question) {
  CommandLine command("backup restore");
  command.in(job.space).option("-instance", instance).operand(job.id);
  if (question.empty()) return command;

  schema::BackupRestoreRequest request;
  request.set_job_id(std::string(job.id));
  request.set_instance(std::string(instance));
  schema::AdviceCall call =
      button("Restore", {"PUT", job_path(job, "backups/restore"), schema::write_json(request)}, "submit-job");
  call.set_question(question);
  return command.call(std::move(call));
}

Advice list_content(std::string_view space) { return CommandLine("content list").in(space); }

Advice restore_content() { return CommandLine("content restore").placeholder("FOLDER"); }

Advice give_up_content(std::string_view space) {
  return CommandLine("content remove -force").in(space).placeholder("NAME");
}

Advice ingress_status() { return CommandLine("ingress status"); }

Advice ingress_log() { return CommandLine("alloc logs -stderr -job").in(ingress::kNamespace).operand(ingress::kJob); }

Advice restart_ingress() {
  const Named job{ingress::kNamespace, ingress::kJob};
  schema::AdviceCall call = button("Restart the ingress", {"PUT", job_path(job, "rolling-restart")}, "management");
  call.set_question("Restart the ingress? That interrupts all names for a few seconds.");
  return CommandLine("job restart").in(job.space).operand(job.id).call(std::move(call));
}

Advice run_backups() { return CommandLine("backup run"); }

Advice verify_backups() { return CommandLine("backup verify"); }

Advice resume_backups() { return CommandLine("backup resume"); }

Advice rebuild_from_backups() {
  return CommandLine("backup rebuild -old-cluster-is-gone").option("-secret", "FILE").placeholder("TARGET");
}

Advice rollout_status() { return CommandLine("rollout status"); }

Advice channel_status() { return CommandLine("channel status"); }

Advice some_alloc_status() { return CommandLine("alloc status").placeholder("ALLOCATION"); }

Advice some_node_details() { return CommandLine("node status -verbose").placeholder("NODE"); }

Advice copy_files(std::string_view space) {
  return CommandLine("alloc cp").in(space).placeholder("SOURCE").placeholder("DESTINATION");
}

Advice revert_job(Named job) { return CommandLine("job revert").in(job.space).operand(job.id).placeholder("VERSION"); }

Advice revert_job_to(Named job, uint64_t version, uint64_t current) {
  schema::JobRevertRequest request;
  request.set_job_id(std::string(job.id));
  request.set_job_version(version);
  request.set_enforce_prior_version(current);

  schema::AdviceCall call =
      button("Revert", {"PUT", job_path(job, "revert"), schema::write_json(request)}, "submit-job");
  call.set_question(std::format("Go back to version {}? What the failed version has written stays.", version));
  return CommandLine("job revert").in(job.space).operand(job.id).operand(std::to_string(version)).call(std::move(call));
}

Advice put_variable(Named variable) {
// The command reads these two forms as a file.
  if (variable.id.starts_with('@') || variable.id == "-") return put_some_variable(variable.space);
  return CommandLine("var put").in(variable.space).operand(variable.id).placeholder("KEY=VALUE");
}

Advice put_some_variable(std::string_view space) {
  return CommandLine("var put").in(space).placeholder("PATH").placeholder("KEY=VALUE");
}

Advice attach_policy(Named job) {
  return CommandLine("acl policy apply")
      .option("-namespace", job.space)
      .option("-job", job.id)
      .placeholder("NAME")
      .placeholder("FILE");
}

Advice create_volume(std::string_view space) { return CommandLine("volume create").in(space).placeholder("FILE"); }

Advice change_volume(Named volume) {
  return CommandLine("volume create").in(volume.space).option("-id", volume.id).placeholder("FILE");
}

Advice join_cluster() { return CommandLine("cluster join").placeholder("TOKEN"); }

Advice promote_member() { return CommandLine("cluster member promote").placeholder("NAME"); }

Advice demote_member() { return CommandLine("cluster member demote").placeholder("NAME"); }

Advice stop_job(Named job) { return CommandLine("job stop").in(job.space).operand(job.id); }

Advice grant_job(Named job) { return CommandLine("job grant").in(job.space).operand(job.id); }

Advice apply_policy(const schema::ACLPolicy& policy) {
  const schema::ACLJobLink& link = policy.job();
  CommandLine command("acl policy apply");
  command.option("-namespace", link.namespace_()).option("-job", link.job_id()).option("-group", link.group());
  if (!link.task().empty()) command.option("-task", link.task());
  return command.operand(policy.name()).operand("-").input(rights::rules_in_one_line(policy));
}

Advice allow_call(std::string_view source, std::string_view destination) {
  return CommandLine("intention create").operand(source).operand(destination);
}

Advice keep_copy(const Copy& copy) { return change_home("job home keep", copy); }

Advice release_copy(const Copy& copy) { return change_home("job home release", copy); }

Advice accept_loss(Named job, std::string_view instance) {
  CommandLine command("job home accept");
  command.in(job.space);
  if (!instance.empty()) command.option("-instance", instance);
  return command.operand(job.id);
}

Advice refresh_standby(const Copy& copy) {
  return CommandLine("job home copy").in(copy.job.space).option("-instance", copy.instance).operand(copy.job.id);
}

Advice fail_over_replacing(const Copy& copy) {
  return CommandLine("job home failover -replace")
      .in(copy.job.space)
      .option("-instance", copy.instance)
      .operand(copy.job.id);
}

Advice fail_over(const Copy& copy, const std::string& question) {
  CommandLine command("job home failover");
  command.in(copy.job.space).option("-instance", copy.instance).operand(copy.job.id);
  if (question.empty()) return command;

  schema::StandbyChangeRequest request;
  request.set_job_id(std::string(copy.job.id));
  request.set_instance(copy.instance);
  schema::AdviceCall call =
      button("Fail over", {"PUT", job_path(copy.job, "failover"), schema::write_json(request)}, "submit-job");
  call.set_question(question);
  return command.call(std::move(call));
}

Advice end_drain(std::string_view node_id) { return CommandLine("node drain -disable").operand(short_form(node_id)); }

Advice drain_with_data(std::string_view node_id) {
  return CommandLine("node drain -enable -move-data").operand(short_form(node_id));
}

Advice cancel_move(Named volume, std::string_view node_id) {
  return CommandLine("volume move -cancel").in(volume.space).option("-node", short_form(node_id)).operand(volume.id);
}

Advice collect_allocs(std::string_view node_id) {
  return CommandLine("operator api").operand(std::format("/v1/client/gc?node_id={}", node_id));
}

Advice remove_server(const Member& member) { return CommandLine("cluster member remove").operand(member_word(member)); }

Advice remove_peer(std::string_view server_id) {
  return CommandLine("operator raft remove-peer").option("-peer-id", server_id);
}

Advice list_profiles() { return CommandLine("machine profile list"); }
Advice revert_profile(std::string_view profile) { return CommandLine("machine profile revert").operand(profile); }
Advice delete_profile(std::string_view profile) { return CommandLine("machine profile delete").operand(profile); }

Advice redeploy_job(Named job) { return CommandLine("job redeploy").in(job.space).operand(job.id); }

Advice evaluate_job(Named job) {
  return CommandLine("job eval").in(job.space).operand(job.id).call(evaluation(job, "{}"));
}

// Without -detach, the command follows the deployment that has failed, and reports the old failure.
Advice reschedule_job(Named job) {
  return CommandLine("job eval -force-reschedule -detach")
      .in(job.space)
      .operand(job.id)
      .call(evaluation(job, R"({"EvalOptions":{"ForceReschedule":true}})"));
}

Advice dismiss_restart(Named job) {
  return CommandLine("job restart -cancel")
      .in(job.space)
      .operand(job.id)
      .call(button("Dismiss", {"DELETE", job_path(job, "rolling-restart")}, "alloc-lifecycle"));
}

Advice make_ineligible(std::string_view node_id) {
  return CommandLine("node eligibility -disable").operand(short_form(node_id));
}

Advice release_to_device(Named job, std::string_view node_id) {
  return CommandLine("job release").in(job.space).option("-node", short_form(node_id)).operand(job.id);
}

Advice make_eligible(std::string_view node_id) {
  const Request request{"PUT", std::format("/v1/node/{}/eligibility", node_id), R"({"Eligibility":"eligible"})"};
  return CommandLine("node eligibility -enable")
      .operand(short_form(node_id))
      .call(button("Make the node eligible", request, "node:write"));
}

Advice prune_images(std::string_view node_id) {
  const Request request{"PUT", std::format("/v1/client/containers/images/prune?node_id={}", node_id), "{}"};
  return CommandLine("container image prune")
      .option("-node-id", short_form(node_id))
      .call(button("Remove unused images", request, "node:write"));
}

Advice test_target(std::string_view target) {
  const Request request{"PUT", std::format("/v1/notification/{}/test", http::percent_encode(target))};
  return CommandLine("notify test").operand(target).call(button("Send a test message", request, "operator:write"));
}

Advice remove_member(const Member& member, std::string_view node_id) {
  const Request request{"DELETE", "/v1/cluster/member/" + http::percent_encode(member.id)};
  return CommandLine("cluster member remove")
      .operand(member_word(member))
      .call(removal(node_id, request, "management"));
}

Advice purge_node(std::string_view node_id) {
  const Request request{"PUT", std::format("/v1/node/{}/purge", node_id)};
  return CommandLine("operator api")
      .option("-X", request.method)
      .operand(request.path)
      .call(removal(node_id, request, "node:write"));
}

}  // namespace steppe::conditions::steps

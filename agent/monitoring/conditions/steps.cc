#include "agent/monitoring/conditions/steps.h"

#include <format>

#include "agent/ingress/ingress_job.h"
#include "agent/lib/http_message/message.h"
#include "agent/model/group_data.h"
#include "agent/schema/codec.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/server/rights/task_rules.h"
#include "agent/volumes/moves.h"
#include "init/json/writer.h"

namespace steppe::conditions::steps {
namespace {

using http::percent_encode;

constexpr const char* kBackupRoute = "/v1/operator/backup";

struct Request {
  std::string method, path;
  std::string body = {};
};

std::string_view short_form(std::string_view id) { return id.substr(0, 8); }

std::string member_word(const Member& member) { return member.name.empty() ? member.id : member.name; }

std::string in_json(std::string_view text) {
  std::string out;
  json::append_quoted(&out, text);
  return out;
}

std::string job_path(Named job, std::string_view verb) {
  return std::format("/v1/job/{}{}{}?namespace={}", percent_encode(job.id), verb.empty() ? "" : "/", verb,
                     percent_encode(job.space));
}

std::string node_path(std::string_view node_id, std::string_view verb) {
  return std::format("/v1/node/{}/{}", node_id, verb);
}

std::string job_page(Named job, std::string_view tab = "") {
  return std::format("jobs/{}@{}{}", percent_encode(job.id), job.space, tab);
}

schema::AdviceCall button(std::string_view label, const Request& request, const char* capability) {
  schema::AdviceCall call;
  call.set_label(std::string(label));
  call.set_method(request.method);
  call.set_path(request.path);
  call.set_body(request.body);
  call.add_capabilities(capability);
  return call;
}

schema::AdviceCall asking(std::string_view question, schema::AdviceCall call) {
  call.set_question(std::string(question));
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

Advice change_home(const char* action, const Copy& copy, std::string_view label, std::string_view question) {
  CommandLine command(std::format("job home {}", action));
  command.in(copy.job.space);
  if (!copy.instance.empty()) command.option("-instance", copy.instance);
  command.operand(copy.job.id);
  if (!copy.node.empty()) command.operand(copy.node);

  const std::string body =
      std::format(R"({{"Action":"{}","Node":{},"Instance":{}}})", action, in_json(copy.node), in_json(copy.instance));
  return command.call(asking(question, button(label, {"PUT", job_path(copy.job, "homes"), body}, "submit-job")));
}

Advice failover(CommandLine command, const Copy& copy, const char* label, schema::StandbyChangeRequest request) {
  request.set_job_id(std::string(copy.job.id));
  request.set_instance(copy.instance);
  schema::AdviceCall call =
      button(label, {"PUT", job_path(copy.job, "failover"), schema::write_json(request)}, "submit-job");
  call.set_question(std::format("Start {} on its standby copy?", copy.instance));

  request.set_dry_run(true);
  call.set_plan(schema::write_json(request));
  return command.in(copy.job.space).option("-instance", copy.instance).operand(copy.job.id).call(std::move(call));
}

}  // namespace

// ---- Pages that show something ----

Advice alloc_status(Named alloc) {
  return CommandLine("alloc status")
      .in(alloc.space)
      .operand(short_form(alloc.id))
      .page("the allocation's page", std::format("allocations/{}", alloc.id));
}

Advice alloc_checks(Named alloc) {
  return CommandLine("alloc checks")
      .in(alloc.space)
      .operand(short_form(alloc.id))
      .page("the allocation's page", std::format("allocations/{}", alloc.id));
}

Advice task_output(Named alloc, std::string_view task) {
  return CommandLine("alloc logs")
      .in(alloc.space)
      .operand(short_form(alloc.id))
      .operand(task)
      .page("the task's log", std::format("allocations/{}/logs?task={}", alloc.id, percent_encode(task)));
}

Advice task_errors(Named alloc, std::string_view task) {
  return CommandLine("alloc logs -stderr")
      .in(alloc.space)
      .operand(short_form(alloc.id))
      .operand(task)
      .page("the task's error log",
            std::format("allocations/{}/logs?task={}&type=stderr", alloc.id, percent_encode(task)));
}

Advice job_status(Named job) {
  return CommandLine("job status").in(job.space).operand(job.id).page("the job's page", job_page(job));
}

Advice job_devices(Named job) {
  return CommandLine("job devices").in(job.space).operand(job.id).page("the job's page", job_page(job));
}

Advice list_nodes() { return CommandLine("node status").page("the list of nodes", "clients"); }

Advice node_details(std::string_view node_id) {
  return CommandLine("node status -verbose")
      .operand(short_form(node_id))
      .page("the node's page", std::format("clients/{}/attributes", node_id));
}

Advice machine_logs(std::string_view node_id) {
  return CommandLine("machine logs")
      .option("-node", short_form(node_id))
      .page("the machine's logs", std::format("clients/{}/machine", node_id));
}

Advice machine_extensions(std::string_view node_id) {
  return CommandLine("machine extension list")
      .option("-node", short_form(node_id))
      .page("the machine's logs", std::format("clients/{}/machine", node_id));
}

Advice machine_disks(std::string_view node_id) {
  return CommandLine("machine disks")
      .option("-node", short_form(node_id))
      .page("the node's page", std::format("clients/{}", node_id));
}

Advice list_volumes(std::string_view space) {
  return CommandLine("volume status").in(space).page("the list of volumes", "storage");
}

Advice list_content(std::string_view space) {
  return CommandLine("content list").in(space).page("the Content page", "content");
}

Advice list_profiles() { return CommandLine("machine profile list").page("the list of profiles", "profiles"); }

Advice follow_move(Named volume, std::string_view node_id) {
  return CommandLine("volume move")
      .in(volume.space)
      .option("-node", short_form(node_id))
      .operand(volume.id)
      .page("the Volumes page", "storage?search=" + percent_encode(volume.id));
}

Advice server_health() { return CommandLine("operator autopilot health").page("the Servers page", "servers"); }

Advice show_backups() { return CommandLine("backup status").page("the Backups page", "backups"); }

Advice rollout_status() { return CommandLine("rollout status").page("the Rollouts page", "rollouts"); }

Advice channel_status() { return CommandLine("channel status").page("the Rollouts page", "rollouts"); }

Advice ingress_status() { return CommandLine("ingress status").page("the HTTPS page", "https"); }

Advice ingress_log() {
  return CommandLine("alloc logs -stderr -job")
      .in(ingress::kNamespace)
      .operand(ingress::kJob)
      .page("the ingress's log", job_page({ingress::kNamespace, ingress::kJob}, "/logs"));
}

Advice some_alloc_status() { return CommandLine("alloc status").placeholder("ALLOCATION").page("the page", "jobs"); }

Advice some_node_details() {
  return CommandLine("node status -verbose").placeholder("NODE").page("a node's page", "clients");
}

// ---- Pages that do something ----

Advice give_up_content(std::string_view space) {
  return CommandLine("content remove -force").in(space).placeholder("NAME").page("Remove on that page", "content");
}

Advice redeploy_job(Named job) {
  return CommandLine("job redeploy").in(job.space).operand(job.id).page("the job's editor", job_page(job, "/edit"));
}

Advice revert_job(Named job) {
  return CommandLine("job revert")
      .in(job.space)
      .operand(job.id)
      .placeholder("VERSION")
      .page("Revert in the job's versions", job_page(job, "/versions"));
}

Advice put_variable(Named variable) {
  // The command reads these two forms as a file.
  if (variable.id.starts_with('@') || variable.id == "-") return put_some_variable(variable.space);
  return CommandLine("var put")
      .in(variable.space)
      .operand(variable.id)
      .placeholder("KEY=VALUE")
      .page("the editor of variables", std::format("variables/new?path={}&namespace={}", percent_encode(variable.id),
                                                   percent_encode(variable.space)));
}

Advice put_some_variable(std::string_view space) {
  return CommandLine("var put")
      .in(space)
      .placeholder("PATH")
      .placeholder("KEY=VALUE")
      .page("the editor of variables", "variables/new?namespace=" + percent_encode(space));
}

Advice create_volume(std::string_view space) {
  return CommandLine("volume create").in(space).placeholder("FILE").page("Create on the Volumes page", "storage");
}

Advice change_volume(Named volume) {
  return CommandLine("volume create")
      .in(volume.space)
      .option("-id", volume.id)
      .placeholder("FILE")
      .page("Resize on the Volumes page", "storage");
}

Advice set_up_backups() {
  return CommandLine("backup setup").placeholder("TARGET").page("the Backups page", "backups");
}

Advice show_backup_secret() { return CommandLine("backup setup -detach").page("the Backups page", "backups"); }

Advice back_up_edge_nodes() { return CommandLine("backup setup -edge").page("the Backups page", "backups"); }

Advice restore_all() { return CommandLine("backup restore -all").page("Restore on the Health page", "health"); }

Advice add_server() {
  return CommandLine("cluster token create").option("-role", "server").page("Add a machine", "clients/add");
}

Advice add_notification_target() {
  return CommandLine("notify set")
      .option("-type", "ntfy")
      .operand("phone")
      .placeholder("URL")
      .page("Add a target", "health/notifications");
}

Advice list_addresses() { return CommandLine("address list").in("*").page("Choose a job", "jobs"); }

Advice publish_image() {
  return CommandLine("image publish").placeholder("FILE").page("Upload on the Rollouts page", "rollouts");
}

Advice enable_ingress() { return CommandLine("ingress enable").page("Change on the HTTPS page", "https"); }

Advice replace_ingress() { return CommandLine("ingress enable -replace").page("Change on the HTTPS page", "https"); }

Advice choose_authority() {
  return CommandLine("ingress enable -acme-directory").placeholder("URL").page("Change on the HTTPS page", "https");
}

Advice float_ingress() {
  return CommandLine("ingress enable -floating-address").placeholder("IP").page("Change on the HTTPS page", "https");
}

Advice rotate_ingress_root() {
  return CommandLine("ingress enable -rotate-root").page("Change on the HTTPS page", "https");
}

// ---- On a host, or with local files ----

Advice join_cluster() { return CommandLine("cluster join").placeholder("TOKEN").needs_shell(); }

Advice join_server() { return CommandLine("server join").placeholder("ADDRESS").needs_shell(); }

Advice recover_quorum() { return CommandLine("operator cluster recover").placeholder("DATA_DIR").needs_shell(); }

Advice print_recovery_key() {
  return CommandLine("operator root keyring recovery-key").placeholder("DATA_DIR").needs_shell();
}

Advice restore_content() { return CommandLine("content restore").placeholder("FOLDER").needs_shell(); }

Advice enable_netboot() { return CommandLine("netboot enable").placeholder("IMAGE").needs_shell(); }

Advice settle_bind(std::string_view flag, std::string_view bind) {
  return CommandLine("compose up").option(flag, bind).needs_shell();
}

Advice rebuild_from_backups(std::string_view target, std::string_view endpoint) {
  CommandLine command("backup rebuild -old-cluster-is-gone");
  if (!endpoint.empty()) command.option("-s3-endpoint", endpoint);
  return command.option("-secret", "FILE").placeholder(target).needs_shell();
}

Advice restore_snapshot() {
  return CommandLine("cluster restore -old-cluster-is-gone")
      .option("-recovery-key", "FILE")
      .placeholder("SNAPSHOT")
      .needs_shell();
}

// ---- Buttons for jobs ----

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

Advice stop_job(Named job) {
  const schema::AdviceCall call = button("Stop", {"DELETE", job_path(job, "")}, "submit-job");
  return CommandLine("job stop").in(job.space).operand(job.id).call(asking(std::format("Stop {}?", job.id), call));
}

Advice restart_job(Named job) {
  schema::AdviceCall call = button("Restart", {"PUT", job_path(job, "rolling-restart")}, "alloc-lifecycle");
  call.set_question(std::format("Restart {}, one allocation after another?", job.id));
  return CommandLine("job restart -rolling").in(job.space).operand(job.id).call(std::move(call));
}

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

Advice restart_ingress() {
  const Named job{ingress::kNamespace, ingress::kJob};
  schema::AdviceCall call = button("Restart the ingress", {"PUT", job_path(job, "rolling-restart")}, "management");
  call.set_question("Restart the ingress? That interrupts all names for a few seconds.");
  return CommandLine("job restart").in(job.space).operand(job.id).call(std::move(call));
}

Advice release_to_device(Named job, std::string_view node_id) {
  const Request request{"PUT", job_path(job, "release"), std::format(R"({{"Selector":{{"Nodes":["{}"]}}}})", node_id)};
  return CommandLine("job release")
      .in(job.space)
      .option("-node", short_form(node_id))
      .operand(job.id)
      .call(asking("Give that device the newest version again?", button("Release", request, "submit-job")));
}

Advice resume_scheduler(schema::SchedulerConfiguration config) {
  config.set_pause_eval_broker(false);
  const Request request{"PUT", "/v1/operator/scheduler/configuration", schema::write_json(config)};
  return CommandLine("operator scheduler set-config -pause-eval-broker=false")
      .call(button("Resume the scheduler", request, "operator:write"));
}

Advice add_address(std::string_view space, std::string_view address) {
  const std::string body = std::format(R"({{"Address":{},"ForNamespace":{}}})", in_json(address), in_json(space));
  schema::AdviceCall call = button("Declare the address", {"PUT", "/v1/addresses", body}, "operator:write");
  call.set_question(
      std::format("Let the jobs of the namespace {} use {}?", space, address.empty() ? "a floating address" : address));
  if (!address.empty()) return CommandLine("address add").in(space).operand(address).call(std::move(call));

  schema::AdviceField& field = *call.add_fields();
  field.set_name("Address");
  field.set_label("A free IP address of the nodes' network");
  return CommandLine("address add").in(space).placeholder("IP").call(std::move(call));
}

// ---- Buttons for rights ----

Advice grant_job(Named job) {
  const schema::AdviceCall call = button("Grant all", {"PUT", job_path(job, "grants"), "{}"}, "submit-job");
  return CommandLine("job grant")
      .in(job.space)
      .operand(job.id)
      .call(asking(std::format("Let the tasks of {} read what its text names?", job.id), call));
}

Advice attach_policy(Named job) {
  const std::string body =
      std::format(R"({{"JobACL":{{"Namespace":{},"JobID":{}}}}})", in_json(job.space), in_json(job.id));
  schema::AdviceCall call = button("Attach a policy", {"PUT", "/v1/acl/policy/{Name}?cas=0", body}, "management");
  call.set_question(std::format("Give all tasks of {} a new policy?", job.id));
  for (const char* name : {"Name", "Rules"}) {
    schema::AdviceField& field = *call.add_fields();
    field.set_name(name);
    field.set_label(name);
  }
  call.mutable_fields(1)->set_lines(true);

  return CommandLine("acl policy apply")
      .option("-namespace", job.space)
      .option("-job", job.id)
      .placeholder("NAME")
      .placeholder("FILE")
      .call(std::move(call));
}

Advice apply_policy(const schema::ACLPolicy& policy) {
  const schema::ACLJobLink& link = policy.job();
  CommandLine command("acl policy apply");
  command.option("-namespace", link.namespace_()).option("-job", link.job_id()).option("-group", link.group());
  if (!link.task().empty()) command.option("-task", link.task());

  const std::string rules = rights::rules_in_one_line(policy);
  const Request request{"PUT", "/v1/acl/policy/" + percent_encode(policy.name()), schema::write_json(policy)};
  return command.operand(policy.name())
      .operand("-")
      .input(rules)
      .call(asking(std::format("Give the task this policy? {}", rules), button("Allow this", request, "management")));
}

Advice allow_call(std::string_view source, std::string_view destination) {
  const std::string body = std::format(R"({{"SourceName":{},"DestinationName":{},"Action":"allow"}})", in_json(source),
                                       in_json(destination));
  const schema::AdviceCall call = button("Allow the call", {"PUT", "/v1/connect/intentions", body}, "operator:write");
  return CommandLine("intention create")
      .operand(source)
      .operand(destination)
      .call(asking(std::format("Let {} call {}?", source, destination), call));
}

// ---- Buttons for data ----

Advice keep_copy(const Copy& copy) {
  return change_home("keep", copy, "Keep the copy on " + copy.node,
                     std::format("Run {} on its copy on node {}? The other copies are given up, and their files stay.",
                                 copy.job.id, copy.node));
}

Advice release_copy(const Copy& copy) {
  return change_home(
      "release", copy, "Give up that data",
      std::format("Let {} start without its data on node {}? The files stay there.", copy.job.id, copy.node));
}

Advice accept_loss(Named job, std::string_view instance) {
  return change_home(
      "accept", {job, std::string(instance), ""}, "Accept the loss",
      std::format("Let {} go on with what its volumes hold now? That becomes its next copy and backup.", job.id));
}

Advice refresh_standby(const Copy& copy) {
  const Request request{"PUT", job_path(copy.job, "standby"),
                        std::format(R"({{"Instance":{}}})", in_json(copy.instance))};
  return CommandLine("job home copy")
      .in(copy.job.space)
      .option("-instance", copy.instance)
      .operand(copy.job.id)
      .call(button("Copy now", request, "submit-job"));
}

Advice fail_over(const Copy& copy) { return failover(CommandLine("job home failover"), copy, "Fail over", {}); }

Advice fail_over_replacing(const Copy& copy) {
  schema::StandbyChangeRequest request;
  request.set_replace(true);
  return failover(CommandLine("job home failover -replace"), copy, "Fail over and replace", request);
}

Advice restore_backup(Named job, std::string_view instance, NewerCopy copy) {
  const auto body = [&](const char* member) {
    return std::format(R"({{"{}":{},"Instance":{}}})", member, in_json(job.id), in_json(instance));
  };
  const Request request{"PUT", "/v1/backups/restore?namespace=" + percent_encode(job.space), body("TargetJob")};
  schema::AdviceCall call = asking(std::format("Restore {}?", instance), button("Restore", request, "submit-job"));
  call.set_plan(body("PlanJob"));
  return CommandLine(copy == NewerCopy::kGivenUp ? "backup restore -overwrite" : "backup restore")
      .in(job.space)
      .option("-instance", instance)
      .operand(job.id)
      .call(std::move(call));
}

Advice dismiss_restore(Named job) {
  return CommandLine("backup restore -cancel")
      .in(job.space)
      .operand(job.id)
      .call(button("Dismiss", {"DELETE", job_path(job, "backups/restore")}, "submit-job"));
}

Advice run_backups() {
  return CommandLine("backup run")
      .call(button("Back up now", {"PUT", std::format("{}/run", kBackupRoute)}, "operator:write"));
}

Advice verify_backups() {
  return CommandLine("backup verify")
      .call(button("Verify", {"PUT", std::format("{}/run?verify=true", kBackupRoute)}, "operator:write"));
}

Advice resume_backups() {
  const Request request{"PUT", std::format("{}/pause", kBackupRoute), R"({"Paused":false})"};
  return CommandLine("backup resume")
      .call(asking("Write to the target and prune it?", button("Resume backups", request, "management")));
}

Advice save_snapshot() {
  return CommandLine("operator snapshot schedule run")
      .call(button("Save a snapshot", {"PUT", "/v1/operator/snapshot/schedule/run"}, "operator:write"));
}

// The route calls data without a row NODE:NAME, and a configured volume NODE:host-volume/NAME.
Advice cancel_move(const Moved& moved) {
  const std::string_view prefix = moved.kind == model::kHostVolume ? volumes::kConfiguredVolumePrefix : "";
  const std::string id = moved.volume_id.empty() ? std::format("{}:{}{}", moved.node_id, prefix, moved.volume.id)
                                                 : std::string(moved.volume_id);
  const Request request{"DELETE", std::format("/v1/volume/host/{}/move?namespace={}", percent_encode(id),
                                              percent_encode(moved.volume.space))};
  return CommandLine("volume move -cancel")
      .in(moved.volume.space)
      .option("-node", short_form(moved.node_id))
      .operand(moved.volume.id)
      .call(asking(std::format("Use the old copy of {} again?", moved.volume.id),
                   button("Cancel the move", request, "host-volume-create")));
}

// ---- Buttons for nodes and machines ----

Advice make_eligible(std::string_view node_id) {
  const Request request{"PUT", node_path(node_id, "eligibility"), R"({"Eligibility":"eligible"})"};
  return CommandLine("node eligibility -enable")
      .operand(short_form(node_id))
      .call(button("Make the node eligible", request, "node:write"));
}

Advice make_ineligible(std::string_view node_id) {
  const Request request{"PUT", node_path(node_id, "eligibility"), R"({"Eligibility":"ineligible"})"};
  return CommandLine("node eligibility -disable")
      .operand(short_form(node_id))
      .call(button("Make the node ineligible", request, "node:write"));
}

Advice end_drain(std::string_view node_id) {
  const Request request{"PUT", node_path(node_id, "drain"), R"({"DrainSpec":null,"MarkEligible":true})"};
  return CommandLine("node drain -disable")
      .operand(short_form(node_id))
      .call(button("End the drain", request, "node:write"));
}

Advice drain_with_data(std::string_view node_id) {
  const Request request{"PUT", node_path(node_id, "drain"),
                        R"({"DrainSpec":{"Deadline":0},"Meta":{"move_data":"true"}})"};
  return CommandLine("node drain -enable -move-data")
      .operand(short_form(node_id))
      .call(asking("Move all jobs and their data off that node? Each job stops briefly.",
                   button("Drain with the data", request, "node:write")));
}

Advice prune_images(std::string_view node_id) {
  const Request request{"PUT", std::format("/v1/client/containers/images/prune?node_id={}", node_id), "{}"};
  return CommandLine("container image prune")
      .option("-node-id", short_form(node_id))
      .call(button("Remove unused images", request, "node:write"));
}

Advice collect_allocs(std::string_view node_id) {
  const Request request{"PUT", std::format("/v1/client/gc?node_id={}", node_id)};
  return CommandLine("operator api")
      .operand(request.path)
      .call(asking("Delete the files and logs of the node's finished allocations?",
                   button("Delete finished allocations", request, "node:write")));
}

Advice purge_node(std::string_view node_id) {
  const Request request{"PUT", node_path(node_id, "purge")};
  return CommandLine("operator api")
      .option("-X", request.method)
      .operand(request.path)
      .call(removal(node_id, request, "node:write"));
}

Advice reboot_machine(std::string_view node_id) {
  const schema::AdviceCall call = button("Reboot", {"PUT", node_path(node_id, "machine/reboot")}, "agent:write");
  return CommandLine("machine reboot")
      .option("-node", short_form(node_id))
      .call(asking("Reboot the machine? Its tasks stop until it is back.", call));
}

Advice repair_machine(std::string_view node_id) {
  const schema::AdviceCall call = button("Repair", {"PUT", node_path(node_id, "machine/repair")}, "management");
  return CommandLine("machine repair")
      .option("-node", short_form(node_id))
      .call(asking("Reboot the machine and repair its partition? Damaged files may be lost.", call));
}

Advice forgive_image(std::string_view node_id, std::string_view digest) {
  const std::string_view digits = digest.substr(0, 12);
  const Request request{"PUT", node_path(node_id, "machine/forgive"),
                        std::format(R"({{"Digest":{}}})", in_json(digits))};
  return CommandLine("machine forgive")
      .option("-node", short_form(node_id))
      .operand(digits)
      .call(button("Allow that image again", request, "agent:write"));
}

Advice catch_up(std::string_view machine) {
  CommandLine command("rollout catch-up");
  if (!machine.empty()) command.operand(machine);

  const Request request{"PUT", "/v1/rollouts/catch-up",
                        machine.empty() ? "{}" : std::format(R"({{"Nodes":[{}]}})", in_json(machine))};
  const std::string question =
      std::format("Update and reboot {}?", machine.empty() ? "the machines that are behind" : machine);
  return command.call(asking(question, button("Catch up", request, "management")));
}

Advice catch_up_automatically() {
  const Request request{"PUT", "/v1/cluster/settings", R"({"Values":{"catch-up":"on"}})"};
  return CommandLine("cluster settings catch-up=on")
      .call(asking("Let the cluster update and reboot machines that are behind?",
                   button("Always catch up", request, "operator:write")));
}

Advice revert_profile(std::string_view profile) {
  const Request request{"PUT", std::format("/v1/profile/{}/revert", percent_encode(profile))};
  return CommandLine("machine profile revert")
      .operand(profile)
      .call(asking(std::format("Take {} back to its last stable version?", profile),
                   button("Revert", request, "management")));
}

Advice delete_profile(std::string_view profile) {
  const Request request{"DELETE", "/v1/profile/" + percent_encode(profile)};
  return CommandLine("machine profile delete")
      .operand(profile)
      .call(asking(std::format("Delete the profile {}?", profile), button("Delete", request, "management")));
}

// ---- Buttons for the cluster ----

Advice test_target(std::string_view target) {
  const Request request{"PUT", std::format("/v1/notification/{}/test", percent_encode(target))};
  return CommandLine("notify test").operand(target).call(button("Send a test message", request, "operator:write"));
}

Advice remove_member(const Member& member, std::string_view node_id) {
  const Request request{"DELETE", "/v1/cluster/member/" + percent_encode(member.id)};
  return CommandLine("cluster member remove")
      .operand(member_word(member))
      .call(removal(node_id, request, "management"));
}

Advice remove_server(const Member& member) {
  const Request request{"DELETE", "/v1/cluster/member/" + percent_encode(member.id)};
  return CommandLine("cluster member remove")
      .operand(member_word(member))
      .call(asking(std::format("Remove {} for good?", member_word(member)),
                   button("Remove the server", request, "management")));
}

Advice demote_member(const Member& member) {
  const Request request{"PUT", "/v1/cluster/member/" + percent_encode(member.id), R"({"Role":"client"})"};
  const std::string label = std::format("Make {} a client", member_word(member));
  return CommandLine("cluster member demote")
      .operand(member_word(member))
      .call(asking(label + "? Its tasks keep running.", button(label, request, "management")));
}

Advice remove_peer(std::string_view server_id) {
  const Request request{"DELETE", "/v1/operator/raft/peer?id=" + percent_encode(server_id)};
  return CommandLine("operator raft remove-peer")
      .option("-peer-id", server_id)
      .call(asking("Remove that server from the quorum?", button("Remove the server", request, "management")));
}

Advice finalize_upgrade() {
  const schema::AdviceCall call = button("Finalize", {"PUT", "/v1/operator/cluster/finalize"}, "management");
  return CommandLine("operator cluster finalize")
      .call(asking("Finalize the upgrade? The cluster can then not go back to the earlier release.", call));
}

}  // namespace steppe::conditions::steps

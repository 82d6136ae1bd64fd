#include "agent/cli/job/commands.h"

#include "agent/cli/job/job_devices.h"
#include "agent/cli/job/job_standby.h"

#include "agent/cli/core/shared_flags.h"
#include "agent/cli/job/job_file.h"
#include "agent/cli/job/job_grant.h"

namespace steppe::cli {
namespace {

std::vector<Command> job_dispatch_rows() {
  return {
      {"job", "", "run, inspect and change jobs"},
      {"job action",
       "<action>",
       "run an action that the job defines",
       {kTask,
        kGroup,
        {"job", kText, "the job"},
        {"alloc", kText, "the allocation; without it any of the group's"},
        {"i", kSwitch, "pass standard input (default true)"},
        {"t", kSwitch, "use a terminal (default: when there is one)"},
        {"e", kText, "escape character, kept for compatibility"}},
       job_action,
       "action"},
      {"job dispatch",
       "<parameterized job> [input source]",
       "run a parameterized job with a payload and metadata",
       {kDetach,
        kVerbose,
        {"meta", kList, "key=value; may be repeated"},
        {"id-prefix-template", kText, "stands in the new job's id"},
        {"idempotency-token", kText, "the same request again finds the first one's job"},
        {"priority", kText, "priority of the new job"},
        {"wait", kSwitch, "follow the job to its end; 2 when an allocation failed"},
        kUi},
       job_dispatch},
  };
}

std::vector<Command> job_status_rows() {
  return {
      {"job allocs",
       "<job>",
       "list a job's allocations",
       {kVerbose, kJson, kTemplate, {"all", kSwitch, "also of earlier jobs of the name"}},
       job_allocs},
      {"job deployments",
       "<job>",
       "list a job's deployments",
       {kVerbose,
        kJson,
        kTemplate,
        {"all", kSwitch, "also of earlier jobs of the name"},
        {"latest", kSwitch, "only the last"}},
       job_deployments},
      {"job list", "", "list jobs", {kJson, kTemplate}, job_list},
      {"job status",
       "[job]",
       "list jobs, or show one",
       {kVerbose,
        kJson,
        kTemplate,
        {"short", kSwitch, "only the outline"},
        {"evals", kSwitch, "with evaluations"},
        {"all-allocs", kSwitch, "also of earlier jobs of the name"},
        kUi},
       job_status},
  };
}

std::vector<Command> job_change_rows() {
  return {
      {"job eval",
       "<job>",
       "make the scheduler look at a job again",
       {kDetach, kVerbose, {"force-reschedule", kSwitch, "place failed allocations now"}},
       job_eval},
      {"job periodic", "", "periodic jobs"},
      {"job periodic force",
       "<job>",
       "launch a periodic job now",
       {kDetach, kVerbose, {"wait", kSwitch, "follow the run to its end; 2 when it failed"}},
       job_periodic_force},
      {"job redeploy",
       "<job>",
       "update a job to what its images' tags and its models' revisions name now",
       {kDetach, kVerbose, {"group", kText, "only this group"}, {"task", kText, "only this task"}},
       job_redeploy},
      {"job revert", "<job> <version>", "go back to an earlier version", {kDetach, kVerbose}, job_revert},
      {"job start", "<job>", "run a job again that was stopped", {kDetach, kVerbose}, job_start, "start"},
      {"job stop",
       "<job>...",
       "stop jobs",
       {kDetach,
        kVerbose,
        {"purge", kSwitch, "forget the job too"},
        {"global", kSwitch, "in all regions"},
        {"yes", kSwitch, "do not ask"},
        {"no-shutdown-delay", kSwitch, "do not wait for the shutdown delay"},
        {"eval-priority", kText, "priority of the evaluation"}},
       job_stop,
       "stop"},
  };
}

std::vector<Command> job_history_rows() {
  return {
      {"job history",
       "<job>",
       "show a job's versions",
       {kJson,
        kTemplate,
        {"p", kSwitch, "with diffs"},
        {"full", kSwitch, "with the whole job"},
        {"version", kText, "only this one"},
        {"diff-version", kText, "with -p: compare with this one"},
        {"diff-tag", kText, "with -p: compare with the one of this tag"}},
       job_history},
      {"job inspect",
       "<job>",
       "print a job as JSON",
       {kJson,
        kTemplate,
        {"hcl", kSwitch, "its source"},
        {"with-vars", kSwitch, "with -hcl: and the variables that it was run with"},
        {"version", kText, "this version"}},
       job_inspect,
       "inspect"},
  };
}

std::vector<Command> job_init_rows() {
  return {
      {"job init",
       "[filename]",
       "write an example job file",
       {{"short", kSwitch, "without comments"},
        {"connect", kSwitch, "with two services that talk through Connect"},
        {"template", kText, "from the variable nomad/job-templates/NAME"},
        {"list-templates", kSwitch, "list those variables"}},
       job_init,
       "init"},
  };
}

std::vector<Command> job_run_rows() {
  return {
      {"job plan", "<path>", "show what running a job would change",
       with({kVerbose,
             {"diff", kSwitch, "show the diff (default true)"},
             {"policy-override", kSwitch, "kept for compatibility"},
             {"grant", kSwitch, "show the policies and intentions that the job lacks"},
             {"wide", kSwitch, "like -grant, with what reaches beyond the job's namespace"},
             {"json-output", kSwitch, "print JSON"},
             kTemplate},
            job_file_flags()),
       job_plan, "plan"},
      {"job run", "<path>", "run or update a job",
       with({kDetach,
             kVerbose,
             {"wait", kSwitch, "follow a batch job to its end; 2 when it failed"},
             {"output", kSwitch, "print the job as JSON, do not run it"},
             {"check-index", kText, "only if the job was not changed since"},
             {"grant", kSwitch, "first create the policies and intentions that the job lacks"},
             {"wide", kSwitch, "like -grant, with what reaches beyond the job's namespace"},
             {"eval-priority", kText, "priority of the evaluation"},
             {"preserve-counts", kSwitch, "keep the counts that scaling set"},
             {"preserve-resources", kSwitch, "keep the resources in force"},
             {"policy-override", kSwitch, "kept for compatibility"},
             kUi},
            job_file_flags()),
       job_run, "run"},
      {"job grant",
       "<job>",
       "create the policies and intentions that a job lacks",
       {{"dry-run", kSwitch, "only show them"},
        {"wide", kSwitch, "also what reaches beyond the job's namespace"},
        {"revoke", kSwitch, "end the grants that its team has made"}},
       job_grant},
      {"job validate", "<path>", "check a job file", job_file_flags(), job_validate, "validate"},
  };
}

std::vector<Command> deployment_change_rows() {
  return {
      {"job promote",
       "<job>",
       "promote the canaries of a job's last deployment",
       {kDetach, kVerbose, {"group", kList, "only this group; may be repeated"}},
       job_promote},
      {"deployment", "", "follow and control the deployments of job updates"},
      {"deployment fail", "<deployment>", "mark a deployment as failed", {kDetach, kVerbose}, deployment_fail},
      {"deployment pause", "<deployment>", "halt a deployment", {kVerbose}, deployment_pause},
      {"deployment promote",
       "<deployment>",
       "promote a deployment's canaries",
       {kDetach, kVerbose, {"group", kList, "only this group; may be repeated"}},
       deployment_promote},
      {"deployment resume", "<deployment>", "resume a paused deployment", {kDetach, kVerbose}, deployment_resume},
  };
}

std::vector<Command> job_restart_rows() {
  return {
      {"job restart",
       "<job>",
       "restart a job's allocations, a few at a time",
       {kVerbose,
        {"all-tasks", kSwitch, "also tasks that have ended"},
        {"batch-size", kText, "how many at a time: 2 or 10%"},
        {"batch-wait", kText, "pause between them, or ask"},
        {"group", kList, "only this group; may be repeated"},
        {"task", kList, "only this task; may be repeated"},
        {"no-shutdown-delay", kSwitch, "do not wait for the shutdown delay"},
        {"on-error", kText, "ask (the default in a terminal) or fail"},
        {"reschedule", kSwitch, "place them anew instead"},
        {"rolling", kSwitch, "let the servers restart them, each when the one before is healthy"},
        {"detach", kSwitch, "with -rolling: return at once"},
        {"cancel", kSwitch, "stop a rolling restart, or dismiss a failed one"},
        {"yes", kSwitch, "do not ask"}},
       job_restart},
  };
}

std::vector<Command> job_scale_rows() {
  return {
      {"job scale",
       "<job> [group] <count>",
       "change how many allocations a group has",
       {kDetach, kVerbose, {"check-index", kText, "only if the job was not changed since"}},
       job_scale},
      {"job scaling-events", "<job>", "list what scaling did to a job", {kJson, kVerbose}, job_scaling_events},
      {"scaling", "", "scaling policies"},
      {"scaling policy", "", "scaling policies for autoscalers"},
      {"scaling policy info", "<policy>", "show a policy", {kVerbose, kJson, kTemplate}, scaling_policy_info},
      {"scaling policy list",
       "",
       "list policies",
       {kVerbose, kJson, kTemplate, {"type", kText, "only of this type"}, {"job", kText, "only of this job"}},
       scaling_policy_list},
  };
}

std::vector<Command> job_home_rows() {
  const char* instance = "only this group, or GROUP[INDEX] (default: all with data on that node)";
  return {
      {"job home", "", "the nodes that hold a job's data"},
      {"job home list", "<job>", "show which node has the data of each instance", {kJson}, job_home_list},
      {"job home release",
       "<job> <node>",
       "let a job start elsewhere, without the data on that node",
       {{"instance", kText, instance}},
       job_home_release},
      {"job home keep",
       "<job> <node>",
       "of several copies of a job's data, use the one on that node",
       {{"instance", kText, instance}},
       job_home_keep},
      {"job home accept",
       "<job>",
       "accept the loss of a job's data, and go on with what its volumes hold now",
       {{"instance", kText, "only this group, or GROUP[INDEX] (default: all that have lost data)"}},
       job_home_accept},
      {"job home copy",
       "<job>",
       "refresh the standby copy of a job's data now",
       {{"instance", kText, "only this group, or GROUP[INDEX] (default: all)"}},
       job_home_copy},
      {"job home failover",
       "<job>",
       "start a job on the standby copy of its data",
       {{"instance", kText, "only this group, or GROUP[INDEX] (default: those whose home has failed)"},
        {"replace", kSwitch, "give up the files that the copy's node has in volumes of the same names"},
        {"generation", kText, "start on this kept generation, which `job home list` shows"},
        {"accept-damage", kSwitch, "use the copy although some of its files are damaged"},
        {"yes", kSwitch, "do not ask"}},
       job_home_failover},
  };
}

std::vector<Command> job_tag_rows() {
  return {
      {"job tag", "", "names for versions of a job"},
      {"job tag apply",
       "<job>",
       "give a version a name; it is kept for as long as it has one",
       {{"name", kText, "the name"},
        {"description", kText, "what it is"},
        {"version", kText, "which version (default: the newest)"}},
       job_tag_apply},
      {"job tag unset", "<job>", "remove a version's tag", {{"name", kText, "the name"}}, job_tag_unset},
  };
}

}  // namespace

void add_job_commands(std::vector<Command>& all) {
  add_rows(all, job_dispatch_rows());
  add_rows(all, job_status_rows());
  add_rows(all, job_change_rows());
  add_rows(all, job_history_rows());
  add_rows(all, job_init_rows());
  add_rows(all, job_run_rows());
  add_rows(all, deployment_change_rows());
  add_rows(all, job_restart_rows());
  add_rows(all, job_scale_rows());
  add_rows(all, job_tag_rows());
  add_rows(all, job_device_rows());
  add_rows(all, job_home_rows());
}

}  // namespace steppe::cli

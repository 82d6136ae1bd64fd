#include <algorithm>
#include <format>
#include <iterator>

#include "agent/cli/acl_commands.h"
#include "agent/cli/commands.h"
#include "agent/cli/job_file.h"
#include "agent/cli/netboot_commands.h"
#include "agent/cli/rollout_commands.h"
#include "init/base/text.h"
#include "init/hcl/diagnostic.h"

namespace steppe::cli {

namespace {

std::vector<Spec> with(std::vector<Spec> more, std::vector<Spec> base = {}) {
  base.insert(base.end(), more.begin(), more.end());
  return base;
}

const Spec kDetach{"detach", kSwitch, "return at once, print the evaluation's id"};
const Spec kVerbose{"verbose", kSwitch, "full ids and more details"};
const Spec kJson{"json", kSwitch, "print JSON"};
const Spec kTemplate{"t", kText, "print by this Go template"};
const Spec kFilter{"filter", kText, "filter expression"};
const Spec kPerPage{"per-page", kText, "page size"};
const Spec kPageToken{"page-token", kText, "where to go on"};
const Spec kUi{"ui", kSwitch, "kept for compatibility: there is no page to open yet"};
const Spec kTail{"n", kText, "how many lines from the end (default 200)"};
const Spec kReason{"reason", kText, "why, kept with the machine's log"};
const Spec kDowngrade{"downgrade", kSwitch, "allow an image older than the good ones"};
const Spec kWipe{"wipe", kSwitch, "what is on the disk may be destroyed"};
const Spec kSha256{"sha256", kText, "with a URL, which the machine fetches: the file's digest"};
const Spec kImage{"image", kText, "send this image: for a machine that was started over the network"};
const Spec kLoader{"loader", kText, "its boot loader (default: NAME.loader beside NAME.efi)"};
const Spec kKeepConfig{"keep-config", kSwitch, "all but the machine's configuration"};
const Spec kTask{"task", kText, "name of the task"};
const Spec kGroup{"group", kText, "name of the group, with -job"};
const Spec kJob{"job", kSwitch, "the argument is a job: any of its allocations"};

std::vector<Command> machine_commands() {
  return {
      {"machine", "", "the machine itself, where the whole operating system is Steppe"},
      {"machine bless", "", "the image on trial is good: keep it", {}, machine_bless},
      {"machine config", "", "the machine's configuration: the document that was applied to it"},
      {"machine config apply", "<path>", "replace it; says what counts at once and what needs a reboot", {kJson}, machine_config_apply},
      {"machine config get", "", "print it", {kJson}, machine_config_get},
      {"machine configure", "<address> <path>", "tell a machine that waits for its configuration what it is to be", {{"code", kText, "the code on its console (default: asks)"}, {"pin", kText, "its key, as the console shows it (default: asks whether it is that one)"}}, machine_configure},
      {"machine disks", "", "list disks and partitions", {kJson}, machine_disks},
      {"machine dmesg", "", "print the kernel's log", {kJson, kTail}, machine_dmesg},
      {"machine extension", "", "drivers, firmware and files that images need beside what they hold"},
      {"machine extension add", "<path or URL>", "send an extension's file to the machine, for the image that will need it", {kSha256}, machine_extension_add},
      {"machine extension list", "", "list them, and which image needs which", {kJson}, machine_extension_list},
      {"machine extension remove", "<extension>", "remove one that no image needs, by name or digest", {}, machine_extension_remove},
      {"machine forgive", "<digest>", "an image whose trial failed may be staged again", {}, machine_forgive},
      {"machine info", "", "show image, kernel, memory and state", {kJson}, machine_info},
      {"machine install", "<disk>", "copy the running image, or the one of -image, onto a disk of the machine", {kImage, kLoader, kWipe}, machine_install},
      {"machine kexec", "", "start an image without firmware: refused, and why", {kReason}, machine_kexec},
      {"machine logs", "", "print the log of the machine's services", {kJson, kTail, {"f", kSwitch, "go on with what is written"}}, machine_logs},
      {"machine mounts", "", "list mounted file systems", {kJson}, machine_mounts},
      {"machine poweroff", "", "power the machine off, in order", {kReason}, machine_poweroff},
      {"machine processes", "", "list processes", {kJson}, machine_processes},
      {"machine reboot", "", "reboot the machine, in order", {kReason}, machine_reboot},
      {"machine revert", "", "go back from the running image to the one before", {}, machine_revert},
      {"machine services", "", "list what PID 1 keeps running", {kJson}, machine_services},
      {"machine slots", "", "list the images on the machine's disk", {kJson}, machine_slots},
      {"machine stage", "<path or URL>", "put a signed image into a slot: the next start tries it", {kDowngrade, kSha256}, machine_stage},
      {"machine time", "", "show the clock and how well it is kept", {kJson}, machine_time},
      {"machine try", "<version>", "try an image at the next start that lies in a slot", {kDowngrade}, machine_try},
      {"machine validate", "<path>", "check a machine's configuration as a node does", {}, machine_validate},
      {"machine wipe", "", "factory reset: the next start makes state and data new", {kKeepConfig, {"cancel", kSwitch, "take it back, until then"}, {"yes", kSwitch, "do not ask"}}, machine_wipe},
  };
}

std::vector<Command> tls_commands() {
  return {
      {"tls", "", "certificates for the agents and those who ask them"},
      {"tls ca", "", "authorities"},
      {"tls ca create", "", "make an authority, which signs the cluster's certificates", {{"domain", kText, "domain of the cluster (default nomad)"}, {"common-name", kText, "name of the authority"}}, tls_ca_create},
      {"tls cert", "", "certificates"},
      {"tls cert create", "", "make a certificate and its key", {{"server", kSwitch, "for a server"}, {"client", kSwitch, "for an agent without a server"}, {"cli", kSwitch, "for whoever asks the API"}, {"additional-dnsname", kList, "another name; may be repeated"}, {"additional-ipaddress", kList, "another address; may be repeated"}, {"ca", kText, "the authority (default DOMAIN-agent-ca.pem)"}, {"key", kText, "its key (default DOMAIN-agent-ca-key.pem)"}, {"days", kText, "how long it holds (default 365)"}, {"domain", kText, "domain of the cluster (default nomad)"}}, tls_cert_create},
  };
}

std::vector<Command> job_commands() {
  return {
      {"job", "", "jobs: what shall run"},
      {"job action", "<action>", "run a command that the job gave a name", {kTask, kGroup, {"job", kText, "the job"}, {"alloc", kText, "the allocation; without it any of the group's"}, {"i", kSwitch, "pass standard input (default true)"}, {"t", kSwitch, "use a terminal (default: when there is one)"}, {"e", kText, "escape character, kept for compatibility"}}, job_action, "action"},
      {"job allocs", "<job>", "list a job's allocations", {kVerbose, kJson, kTemplate, {"all", kSwitch, "also of earlier jobs of the name"}}, job_allocs},
      {"job deployments", "<job>", "list a job's deployments", {kVerbose, kJson, kTemplate, {"all", kSwitch, "also of earlier jobs of the name"}, {"latest", kSwitch, "only the last"}}, job_deployments},
      {"job dispatch", "<parameterized job> [input source]", "run a parameterized job with what it is given", {kDetach, kVerbose, {"meta", kList, "key=value; may be repeated"}, {"id-prefix-template", kText, "stands in the new job's id"}, {"idempotency-token", kText, "the same request again finds the first one's job"}, {"priority", kText, "priority of the new job"}, {"wait", kSwitch, "follow the job to its end; 2 when an allocation failed"}, kUi}, job_dispatch},
      {"job eval", "<job>", "make the scheduler look at a job again", {kDetach, kVerbose, {"force-reschedule", kSwitch, "place failed allocations now"}}, job_eval},
      {"job history", "<job>", "show a job's versions", {kJson, kTemplate, {"p", kSwitch, "with diffs"}, {"full", kSwitch, "with the whole job"}, {"version", kText, "only this one"}, {"diff-version", kText, "with -p: compare with this one"}, {"diff-tag", kText, "with -p: compare with the one of this tag"}}, job_history},
      {"job init", "[filename]", "write an example job file", {{"short", kSwitch, "without comments"}, {"connect", kSwitch, "with a service mesh"}, {"template", kText, "from the variable nomad/job-templates/NAME"}, {"list-templates", kSwitch, "list those variables"}}, job_init, "init"},
      {"job inspect", "<job>", "print a job as JSON", {kJson, kTemplate, {"hcl", kSwitch, "its source"}, {"with-vars", kSwitch, "with -hcl: and the variables that it was run with"}, {"version", kText, "this version"}}, job_inspect, "inspect"},
      {"job periodic", "", "periodic jobs"},
      {"job periodic force", "<job>", "launch a periodic job now", {kDetach, kVerbose}, job_periodic_force},
      {"job plan", "<path>", "show what running a job would change", with({kVerbose, {"diff", kSwitch, "show the diff (default true)"}, {"policy-override", kSwitch, "kept for compatibility"}, {"json-output", kSwitch, "print JSON"}, kTemplate}, job_file_flags()), job_plan, "plan"},
      {"job promote", "<job>", "go on from the canaries of a job's last deployment", {kDetach, kVerbose, {"group", kList, "only this group; may be repeated"}}, job_promote},
      {"job restart", "<job>", "restart a job's allocations, a few at a time", {kVerbose, {"all-tasks", kSwitch, "also tasks that have ended"}, {"batch-size", kText, "how many at a time: 2 or 10%"}, {"batch-wait", kText, "pause between them, or ask"}, {"group", kList, "only this group; may be repeated"}, {"task", kList, "only this task; may be repeated"}, {"no-shutdown-delay", kSwitch, "do not wait for the shutdown delay"}, {"on-error", kText, "ask or fail"}, {"reschedule", kSwitch, "place them anew instead"}, {"yes", kSwitch, "do not ask"}}, job_restart},
      {"job revert", "<job> <version>", "go back to an earlier version", {kDetach, kVerbose}, job_revert},
      {"job run", "<path>", "run or update a job", with({kDetach, kVerbose, {"output", kSwitch, "print the job as JSON, do not run it"}, {"check-index", kText, "only if the job was not changed since"}, {"eval-priority", kText, "priority of the evaluation"}, {"preserve-counts", kSwitch, "keep the counts that scaling set"}, {"preserve-resources", kSwitch, "keep the resources in force"}, {"policy-override", kSwitch, "kept for compatibility"}, kUi}, job_file_flags()), job_run, "run"},
      {"job scale", "<job> [group] <count>", "change how many allocations a group has", {kDetach, kVerbose, {"check-index", kText, "only if the job was not changed since"}}, job_scale},
      {"job scaling-events", "<job>", "list what scaling did to a job", {kVerbose}, job_scaling_events},
      {"job start", "<job>", "run a job again that was stopped", {kDetach, kVerbose}, job_start, "start"},
      {"job status", "[job]", "list jobs, or show one", {kVerbose, kJson, kTemplate, {"short", kSwitch, "only the outline"}, {"evals", kSwitch, "with evaluations"}, {"all-allocs", kSwitch, "also of earlier jobs of the name"}, kUi}, job_status},
      {"job stop", "<job>...", "stop jobs", {kDetach, kVerbose, {"purge", kSwitch, "forget the job too"}, {"global", kSwitch, "in all regions"}, {"yes", kSwitch, "do not ask"}, {"no-shutdown-delay", kSwitch, "do not wait for the shutdown delay"}, {"eval-priority", kText, "priority of the evaluation"}}, job_stop, "stop"},
      {"job tag", "", "names for versions of a job"},
      {"job tag apply", "<job>", "give a version a name; it is kept for as long as it has one", {{"name", kText, "the name"}, {"description", kText, "what it is"}, {"version", kText, "which version (default: the newest)"}}, job_tag_apply},
      {"job tag unset", "<job>", "take a name off", {{"name", kText, "the name"}}, job_tag_unset},
      {"job validate", "<path>", "check a job file", job_file_flags(), job_validate, "validate"},
  };
}

std::vector<Command> acl_commands() {
  const Spec role_id{"role-id", kList, "a role that it has; may be repeated"}, role_name{"role-name", kList, "the same by name"};
  return {
      {"acl", "", "access control: tokens, policies, roles and logins"},
      {"acl bootstrap", "[path]", "make the first token, which may do everything", {kJson, kTemplate}, acl_bootstrap},
      {"acl policy", "", "what tokens may do"},
      {"acl policy apply", "<name> <path>", "make or change a policy", {{"description", kText, "what it is for"}, {"job", kText, "it is for this job's tasks"}, {"group", kText, "only of this group"}, {"task", kText, "only this task"}}, acl_policy_apply},
      {"acl policy delete", "<name>", "delete a policy", {}, acl_policy_delete},
      {"acl policy info", "<name>", "show a policy", {}, acl_policy_info},
      {"acl policy list", "", "list policies", {kJson, kTemplate}, acl_policy_list},
      {"acl policy self", "", "list the policies of this command's token", {kJson, kTemplate}, acl_policy_self},
      {"acl token", "", "who may ask the API"},
      {"acl token create", "", "make a token", {kJson, kTemplate, {"name", kText, "what it is called"}, {"type", kText, "client (default) or management"}, {"global", kSwitch, "in all regions"}, {"policy", kList, "a policy that it has; may be repeated"}, {"ttl", kText, "how long it holds"}, role_id, role_name, {"accessor", kText, "its id; the argument is then a file with its secret"}}, acl_token_create},
      {"acl token update", "<accessor id>", "change a token", {kJson, kTemplate, {"name", kText, "what it is called"}, {"type", kText, "client or management"}, {"policy", kList, "a policy that it has; may be repeated"}, role_id, role_name}, acl_token_update},
      {"acl token delete", "<accessor id>", "delete a token", {}, acl_token_delete},
      {"acl token info", "<accessor id>", "show a token", {kJson, kTemplate}, acl_token_info},
      {"acl token list", "", "list tokens", {kJson, kTemplate}, acl_token_list},
      {"acl token self", "", "show the token of this command", {kJson, kTemplate}, acl_token_self},
  };
}

const Spec kOut{"out", kText, "go-template, hcl, json, none or table; without it json, on a terminal for people"};
const Spec kOutTemplate{"template", kText, "with -out=go-template: the template"};
const Spec kQuiet{"quiet", kSwitch, "say nothing"};
const Spec kShort{"short", kSwitch, "only the outline"};

// What jobs use beside nodes: names, values, addresses, storage.
std::vector<Command> resource_commands() {
  return {
      {"license", "", "licences of Nomad Enterprise"},
      {"license get", "", "show the licence", {}, license_get},
      {"namespace", "", "namespaces: whose jobs are whose"},
      {"namespace apply", "<name or path>", "make or change a namespace", {{"description", kText, "what it is for"}, {"quota", kText, "its quota"}, {"json", kSwitch, "the file is JSON"}}, namespace_apply},
      {"namespace delete", "<namespace>", "delete a namespace without jobs", {}, namespace_delete},
      {"namespace inspect", "<namespace>", "print a namespace as JSON", {kTemplate, {"json", kSwitch, "the same"}}, namespace_inspect},
      {"namespace list", "", "list namespaces", {kJson, kTemplate}, namespace_list},
      {"namespace status", "<namespace>", "show a namespace", {kJson, kTemplate}, namespace_status},
      {"plugin", "", "storage plugins"},
      {"plugin status", "[plugin]", "list plugins, or show one", {kVerbose, kJson, kTemplate, kShort, {"type", kText, "csi"}}, plugin_status},
      {"quota", "", "quotas: how much the jobs of namespaces may take"},
      {"quota apply", "<path>", "make or change a quota", {{"json", kSwitch, "the file is JSON"}}, quota_apply},
      {"quota delete", "<quota>", "delete a quota that no namespace has", {}, quota_delete},
      {"quota init", "[filename]", "write an example", {{"json", kSwitch, "as JSON"}}, quota_init},
      {"quota inspect", "<quota>", "print a quota and its usage as JSON", {kJson, kTemplate}, quota_inspect},
      {"quota list", "", "list quotas", {kJson, kTemplate}, quota_list},
      {"quota status", "<quota>", "show limits and usage", {kJson, kTemplate}, quota_status},
      {"recommendation", "", "recommendations of Nomad Enterprise"},
      {"recommendation list", "", "list recommendations", {kJson, kTemplate}, recommendation_list},
      {"sentinel", "", "Sentinel policies of Nomad Enterprise"},
      {"sentinel list", "", "list policies", {}, sentinel_list},
      {"service", "", "services: where tasks can be reached"},
      {"service delete", "<service> <id>", "delete a registration that was left behind", {}, service_delete},
      {"service info", "<service>", "list who offers a service", {kVerbose, kJson, kTemplate, kFilter, kPerPage, kPageToken}, service_info},
      {"service list", "", "list services", {kJson, kTemplate}, service_list},
      {"ui", "[id]", "print the address of the agent's web page, or of what the id names there", {{"show-url", kSwitch, "kept for compatibility: no browser is started"}, {"authenticate", kSwitch, "kept for compatibility"}}, web_address},
      {"var", "", "variables: values that tasks read"},
      {"var get", "<path>", "show a variable", {kOut, kOutTemplate, {"item", kText, "only the value of this item"}, kUi}, var_get},
      {"var init", "[filename]", "write an example", {kQuiet, {"out", kText, "hcl (default) or json"}}, var_init},
      {"var list", "[prefix]", "list variables, without their values", {kOutTemplate, {"out", kText, "go-template, json, table or terse"}, kFilter, kPerPage, kPageToken, kUi}, var_list},
      {"var lock", "<path> <command...>", "run a command while holding a variable's lock", {kVerbose, {"ttl", kText, "how long the lock lasts unless renewed (15s)"}, {"delay", kText, "how long nobody gets it after that (15s)"}, {"shell", kSwitch, "run the command by a shell (true)"}, {"early-return", kSwitch, "do nothing if somebody holds it"}, {"max-retry", kText, "tries after errors (5)"}, {"backoff", kText, "pause between tries (1s)"}}, var_lock},
      {"var purge", "<path>", "delete a variable", {{"check-index", kText, "only if nobody changed it since"}}, var_purge},
      {"var put", "<path or @file> [key=value...]", "make or change a variable", {kOut, kOutTemplate, kVerbose, {"in", kText, "what the file is: hcl or json (default)"}, {"check-index", kText, "only if nobody changed it since"}, {"force", kSwitch, "whoever changed it"}, kUi}, var_put},
  };
}

std::vector<Command> volume_commands() {
  return {
      {"volume", "", "volumes: storage that outlives allocations"},
      {"volume delete", "<volume>...", "delete volumes", {{"type", kText, "csi (default) or host"}, {"force", kSwitch, "of a node that is gone, too"}}, volume_delete},
      {"volume init", "[filename]", "write an example", {kQuiet, {"type", kText, "csi (default) or host"}}, volume_init},
      {"volume status", "[volume]", "list volumes, or show one", {kVerbose, kJson, kTemplate, kShort, {"type", kText, "csi or host"}, {"node", kText, "only of this node"}, {"node-pool", kText, "only of this pool"}}, volume_status},
  };
}

std::vector<Command> node_commands() {
  return {
      {"node", "", "nodes: the machines"},
      {"node config", "[server...]", "the servers that a client talks to", {{"servers", kSwitch, "list them"}, {"update-servers", kSwitch, "have it talk to these"}}, node_config, "client-config"},
      {"node drain", "[node]", "move a node's allocations elsewhere, or take that back", {{"enable", kSwitch, "begin a drain"}, {"disable", kSwitch, "end it: the node takes allocations again"}, {"deadline", kText, "how long it may take before all that is left is stopped (default 1h)"}, {"no-deadline", kSwitch, "as long as it takes"}, {"force", kSwitch, "stop everything at once"}, {"ignore-system", kSwitch, "leave allocations of system jobs"}, {"keep-ineligible", kSwitch, "with -disable: the node takes none yet"}, {"self", kSwitch, "the agent's own node"}, {"detach", kSwitch, "return at once, do not follow it"}, {"monitor", kSwitch, "only follow a drain that is under way"}, {"verbose", kSwitch, "say what it waits for, as on a terminal"}, {"m", kText, "a message that is kept with the drain"}, {"meta", kList, "key=value, kept with the drain; may be repeated"}, {"yes", kSwitch, "do not ask"}}, node_drain, "node-drain"},
      {"node eligibility", "[node]", "let a node take allocations, or not", {{"enable", kSwitch, "it may"}, {"disable", kSwitch, "it may not"}, {"self", kSwitch, "the agent's own node"}}, node_eligibility},
      {"node identity", "", "what a node proves to be"},
      {"node identity get", "<node>", "show the claims of its token", {kJson, kTemplate}, node_identity_get},
      {"node identity renew", "<node>", "have it ask for a new token", {}, node_identity_renew},
      {"node meta", "", "a node's metadata, which may change while it runs"},
      {"node intro create", "", "make a token that lets a new node join", {{"node-name", kText, "only a node of this name may use it"}, {"node-pool", kText, "the node's pool, \"default\" by default"}, {"ttl", kText, "how long it is good for, as 10m"}, kJson, kTemplate}, node_intro_create},
      {"node meta apply", "[key=value...]", "set metadata; it is kept over restarts", {{"node-id", kText, "the node (default: the agent's own)"}, {"unset", kText, "keys to take away, with commas"}}, node_meta_apply},
      {"node meta read", "", "show it, and where it comes from", {{"node-id", kText, "the node (default: the agent's own)"}, kJson, kTemplate}, node_meta_read},
      {"node pool", "", "node pools: which jobs a node is for"},
      {"node pool apply", "<path>", "make or change a pool", {{"json", kSwitch, "the file is JSON"}}, node_pool_apply},
      {"node pool delete", "<pool>", "delete a pool that nobody uses", {}, node_pool_delete},
      {"node pool info", "<pool>", "show a pool", {kJson, kTemplate}, node_pool_info},
      {"node pool init", "[filename]", "write an example", {{"quiet", kSwitch, "say nothing"}, {"out", kText, "kept for compatibility"}}, node_pool_init},
      {"node pool jobs", "<pool>", "list the jobs of a pool", {kJson, kTemplate, kFilter, kPerPage, kPageToken}, node_pool_jobs},
      {"node pool list", "", "list pools", {kJson, kTemplate, kFilter, kPerPage, kPageToken}, node_pool_list},
      {"node pool nodes", "<pool>", "list the nodes of a pool", {kVerbose, kJson, kTemplate, kFilter, kPerPage, kPageToken}, node_pool_nodes},
      {"node replace", "<node>", "let the next new machine of a node's name become that node", {{"cancel", kSwitch, "take that back"}}, node_replace},
      {"node status", "[node]", "list nodes, or show one", {kVerbose, kJson, kTemplate, {"short", kSwitch, "only the outline"}, {"os", kSwitch, "with the operating system"}, {"quiet", kSwitch, "ids only"}, {"allocs", kSwitch, "count running allocations"}, {"self", kSwitch, "the agent's own node"}, {"stats", kSwitch, "resource usage"}, {"filter", kText, "filter expression"}, {"per-page", kText, "page size"}, {"page-token", kText, "where to go on"}, kUi}, node_status, "node-status"},
  };
}

std::vector<Command> operator_commands() {
  return {
      {"operator", "", "tools for operators"},
      {"operator api", "<path>", "call the HTTP API", {{"X", kText, "method"}, {"d", kText, "body; else what is piped to a POST or PUT"}, {"H", kList, "a header, NAME: VALUE; may be repeated"}, kFilter, {"dryrun", kSwitch, "print the same as a command of curl's"}, {"verbose", kSwitch, "and what was sent and answered around it"}}, operator_api},
      {"operator autopilot", "", "what the leader does with servers that are gone"},
      {"operator autopilot get-config", "", "show it", {kJson, kTemplate}, autopilot_get},
      {"operator autopilot health", "", "how the servers are", {kJson}, autopilot_health},
      {"operator autopilot set-config", "", "change it", {{"cleanup-dead-servers", kText, "remove servers that are gone, true or false"}, {"last-contact-threshold", kText, "silence after which a server is not healthy"}, {"max-trailing-logs", kText, "entries that a healthy server may be behind"}, {"min-quorum", kText, "servers that are never fewer"}, {"server-stabilization-time", kText, "how long a new server is healthy before it votes"}}, autopilot_set},
      {"operator cluster", "", "the cluster's data"},
      {"operator cluster finalize", "", "after an upgrade: let servers write what the program before cannot read", {}, cluster_finalize},
      {"operator gossip", "", "the servers' gossip"},
      {"operator gossip keyring", "", "its encryption keys"},
      {"operator gossip keyring generate", "", "print a new key for the agents' configuration", {}, gossip_keyring_generate},
      {"operator gossip keyring install", "<key>", "let every server know a key", {}, gossip_keyring_install},
      {"operator gossip keyring list", "", "list the keys in use", {}, gossip_keyring_list},
      {"operator gossip keyring remove", "<key>", "forget a key", {}, gossip_keyring_remove},
      {"operator gossip keyring use", "<key>", "encrypt with a key that every server knows", {}, gossip_keyring_use},
      {"operator cluster recover", "<data_dir>", "after most servers are lost for good: make the stopped server whose data this is a cluster of its own", {{"yes", kSwitch, "do not ask"}}, cluster_recover},
      {"operator metrics", "", "print metrics", {{"format", kText, "prometheus"}, {"pretty", kSwitch, "indented"}, kJson, kTemplate}, operator_metrics},
      {"operator raft", "", "the servers' consensus"},
      {"operator raft list-peers", "", "list its members", {{"stale", kSwitch, "as any server knows them"}}, raft_list_peers},
      {"operator raft remove-peer", "", "remove a server for good", {{"peer-id", kText, "its id"}}, raft_remove_peer},
      {"operator raft transfer-leadership", "", "let another server lead", {{"peer-id", kText, "its id"}, {"peer-address", kText, "or its address, IP:port"}}, raft_transfer_leadership},
      {"operator root", "", "what the servers encrypt with"},
      {"operator root keyring", "", "its keys"},
      {"operator root keyring list", "", "list them", {kVerbose}, root_keyring_list},
      {"operator root keyring recover", "", "give a cluster the recovery key that a restored state needs; reads it from the standard input", {}, root_keyring_recover},
      {"operator root keyring recovery-key", "<data_dir>", "print the key that opens the cluster's secrets, from a server's data: keep it apart from the snapshots", {}, root_keyring_recovery_key},
      {"operator root keyring remove", "<key>", "delete a key that is not in use", {{"force", kSwitch, "one that is in use, too"}}, root_keyring_remove},
      {"operator root keyring rotate", "", "make a new key", {kVerbose, {"full", kSwitch, "encrypt everything anew"}, {"now", kSwitch, "use it at once"}, {"prepublish", kText, "use it after this time, when others know it"}}, root_keyring_rotate},
      {"operator scheduler", "", "the scheduler's settings"},
      {"operator scheduler get-config", "", "show them", {kJson, kTemplate}, scheduler_get_config},
      {"operator scheduler set-config", "", "change them; what is not named stays", {{"check-index", kText, "only if nobody changed them since"}, {"scheduler-algorithm", kText, "binpack or spread"}, {"memory-oversubscription", kSwitch, "tasks may use more than they ask for"}, {"reject-job-registration", kSwitch, "take no new work"}, {"pause-eval-broker", kSwitch, "evaluate nothing"}, {"preempt-batch-scheduler", kSwitch, "batch jobs may end less important ones"}, {"preempt-service-scheduler", kSwitch, "service jobs may"}, {"preempt-sysbatch-scheduler", kSwitch, "sysbatch jobs may"}, {"preempt-system-scheduler", kSwitch, "system jobs may (default true)"}}, scheduler_set_config},
      {"operator snapshot", "", "the servers' state in a file"},
      {"operator snapshot inspect", "<file>", "check a snapshot and show what it holds", {kJson}, snapshot_inspect},
      {"operator snapshot restore", "<file>", "give the cluster the state of a snapshot: what came since is lost", {}, snapshot_restore},
      {"operator snapshot save", "[file]", "save the cluster's state", {{"stale", kSwitch, "as the asked server has it, also without a leader"}, {"redact", kSwitch, "kept for compatibility: a snapshot holds no key"}}, snapshot_save},
      {"operator snapshot state", "<file>", "print what a snapshot holds as JSON", {kFilter}, snapshot_state},
  };
}

std::vector<Command> cluster_commands() {
  const std::vector<Spec> tail{{"n", kText, "how many lines from the end"}, {"c", kText, "how many bytes from the end"}, {"tail", kSwitch, "only the end"}, {"f", kSwitch, "follow"}};
  return {
      {"agent-info", "", "show what the agent says about itself", {kJson, kTemplate}, agent_info},
      {"alloc", "", "allocations: what runs where"},
      {"alloc checks", "<allocation>", "show what health checks said last", {kVerbose, kJson, kTemplate}, alloc_checks},
      {"alloc exec", "<allocation> <command> [args...]", "run a command inside a task", with({kJob, kTask, kGroup, {"i", kSwitch, "pass standard input (default true)"}, {"t", kSwitch, "use a terminal (default: when there is one)"}, {"e", kText, "escape character, kept for compatibility"}}), alloc_exec, "exec"},
      {"alloc fs", "<allocation> [path]", "look at an allocation's files", with({kVerbose, kJob, kGroup, {"H", kSwitch, "sizes in bytes"}, {"stat", kSwitch, "show the file's properties"}}, tail), alloc_fs, "fs"},
      {"alloc logs", "<allocation> [task]", "print a task's output", with({kVerbose, kJob, kTask, kGroup, {"stderr", kSwitch, "standard error"}, {"stdout", kSwitch, "standard output (default)"}}, tail), alloc_logs, "logs"},
      {"alloc pause", "<allocation> [task]", "override the schedule of a task", {kVerbose, kTask, {"state", kText, "pause (default), run or scheduled"}, {"status", kSwitch, "show the state"}}, alloc_pause},
      {"alloc restart", "<allocation> [task]", "restart tasks where they are", {kVerbose, kTask, {"all-tasks", kSwitch, "also those that have ended"}}, alloc_restart},
      {"alloc signal", "<allocation> [task]", "send a signal to tasks", {kVerbose, kTask, {"s", kText, "the signal, SIGKILL by default"}}, alloc_signal},
      {"alloc status", "[allocation]", "show an allocation and its tasks", {kVerbose, kJson, kTemplate, {"short", kSwitch, "only the outline"}, {"stats", kSwitch, "resource usage"}, kUi}, alloc_status, "alloc-status"},
      {"alloc stop", "<allocation>", "stop an allocation and place it anew", {kDetach, kVerbose, {"no-shutdown-delay", kSwitch, "do not wait for the shutdown delay"}}, alloc_stop},
      {"config", "", "the agent's configuration"},
      {"config validate", "<path>...", "check configuration files, or directories of them", {}, config_validate},
      {"deployment", "", "deployments: how updates proceed"},
      {"deployment fail", "<deployment>", "give a deployment up", {kDetach, kVerbose}, deployment_fail},
      {"deployment list", "", "list deployments", {kVerbose, kJson, kTemplate, {"filter", kText, "filter expression"}}, deployment_list},
      {"deployment pause", "<deployment>", "halt a deployment", {kVerbose}, deployment_pause},
      {"deployment promote", "<deployment>", "go on from a deployment's canaries", {kDetach, kVerbose, {"group", kList, "only this group; may be repeated"}}, deployment_promote},
      {"deployment resume", "<deployment>", "go on with a deployment that was paused", {kDetach, kVerbose}, deployment_resume},
      {"deployment status", "[deployment]", "show a deployment", {kVerbose, kJson, kTemplate, kUi, {"monitor", kSwitch, "follow it to its end"}, {"wait", kText, "kept for compatibility: changes are told as they come"}}, deployment_status},
      {"eval", "", "evaluations: what the scheduler considers"},
      {"eval delete", "[evaluation]", "delete evaluations, while none are made", {kFilter, {"yes", kSwitch, "do not ask"}}, eval_delete},
      {"eval list", "", "list evaluations", {kVerbose, kJson, kTemplate, {"job", kText, "only of this job"}, {"status", kText, "only with this status"}, {"filter", kText, "filter expression"}, {"per-page", kText, "page size"}, {"page-token", kText, "where to go on"}, kUi}, eval_list},
      {"eval status", "<evaluation>", "show an evaluation", {kVerbose, kJson, kTemplate, {"monitor", kSwitch, "follow it to its end"}, kUi}, eval_status, "eval-status"},
      {"fmt", "[path...]", "put job and configuration files into their canonical layout", {{"check", kSwitch, "change nothing; 1 when a file is not in it"}, {"list", kSwitch, "name the files that change (default true)"}, {"write", kSwitch, "write them (default true)"}, {"recursive", kSwitch, "directories below, too"}}, format_files},
      {"monitor", "", "follow the agent's log", {kJson, {"log-level", kText, "trace, debug, info (default), warn or error, as far as the agent logs it"}, {"log-include-location", kSwitch, "kept for compatibility"}, {"node-id", kText, "the client's"}, {"server-id", kText, "the server's"}}, agent_monitor},
      {"scaling", "", "scaling policies"},
      {"scaling policy", "", "what autoscalers go by"},
      {"scaling policy info", "<policy>", "show a policy", {kVerbose, kJson, kTemplate}, scaling_policy_info},
      {"scaling policy list", "", "list policies", {kVerbose, kJson, kTemplate, {"type", kText, "only of this type"}, {"job", kText, "only of this job"}}, scaling_policy_list},
      {"server", "", "servers"},
      {"server force-leave", "<node>", "remove a server that is gone", {{"prune", kSwitch, "kept for compatibility"}}, server_force_leave, "server-force-leave"},
      {"server join", "<addr>...", "have this agent's server join others", {}, server_join, "server-join"},
      {"server members", "", "list servers", {kVerbose, kJson, kTemplate, {"detailed", kSwitch, "kept for compatibility"}, kUi}, server_members, "server-members"},
      {"status", "[id]", "show whatever the id names", {kVerbose, kJson, {"short", kSwitch, "only the outline"}, {"evals", kSwitch, "with evaluations"}, {"all-allocs", kSwitch, "also of earlier jobs of the name"}, kUi}, status},
      {"system", "", "the cluster as a whole"},
      {"system gc", "", "collect garbage now", {}, system_gc},
      {"system reconcile", "", "repairs"},
      {"system reconcile summaries", "", "compute the jobs' summaries anew", {}, system_reconcile},
      {"version", "", "print the version", {}, version},
  };
}

// In the order of their names: a group stands before its subcommands.
std::vector<Command> make_commands() {
  std::vector<Command> all;
  for (std::vector<Command> part : {cluster_commands(), operator_commands(), machine_commands(), node_commands(), tls_commands(), job_commands(), acl_commands(), login_commands(), resource_commands(), volume_commands()}) {
    all.insert(all.end(), std::make_move_iterator(part.begin()), std::make_move_iterator(part.end()));
  }
  for (Command& command : all) {
    const bool asks_agent = command.run != nullptr && command.run != machine_configure && command.run != machine_validate;
    if (command.name.starts_with("machine ") && asks_agent) command.flags.push_back({"node", kText, "the machine of this node, by name or id"});
  }
  std::ranges::move(netboot_commands(), std::back_inserter(all));
  std::ranges::move(rollout_commands(), std::back_inserter(all));
  std::ranges::sort(all, {}, &Command::name);
  return all;
}

}  // namespace

std::span<const Command> commands() {
  static const std::vector<Command> all = make_commands();
  return all;
}

const std::vector<Spec>& common_flags() {
  static const std::vector<Spec> flags{{"address", kText, "the agent, http://127.0.0.1:4646 by default; STEPPE_ADDR, NOMAD_ADDR"},
                                       {"region", kText, "region; STEPPE_REGION, NOMAD_REGION"},
                                       {"namespace", kText, "namespace; STEPPE_NAMESPACE, NOMAD_NAMESPACE"},
                                       {"token", kText, "token; STEPPE_TOKEN, NOMAD_TOKEN"},
                                       {"no-color", kSwitch, "no colours; NOMAD_CLI_NO_COLOR"},
                                       {"force-color", kSwitch, "colours even without a terminal"},
                                       {"ca-cert", kText, "for https: file with the authorities to trust; STEPPE_CACERT, NOMAD_CACERT"},
                                       {"ca-path", kText, "directory of such files; STEPPE_CAPATH, NOMAD_CAPATH"},
                                       {"client-cert", kText, "certificate to show; STEPPE_CLIENT_CERT, NOMAD_CLIENT_CERT"},
                                       {"client-key", kText, "its key; STEPPE_CLIENT_KEY, NOMAD_CLIENT_KEY"},
                                       {"tls-server-name", kText, "name that the agent's certificate must have; STEPPE_TLS_SERVER_NAME, NOMAD_TLS_SERVER_NAME"},
                                       {"tls-skip-verify", kSwitch, "trust every certificate (insecure); STEPPE_SKIP_VERIFY, NOMAD_SKIP_VERIFY"},
                                       {"insecure", kSwitch, "the same"}};
  return flags;
}

std::string help_of(const Command& command, std::string_view program) {
  std::string out = std::format("Usage: {} {} [options] {}\n\n  {}\n", program, command.name, command.arguments, command.summary);
  std::vector<Row> rows;
  for (const Spec& spec : command.flags) rows.push_back({std::format("    -{}{}", spec.name, spec.kind == kSwitch ? "" : "=<value>"), std::string(spec.help)});
  if (!rows.empty()) out += "\nOptions:\n" + table(rows) + "\n";
  rows.clear();
  for (const Spec& spec : common_flags()) rows.push_back({std::format("    -{}{}", spec.name, spec.kind == kSwitch ? "" : "=<value>"), std::string(spec.help)});
  return out + "\nGeneral options:\n" + table(rows);
}

std::string help_of_all(std::string_view program) {
  std::vector<Row> rows{{"    agent", "run an agent"}};
  for (const Command& command : commands()) {
    if (command.name.find(' ') == std::string_view::npos) rows.push_back({std::format("    {}", command.name), std::string(command.summary)});
    if (!command.alias.empty() && command.alias.find('-') == std::string_view::npos) rows.push_back({std::format("    {}", command.alias), std::format("the same as {}", command.name)});
  }
  std::ranges::sort(rows);
  return std::format("Usage: {} [-version] [-help] <command> [args]\n\nCommands:\n{}", program, table(rows));
}

std::string help_of_group(std::string_view group, std::string_view program) {
  std::vector<Row> rows;
  for (const Command& command : commands()) {
    if (command.name.starts_with(std::string(group) + " ")) rows.push_back({std::format("    {}", command.name.substr(group.size() + 1)), std::string(command.summary)});
  }
  return std::format("Usage: {} {} <subcommand> [options] [args]\n\nSubcommands:\n{}", program, group, table(rows));
}

namespace {

// Of Nomad's, so that nobody looks for a typing error.
constexpr std::string_view kNotBuilt[] = {
    "check", "deployment unblock", "operator client-state",
    "operator debug", "operator utilization", "setup",
    "volume claim", "volume create", "volume deregister", "volume detach", "volume register", "volume snapshot"};

// The words that one may write behind these words: names of subcommands or, behind none, of commands.
std::vector<std::string_view> words_behind(std::string_view group) {
  std::vector<std::string_view> names;
  if (group.empty()) names.emplace_back("agent");
  for (const Command& command : commands()) {
    if (group.empty()) {
      if (command.name.find(' ') == std::string_view::npos) names.push_back(command.name);
      if (!command.alias.empty()) names.push_back(command.alias);
    } else if (command.name.starts_with(std::string(group) + " ")) {
      names.push_back(command.name.substr(group.size() + 1));
    }
  }
  return names;
}

}  // namespace

std::string no_such_command(std::string_view program, std::string_view group, std::string_view word) {
  const std::string name = std::string(program) + (group.empty() ? "" : " ") + std::string(group);
  const std::string wanted = std::string(group) + (group.empty() ? "" : " ") + std::string(word);
  if (std::ranges::contains(kNotBuilt, wanted)) return std::format("{} {}: Nomad has this command, this version does not yet", name, word);
  std::string out = std::format("{}: no such {} \"{}\"", name, group.empty() ? "command" : "subcommand", printable(word));
  // What exists at the other level: "steppe restart" is "steppe alloc restart".
  std::string_view near = hcl::nearest_name(word, words_behind(group));
  std::string whole = near.empty() ? "" : name + " " + std::string(near);
  for (const Command& command : commands()) {
    if (whole.empty() && command.run != nullptr && command.name.ends_with(" " + std::string(word))) whole = std::string(program) + " " + std::string(command.name);
  }
  if (!whole.empty()) out += std::format("; did you mean \"{}\"?", whole);
  return out + "\n\n" + (group.empty() ? help_of_all(program) : help_of_group(group, program));
}

Found find_command(const std::vector<std::string>& words) {
  Found best;
  std::string name;
  for (size_t count = 1; count <= std::min<size_t>(4, words.size()); ++count) {
    if (words[count - 1].starts_with("-")) break;
    name += (count > 1 ? " " : "") + words[count - 1];
    for (const Command& command : commands()) {
      if (command.name == name || (count == 1 && command.alias == name)) best = {&command, count};
    }
  }
  return best;
}

io::Task<int> run_command(Context& context, std::string program, std::vector<std::string> words) {
  context.set_program(program);
  context.set_line(words);
  // `machine -node NODE VERB` is `machine VERB -node NODE`.
  std::vector<std::string> aim;
  if (words.size() > 2 && words[0] == "machine" && (words[1] == "-node" || words[1].starts_with("-node="))) {
    const auto end = words.begin() + (words[1] == "-node" ? 3 : 2);
    aim.assign(words.begin() + 1, end);
    words.erase(words.begin() + 1, end);
  }
  const Found found = find_command(words);
  if (found.command == nullptr) {
    context.ui().error(words.empty() ? help_of_all(program) : no_such_command(program, "", words[0]));
    co_return 127;
  }
  const Command& command = *found.command;
  context.set_command(std::string(command.name));
  words.erase(words.begin(), words.begin() + static_cast<ptrdiff_t>(found.words));
  const bool help = !words.empty() && (words[0] == "-h" || words[0] == "-help" || words[0] == "--help");
  if (command.run == nullptr) {
    if (!words.empty() && !words[0].starts_with("-")) {
      context.ui().error(no_such_command(program, command.name, words[0]));
      co_return 1;
    }
    context.ui().line(help_of_group(command.name, program));
    co_return help ? 0 : 1;
  }
  if (help) {
    context.ui().line(help_of(command, program));
    co_return 0;
  }
  words.insert(words.begin(), aim.begin(), aim.end());
  Result<Flags> flags = Flags::parse(with(common_flags(), command.flags), words);
  if (!flags.ok()) {
    context.ui().error(flags.error().message() + "\n" + help_of(command, program));
    co_return 1;
  }
  const auto of_template = std::ranges::find(command.flags, "t", &Spec::name);
  if (of_template != command.flags.end() && of_template->kind == kText && !flags->text("t").empty()) {
    // Of `job plan`, -json says what the file is.
    const char* json = std::ranges::contains(command.flags, "json-output", &Spec::name) ? "json-output" : "json";
    if (flags->on(json)) co_return usage(context, "Both json and template formatting are not allowed");
    context.set_output_template(flags->text("t"));
    flags->turn_on(json);
  }
  if (Result<> configured = context.configure(*flags); !configured.ok()) co_return fail(context, "initializing client", configured.error());
  if (command.name.starts_with("machine ") && flags->given("node")) {
    const Result<> aimed = co_await aim_at_machine(context, flags->text("node"));
    if (!aimed.ok()) co_return fail(context, "finding the node", aimed.error());
  }
  co_return co_await command.run(context, *flags);
}

}  // namespace steppe::cli

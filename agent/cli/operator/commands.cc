#include "agent/cli/operator/commands.h"

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

std::vector<Command> operator_tools_rows() {
  return {
      {"license", "", "licences of Nomad Enterprise"},
      {"license get", "", "show the licence", {}, license_get},
      {"quota list", "", "list quotas", {kJson, kTemplate}, quota_list},
      {"recommendation", "", "recommendations of Nomad Enterprise"},
      {"recommendation list", "", "list recommendations", {kJson, kTemplate}, recommendation_list},
      {"sentinel", "", "Sentinel policies of Nomad Enterprise"},
      {"sentinel list", "", "list policies", {}, sentinel_list},
      {"node", "", "inspect, drain and configure nodes"},
      {"node config",
       "[server...]",
       "the servers that a client talks to",
       {{"servers", kSwitch, "list them"}, {"update-servers", kSwitch, "have it talk to these"}},
       node_config,
       "client-config"},
      {"node identity", "", "a node's identity token"},
      {"node identity get", "<node>", "show the claims of its token", {kJson, kTemplate}, node_identity_get},
      {"node identity renew", "<node>", "have it ask for a new token", {}, node_identity_renew},
      {"operator gossip", "", "the servers' gossip"},
      {"operator gossip keyring", "", "its encryption keys"},
      {"operator gossip keyring generate",
       "",
       "print a new key for the agents' configuration",
       {},
       gossip_keyring_generate},
      {"operator gossip keyring install", "<key>", "let every server know a key", {}, gossip_keyring_install},
      {"operator gossip keyring list", "", "list the keys in use", {kJson}, gossip_keyring_list},
      {"operator gossip keyring remove", "<key>", "forget a key", {}, gossip_keyring_remove},
      {"operator gossip keyring use", "<key>", "encrypt with a key that every server knows", {}, gossip_keyring_use},
      {"operator root", "", "the servers' encryption keys"},
      {"operator root keyring", "", "its keys"},
      {"operator root keyring list", "", "list them", {kJson, kVerbose}, root_keyring_list},
      {"operator root keyring remove",
       "<key>",
       "delete a key that is not in use",
       {{"force", kSwitch, "one that is in use, too"}},
       root_keyring_remove},
      {"operator root keyring rotate",
       "",
       "make a new key",
       {kVerbose,
        {"full", kSwitch, "encrypt everything anew"},
        {"now", kSwitch, "use it at once"},
        {"prepublish", kText, "use it after this time, when others know it"}},
       root_keyring_rotate},
  };
}

std::vector<Command> secrets_rows() {
  return {
      {"node meta", "", "a node's metadata, which may change while it runs"},
      {"node intro create",
       "",
       "make a token that lets a new node join",
       {{"node-name", kText, "only a node of this name may use it"},
        {"node-pool", kText, "the node's pool, \"default\" by default"},
        {"ttl", kText, "how long it is good for, as 10m"},
        kJson,
        kTemplate},
       node_intro_create},
      {"operator root keyring recover",
       "",
       "give a cluster the recovery key that a restored state needs; reads it from the standard input",
       {},
       root_keyring_recover},
      {"operator root keyring recovery-key",
       "<data_dir>",
       "print the key that opens the cluster's secrets, from a server's data: keep it apart from the snapshots",
       {},
       root_keyring_recovery_key},
  };
}

std::vector<Command> agent_rows() {
  return {
      {"operator", "", "tools for operators"},
      {"operator api",
       "<path>",
       "call the HTTP API",
       {{"X", kText, "method"},
        {"d", kText, "body; else what is piped to a POST or PUT"},
        {"H", kList, "a header, NAME: VALUE; may be repeated"},
        kFilter,
        {"dryrun", kSwitch, "print the same as a command of curl's"},
        {"verbose", kSwitch, "and what was sent and answered around it"}},
       operator_api},
      {"operator metrics",
       "",
       "print metrics",
       {{"format", kText, "prometheus"}, {"pretty", kSwitch, "indented"}, kJson, kTemplate},
       operator_metrics},
      {"agent-info", "", "show what the agent says about itself", {kJson, kTemplate}, agent_info},
  };
}

std::vector<Command> server_rows() {
  return {
      {"operator autopilot", "", "automatic promotion and removal of servers"},
      {"operator autopilot get-config", "", "show it", {kJson, kTemplate}, autopilot_get},
      {"operator autopilot health", "", "show the servers' health", {kJson}, autopilot_health},
      {"operator autopilot set-config",
       "",
       "change it",
       {{"cleanup-dead-servers", kText, "remove servers that are gone, true or false"},
        {"last-contact-threshold", kText, "silence after which a server is not healthy"},
        {"max-trailing-logs", kText, "entries that a healthy server may be behind"},
        {"min-quorum", kText, "servers that are never fewer"},
        {"server-stabilization-time", kText, "how long a new server is healthy before it votes"}},
       autopilot_set},
      {"operator cluster", "", "the cluster's data"},
      {"operator cluster finalize",
       "",
       "after an upgrade: let servers write what the program before cannot read",
       {},
       cluster_finalize},
      {"operator raft", "", "the servers' consensus"},
      {"operator raft list-peers",
       "",
       "list its members",
       {kJson, {"stale", kSwitch, "as any server knows them"}},
       raft_list_peers},
      {"operator raft remove-peer", "", "remove a server for good", {{"peer-id", kText, "its id"}}, raft_remove_peer},
      {"operator raft transfer-leadership",
       "",
       "let another server lead",
       {{"peer-id", kText, "its id"}, {"peer-address", kText, "or its address, IP:port"}},
       raft_transfer_leadership},
      {"server", "", "servers"},
      {"server force-leave",
       "<node>",
       "remove a server that is gone",
       {{"prune", kSwitch, "kept for compatibility"}},
       server_force_leave,
       "server-force-leave"},
      {"server join", "<addr>...", "have this agent's server join others", {}, server_join, "server-join"},
  };
}

std::vector<Command> recover_rows() {
  return {
      {"operator cluster recover",
       "<data_dir>",
       "after most servers are lost for good: make the stopped server whose data this is a cluster of its own",
       {{"yes", kSwitch, "do not ask"}},
       cluster_recover},
  };
}

std::vector<Command> operator_scheduler_rows() {
  return {
      {"operator scheduler", "", "the scheduler's settings"},
      {"operator scheduler get-config", "", "show them", {kJson, kTemplate}, scheduler_get_config},
      {"operator scheduler set-config",
       "",
       "change them; what is not named stays",
       {{"check-index", kText, "only if nobody changed them since"},
        {"scheduler-algorithm", kText, "binpack or spread"},
        {"memory-oversubscription", kSwitch, "tasks may use more than they ask for"},
        {"reject-job-registration", kSwitch, "take no new work"},
        {"pause-eval-broker", kSwitch, "evaluate nothing"},
        {"preempt-batch-scheduler", kSwitch, "batch jobs may end less important ones"},
        {"preempt-service-scheduler", kSwitch, "service jobs may"},
        {"preempt-sysbatch-scheduler", kSwitch, "sysbatch jobs may"},
        {"preempt-system-scheduler", kSwitch, "system jobs may (default true)"}},
       scheduler_set_config},
  };
}

std::vector<Command> snapshot_rows() {
  return {
      {"operator snapshot", "", "the servers' state in a file"},
      {"operator snapshot inspect", "<file>", "check a snapshot and show what it holds", {kJson}, snapshot_inspect},
      {"operator snapshot restore",
       "<file>",
       "give the cluster the state of a snapshot: what came since is lost",
       {{"acls", kSwitch, "also bring back its tokens, policies, roles, logins and intentions"}},
       snapshot_restore},
      {"operator snapshot save",
       "[file]",
       "save the cluster's state",
       {{"stale", kSwitch, "as the asked server has it, also without a leader"},
        {"redact", kSwitch, "kept for compatibility: a snapshot holds no key"}},
       snapshot_save},
      {"operator snapshot state", "<file>", "print what a snapshot holds as JSON", {kFilter}, snapshot_state},
  };
}

std::vector<Command> agent_monitor_rows() {
  return {
      {"monitor",
       "",
       "follow the agent's log",
       {kJson,
        {"log-level", kText, "trace, debug, info (default), warn or error, as far as the agent logs it"},
        {"log-include-location", kSwitch, "kept for compatibility"},
        {"node-id", kText, "the client's"},
        {"server-id", kText, "the server's"}},
       agent_monitor},
  };
}

}  // namespace

void add_operator_commands(std::vector<Command>& all) {
  add_rows(all, operator_tools_rows());
  add_rows(all, secrets_rows());
  add_rows(all, agent_rows());
  add_rows(all, server_rows());
  add_rows(all, recover_rows());
  add_rows(all, operator_scheduler_rows());
  add_rows(all, snapshot_rows());
  add_rows(all, agent_monitor_rows());
}

}  // namespace steppe::cli

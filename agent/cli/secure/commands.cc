#include "agent/cli/secure/commands.h"

#include "agent/cli/core/shared_flags.h"
#include "agent/cli/operator/cluster_settings.h"

namespace steppe::cli {
namespace {

io::Task<int> run_step(Context& context, const Flags& flags, Step (*step)(Context&, const Flags&), size_t words) {
  if (flags.words().size() != words)
    co_return misused(context, words == 0 ? kNoArguments : "This command takes one argument, after its options");

  const Result<> done = co_await step(context, flags);
  co_return done.ok() ? 0 : fail(context, "in " + context.command(), done.error());
}

template <auto step, size_t words = 0>
io::Task<int> as_command(Context& context, const Flags& flags) {
  return run_step(context, flags, step, words);
}

constexpr Spec kConfigDir{"config-dir", kText, "the agent's configuration, /etc/steppe.d by default"};
constexpr Spec kDataDir{"data-dir", kText, "the agent's state; by default as configured, or /var/lib/steppe"};
constexpr Spec kAdvertise{"advertise", kText, "the address by which the others reach this host"};
constexpr Spec kAgentName{"name", kText, "the agent's name, the host's by default"};
constexpr Spec kCertificateTtl{"certificate-ttl", kText, "the lifetime of agents' certificates; at first 2160h"};

std::vector<Command> membership_rows() {
  return {
      {"cluster", "", "create and join a secure cluster"},
      {"cluster settings",
       "[<name>=<value>...]",
       "list the cluster's settings, or change some",
       {kJson},
       cluster_settings_command},
      {"cluster init",
       "",
       "create a cluster with TLS and ACLs on this host, and start its agent",
       {kConfigDir, kDataDir, kAdvertise, kAgentName, kCertificateTtl},
       as_command<cluster_init>},
      {"cluster join",
       "<token>",
       "join this host to a cluster, or to its moved or restored one, and start its agent; - reads the token from "
       "standard input",
       {kConfigDir, kDataDir, kAdvertise, kAgentName},
       as_command<cluster_join, 1>},
      {"cluster adopt",
       "",
       "move this host's agent to certificates that its cluster issues",
       {kConfigDir, {"finish", kSwitch, "all agents have one: require them, and ACLs"}},
       as_command<cluster_adopt>},
      {"cluster token", "", "join tokens"},
      {"cluster token create",
       "",
       "print a new join token",
       {kJson,
        {"role", kText, "client (default) or server"},
        {"ttl", kText, "its lifetime, or never (default 24h, and 1h for a server)"},
        {"node-pool", kText, "the pool of those who join by it; by default each chooses its own"},
        {"edge", kSwitch, "those who join by it are edge nodes, whose absence is normal"},
        {"uses", kText, "how many members it admits (default any number, and 2 for a server unless -ttl never)"},
        {"name", kText, "the name of the member that it admits; it replaces a member of that name which is down"},
        {"description", kText, "shown in the list"},
        {"server", kList, "an address of the servers' API, instead of those that they advertise; may be repeated"}},
       as_command<cluster_token_create>},
      {"cluster token list", "", "list join tokens", {kJson}, as_command<cluster_token_list>},
      {"cluster token revoke",
       "<id or token>",
       "revoke a join token; those who joined by it stay",
       {},
       as_command<cluster_token_revoke, 1>},
      {"cluster ca", "", "the cluster's certificate authority"},
      {"cluster ca show", "", "print its root certificate", {kJson}, as_command<cluster_ca_show>},
      {"cluster ca rotate",
       "",
       "replace its key, and every agent's certificate",
       {kCertificateTtl},
       as_command<cluster_ca_rotate>},
      {"cluster ca retire",
       "",
       "stop trusting its former keys",
       {{"force", kSwitch, "do not wait for agents that have not renewed yet"}},
       as_command<cluster_ca_retire>},
  };
}

std::vector<Command> member_rows() {
  return {
      {"cluster member", "", "agents whose certificates the cluster issues"},
      {"cluster member list",
       "",
       "list them, with the end of each certificate",
       {kJson},
       as_command<cluster_member_list>},
      {"cluster member update",
       "<name or id>",
       "change a member's name, its pool, or the public names that it may have",
       {{"name", kText, "its new name"},
        {"node-pool", kText, "its new pool"},
        kConsent,
        {"allow-name", kList, "a public DNS name or address that its certificate may have; may be repeated"},
        {"deny-name", kList, "takes back an -allow-name; may be repeated"}},
       as_command<cluster_member_update, 1>},
      {"cluster member rename",
       "<path>",
       "name members from a CSV file, whose rows are a serial number, MAC address or name, and then the new name",
       {{"dry-run", kSwitch, "only show what would change"}},
       as_command<cluster_member_rename, 1>},
      {"cluster member promote",
       "<name or id>",
       "make a client a server; its tasks keep running",
       {},
       as_command<cluster_member_promote, 1>},
      {"cluster member demote",
       "<name or id>",
       "make a server a client; its tasks keep running",
       {},
       as_command<cluster_member_demote, 1>},
      {"cluster member remove",
       "<name or id>",
       "lock a member out, and purge its node",
       {kConsent},
       as_command<cluster_member_remove, 1>},
  };
}

std::vector<Command> address_rows() {
  return {
      {"cluster address", "", "public addresses of the servers' API, which all members learn"},
      {"cluster address list", "", "list them", {kJson}, as_command<cluster_address_list>},
      {"cluster address add",
       "<host:port>",
       "tell all members of a new address, such as a new name before a NAT",
       {},
       as_command<cluster_address_add, 1>},
      {"cluster address remove", "<host:port>", "take one back", {}, as_command<cluster_address_remove, 1>},
  };
}

std::vector<Command> leaving_and_recovery_rows() {
  return {
      {"cluster leave",
       "",
       "drain this host, remove it from its cluster and clean it up; its volumes are kept",
       {kConfigDir,
        {"deadline", kText, "how long the drain may take, 1h by default"},
        {"force", kSwitch, "the cluster is gone: stop the tasks without asking a server"},
        kConsent},
       as_command<cluster_leave>},
      {"cluster stop-host",
       "",
       "stop this host's agent and tasks, and remove their mounts and firewall rules; it stays a member",
       {kConfigDir},
       as_command<cluster_stop_host>},
      {"cluster admin-token",
       "",
       "as root on a server: create an administrator's token, and save it in the context",
       {kConfigDir},
       as_command<cluster_admin_token>},
      {"cluster restore",
       "<snapshot>",
       "make this blank host the first server of a snapshot's cluster, and start its agent",
       {kConfigDir,
        kDataDir,
        kAdvertise,
        kAgentName,
        {"recovery-key", kText, "the file with the snapshot's recovery key; - is standard input"},
        {"content", kText, "a folder with the files of pushed images and artifacts, such as a restored backup"},
        {"old-cluster-is-gone", kSwitch, "take the old cluster's place: its members come here"},
        {"replace-member", kSwitch, "take the name of a lost client, which locks that client out"},
        {"drill", kSwitch, "only try the backup: attract no member, and run no task"}},
       as_command<cluster_restore, 1>},
  };
}

std::vector<Command> context_rows() {
  return {
      {"context", "", "saved addresses and credentials of clusters"},
      {"context add",
       "<name>",
       "save -address, -ca-cert, -tls-server-name and -token, and use them",
       {},
       as_command<context_add, 1>},
      {"context list", "", "list contexts", {kJson}, as_command<context_list>},
      {"context use", "<name>", "select a context; STEPPE_CONTEXT overrides it", {}, as_command<context_use, 1>},
      {"context remove", "<name>", "delete a context", {}, as_command<context_remove, 1>},
      {"context env",
       "",
       "print shell commands that set up Terraform and Nomad's command, on any computer",
       {{"shell", kText, "sh (default) or powershell"}},
       as_command<context_env>},
  };
}

}  // namespace

void add_secure_commands(std::vector<Command>& all) {
  add_rows(all, membership_rows());
  add_rows(all, member_rows());
  add_rows(all, address_rows());
  add_rows(all, leaving_and_recovery_rows());
  add_rows(all, context_rows());
}

}  // namespace steppe::cli

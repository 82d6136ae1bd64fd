// `cluster join` admits a blank host, or brings an enrolled one back to its cluster.
#include <algorithm>
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/secure/host_steps.h"
#include "agent/cli/secure/left_node.h"
#include "agent/cli/secure/port_check.h"
#include "agent/cli/secure/service_proxy.h"
#include "agent/cluster/enrollment/succession.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// A server that is down keeps nobody from joining, and neither does one that is reached by another address.
Step check_rpc_ports(Context& context, const schema::ClusterAuthorityReply& cluster, std::string_view role) {
  const schema::ClusterServers& servers = cluster.servers();
  const std::vector<std::string> closed =
      co_await closed_ports(context.loop(), context.network(), {servers.rpc().begin(), servers.rpc().end()});
  if (closed.empty()) co_return Result<>();

  if (std::ssize(closed) == servers.rpc_size() && role != machine::kServerRole && cluster.one_port()) {
    context.ui().line(
        std::format("The servers' RPC port cannot be reached, so this client works through the API's port{}.",
                    names_proxy(context.environment()) ? ", by HTTPS_PROXY if necessary" : ""));
    co_return Result<>();
  }

  const std::string fault = std::format("this host cannot connect to the servers' RPC port at {}", join(closed, ", "));
  if (std::ssize(closed) == servers.rpc_size())
    co_return Error(Code::kUnavailable, fault + ": open that TCP port in the firewall, and run this command again");
  context.ui().warn(std::format("Warning: {}.", printable(fault)));
  co_return Result<>();
}

io::Task<Result<schema::ClusterAuthorityReply>> start_joined(Context& context, const LocalAgent& agent,
                                                             const schema::Enrollment& own, std::string settings) {
  auto seen = co_await install_and_start(context, agent, own, std::move(settings));
  if (seen.ok() || own.grant().role() != machine::kServerRole || seen.error().code() == Code::kIo) co_return seen;

  co_return Error(seen.error().code(),
                  std::format("{}; check that the other servers can reach TCP port {} of this host",
                              seen.error().message(), agent.config().ports.rpc));
}

void report_joined(Context& context, const LocalAgent& agent, const schema::EnrollGrant& grant,
                   const schema::ClusterAuthorityReply& seen) {
  const std::string& name = grant.name().empty() ? agent.config().name : grant.name();
  context.ui().line(std::format("{} has joined the cluster as a {}.", printable(name), grant.role()));

  if (name != agent.config().name)
    context.ui().warn("The cluster has chosen this name; `steppe cluster member update` changes it.");
  if (!grant.withheld_names().empty()) {
    const std::string names = join({grant.withheld_names().begin(), grant.withheld_names().end()}, ", ");
    context.ui().warn(
        std::format("Its certificate lacks these names, which are public or another member's: {}", printable(names)));
  }
  if (grant.role() == machine::kServerRole && seen.servers().rpc_size() == 2) context.ui().warn(kTwoServersWarning);
}

Step join_blank_host(Context& context, const LocalAgent& agent, const machine::JoinToken& token) {
  STEPPE_CO_TRY_VOID(agent.check_blank(context.network()));
  if (token.role == machine::kServerRole) STEPPE_CO_TRY_VOID(agent.check_server_ports(context.network()));
  STEPPE_CO_TRY_VOID(agent.check_settings(agent.settings_for(token.role, enrollment::kJoined, agent.config().region)));

  enrollment::ServerApi api(context.loop(), context.network(), context.rng());
  STEPPE_CO_TRY(const schema::ClusterAuthorityReply cluster, co_await api.look(token));
  STEPPE_CO_TRY_VOID(co_await check_rpc_ports(context, cluster, token.role));

  STEPPE_CO_TRY(const schema::Enrollment own, co_await api.join(token, agent.applicant()));
  STEPPE_CO_TRY(const bool returns, take_back_left_node(agent, cluster.authority()));
  std::string settings = agent.settings_for(own.grant().role(), own.origin(), own.grant().region());
  STEPPE_CO_TRY(const auto seen, co_await start_joined(context, agent, own, std::move(settings)));
  report_joined(context, agent, own.grant(), seen);
  if (returns) context.ui().line("It is the node that it was before it left, and has its volumes again.");
  co_return Result<>();
}

// A member that only needs the token's addresses spends none of its uses, and keeps its role and pool.
io::Task<Result<schema::Enrollment>> enroll_again(enrollment::ServerApi& api, enrollment::Applicant who,
                                                  const machine::JoinToken& token, schema::Enrollment own,
                                                  const schema::ClusterAuthorityReply& cluster) {
  const bool is_server = own.grant().role() == machine::kServerRole;
  const bool promotes = !is_server && token.role == machine::kServerRole;
  if (!promotes && cluster.authority().id() == own.grant().authority().id()) {
    *own.mutable_first_servers() = cluster.servers();
    *own.mutable_grant()->mutable_servers() = cluster.servers();
    if (own.origin() == enrollment::kCreated) own.set_origin(std::string(enrollment::kJoined));

    STEPPE_CO_TRY(enrollment::Application application, enrollment::renewal(who, own));
    Result<schema::EnrollGrant> grant = co_await api.renew(application);
    if (grant.ok()) co_return enrollment::accept_grant(std::move(application), *std::move(grant));
    // Servers that have lost each other have no leader until one of them gets the others' addresses.
    if (is_server && grant.error().code() != Code::kDenied &&
        !enrollment::succeeds(cluster.authority(), own.grant().authority()))
      co_return own;
  }
  if (is_server && token.role != machine::kServerRole)
    co_return Error(Code::kDenied,
                    "this host is a server, and needs a token from `steppe cluster token create -role server`");

  who.member_secret = own.member_secret();
  STEPPE_CO_TRY(schema::Enrollment fresh, co_await api.join(token, std::move(who)));
  fresh.set_token_id(own.token_id());  // A cluster.join_token in the configuration must not count as a new one.
  co_return fresh;
}

Step join_again(Context& context, const Flags& flags, const LocalAgent& agent, const machine::JoinToken& token) {
  STEPPE_CO_TRY(const schema::Enrollment before, agent.read_enrollment());
  enrollment::ServerApi api(context.loop(), context.network(), context.rng());
  STEPPE_CO_TRY(const schema::ClusterAuthorityReply cluster, co_await api.look(token));
  if (!enrollment::continues(cluster.authority(), before.grant().authority()))
    co_return Error(
        Code::kExists,
        "this host is in a cluster already, and the token is of another one: run `steppe cluster leave` first");
  const bool is_server = before.grant().role() == machine::kServerRole;
  STEPPE_CO_TRY_VOID(co_await check_rpc_ports(context, cluster, is_server ? before.grant().role() : token.role));

  STEPPE_CO_TRY(const schema::Enrollment own, co_await enroll_again(api, agent.applicant(), token, before, cluster));
  const schema::EnrollGrant& grant = own.grant();

  // A promotion or demotion has left the files as they were, and the new grant may no longer override them.
  const bool files_differ =
      !grant.role_assigned() && agent.config().server.enabled != (grant.role() == machine::kServerRole);
  std::string settings;
  if (files_differ || grant.role() != before.grant().role() || flags.given("advertise") || flags.given("name"))
    settings = agent.settings_for(grant.role(), enrollment::kJoined, grant.region());

  STEPPE_CO_TRY_VOID(co_await agent.stop(context, LocalAgent::Tasks::kKeep));
  if (is_server && grant.authority().id() != before.grant().authority().id()) {
    STEPPE_CO_TRY(const std::string kept, agent.put_aside(agent.server_dir(), context.loop().wall()));
    if (!kept.empty()) context.ui().line(std::format("The old cluster's state is kept in {}.", kept));
  }

  STEPPE_CO_TRY(const auto seen, co_await start_joined(context, agent, own, std::move(settings)));
  report_joined(context, agent, grant, seen);
  co_return Result<>();
}

}  // namespace

Step cluster_join(Context& context, const Flags& flags) {
  std::string text = flags.words()[0];
  if (text == "-") {
    STEPPE_CO_TRY(text, read_input_file("-", Bytes::kib(16), Input::kText));
    text = bare_token(text);
  }
  STEPPE_CO_TRY(const auto token, machine::JoinToken::parse(text));
  STEPPE_CO_TRY(const LocalAgent agent, LocalAgent::find(flags));

  if (agent.is_enrolled()) co_return co_await join_again(context, flags, agent, token);
  co_return co_await join_blank_host(context, agent, token);
}

}  // namespace steppe::cli

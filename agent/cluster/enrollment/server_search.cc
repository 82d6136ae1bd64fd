#include "agent/cluster/enrollment/server_search.h"

#include <algorithm>

#include "agent/cluster/discover/cluster_service.h"
#include "agent/cluster/discover/neighbours.h"
#include "agent/cluster/enrollment/succession.h"
#include "init/base/text.h"
#include "init/io/backoff.h"
#include "init/io/epoll_loop.h"
#include "init/io/hang_guard.h"
#include "init/io/host_address.h"
#include "init/io/scope.h"

namespace steppe::enrollment {
namespace {

constexpr Duration kLostFor = std::chrono::seconds(2);  // An election or a new connection takes less.
constexpr Duration kTimeToConnect = std::chrono::seconds(10);
constexpr Duration kLookWhileConnected = std::chrono::minutes(5);
constexpr io::Backoff::Steps kSearchPauses{std::chrono::seconds(1), std::chrono::seconds(15)};

io::Task<void> verify_candidate(ServerApi& api, io::Address at, tls::ClientTls trust, std::vector<FoundServer>& into) {
  schema::ClusterAuthorityReply reply;
  const Result<> asked = co_await api.ask(at.text(), std::move(trust), {"/v1/cluster/ca?stale", "", &reply});
  if (asked.ok()) into.push_back({at.text(), rpc_address_beside(at, reply.servers()), reply.authority()});
}

// Only a cluster with a leader answers a read that is not stale.
io::Task<void> look_for_leader(ServerApi& api, std::string address, tls::ClientTls trust, std::string& alive) {
  schema::ClusterAuthorityReply reply;
  const Result<> asked = co_await api.ask(address, std::move(trust), {"/v1/cluster/ca", "", &reply});
  if (asked.ok()) alive = std::move(address);
}

bool has_servers_on_network(const schema::Enrollment& own) {
  const schema::ClusterServers known = known_servers(own);
  return !std::ranges::all_of(known.rpc(), discover::is_on_loopback);
}

// A restored cluster refuses the connections of a server that its snapshot lacks, until it has seen that server's
// voucher. The grant is dropped: if this server leads the replaced cluster, it would store the new authority there.
io::Task<Result<>> show_voucher(ServerApi& api, schema::Enrollment own, std::string address) {
  own.clear_first_servers();
  own.mutable_grant()->clear_servers();
  own.mutable_grant()->mutable_servers()->add_http(std::move(address));

  const schema::EnrollGrant& grant = own.grant();
  const Applicant who{
      .name = grant.name(), .required = {grant.names().begin(), grant.names().end()}, .node_pool = grant.node_pool()};
  STEPPE_CO_TRY(Application application, renewal(who, own));
  STEPPE_CO_TRY_VOID(co_await api.renew(std::move(application)));
  co_return Result<>();
}

io::Task<void> greet_successor(const ServerSearch& search, ServerApi& api, const FoundServer& server) {
  const schema::EnrollGrant& grant = search.enrollment.grant();
  if (grant.role() != machine::kServerRole || !succeeds(server.authority, grant.authority())) co_return;

  const Result<> shown = co_await show_voucher(api, search.enrollment, server.http);
  if (!shown.ok())
    search.logger.warn("a restored cluster has replaced this server's, and does not admit it",
                       {{"address", server.http}, {"error", shown.error()}});
}

io::Task<schema::ClusterServers> search_once(const ServerSearch& search, std::stop_token stop) {
  schema::ClusterServers servers;
  if (!has_servers_on_network(search.enrollment)) co_return servers;

  ServerApi api(search.loop, search.network, search.rng, stop);
  const schema::EnrollGrant grant = search.enrollment.grant();
  const std::vector<FoundServer> found = co_await find_servers(search.loop, api, grant, stop);
  for (const FoundServer& server : found) {
    if (!search.is_lost() && !succeeds(server.authority, grant.authority())) continue;

    co_await greet_successor(search, api, server);
    servers.add_http(server.http);
    servers.add_rpc(server.rpc);
  }
  co_return servers;
}

}  // namespace

std::string rpc_address_beside(const io::Address& api, const schema::ClusterServers& advertised) {
  io::HostAddress beside{api.ip, 4647};
  for (int at = 0; at < std::min(advertised.http_size(), advertised.rpc_size()); ++at) {
    const auto http = io::HostAddress::parse(advertised.http(at), 4646);
    const auto rpc = io::HostAddress::parse(advertised.rpc(at), 4647);
    if (!http.ok() || !rpc.ok() || http->port != api.port) continue;

    beside.port = rpc->port;
    if (http->host == api.ip) break;
  }
  return beside.text();
}

io::Task<std::vector<FoundServer>> find_servers(io::Loop& loop, ServerApi& api, schema::EnrollGrant grant,
                                                std::stop_token stop) {
  std::vector<FoundServer> found;
  io::HangGuard guard(loop);
  auto ask = [id = grant.authority().id()] {
    return discover::find_neighbours(discover::cluster_service(id), io::system_clock());
  };
  const auto candidates = co_await guard.run(std::move(ask), {.stop = std::move(stop)});
  if (!candidates.ok()) co_return found;

  const tls::ClientTls trust = server_trust(grant, loop.wall());
  io::Scope checks(loop);
  for (const io::Address& at : *candidates) checks.spawn(verify_candidate(api, at, trust, found));
  co_await checks.join();

  std::erase_if(found, [&](const FoundServer& one) { return !continues(one.authority, grant.authority()); });
  std::ranges::sort(found, {}, &FoundServer::rpc);
  co_return found;
}

io::Task<Result<FoundServer>> check_named_server(io::Loop& loop, ServerApi& api, schema::Enrollment own,
                                                 std::string address) {
  STEPPE_CO_TRY(const io::HostAddress place, io::HostAddress::parse(address, 4646));
  const schema::EnrollGrant& grant = own.grant();

  schema::ClusterAuthorityReply reply;
  const Result<> asked =
      co_await api.ask(address, server_trust(grant, loop.wall()), {"/v1/cluster/ca?stale", "", &reply});
  if (!asked.ok()) co_return asked.error().wrap("it has not proved to be a server of this cluster");
  if (!continues(reply.authority(), grant.authority()))
    co_return Error(Code::kDenied, address + " belongs to a cluster that a restore has replaced");

  if (grant.role() == machine::kServerRole && succeeds(reply.authority(), grant.authority()))
    STEPPE_CO_TRY_VOID(co_await show_voucher(api, own, address));
  co_return FoundServer{place.text(), rpc_address_beside({.ip = place.host, .port = place.port}, reply.servers()),
                        reply.authority()};
}

io::Task<std::string> find_living_cluster(io::Loop& loop, ServerApi& api, schema::EnrollGrant grant) {
  std::vector<std::string> addresses(grant.servers().http().begin(), grant.servers().http().end());
  if (!std::ranges::all_of(addresses, discover::is_on_loopback)) {
    const std::vector<FoundServer> found = co_await find_servers(loop, api, grant);
    for (const FoundServer& server : found) addresses.push_back(server.http);
  }

  std::string alive;
  io::Scope looks(loop);
  for (const std::string& address : addresses)
    looks.spawn(look_for_leader(api, address, server_trust(grant, loop.wall()), alive));
  co_await looks.join();
  co_return alive;
}

io::Task<void> keep_searching(ServerSearch search, std::stop_token stop) {
  io::Backoff backoff(search.loop, search.rng, {kSearchPauses.first, std::max(kSearchPauses.max, search.edge_pings)});
  io::Backoff after_find(search.loop, search.rng, {kTimeToConnect, kLookWhileConnected});  // The servers may refuse it.
  MonoTime routine_due = search.loop.now();
  std::string logged;

  while (!stop.stop_requested()) {
    const bool is_server = search.enrollment.grant().role() == machine::kServerRole;
    if (!search.is_lost() && (!is_server || search.loop.now() < routine_due)) {
      backoff.reset();
      after_find.reset();
      if (!is_server)
        (void)co_await search.connections_changed.wait(io::Deadline::in(search.loop, kLookWhileConnected, stop));
      (void)co_await io::sleep_for(search.loop, kLostFor, stop);
      continue;
    }

    const schema::ClusterServers servers = co_await search_once(search, stop);
    if (stop.stop_requested()) co_return;

    const std::string addresses = steppe::join({servers.rpc().begin(), servers.rpc().end()}, ", ");
    if (std::exchange(logged, addresses) != addresses && !addresses.empty())
      search.logger.info("servers of this cluster answer on the local network", {{"addresses", addresses}});
    if (addresses.empty() && backoff.worth_logging())
      search.logger.warn(
          "no server is found: if the servers have moved or were restored, give this agent a new join "
          "token by `steppe cluster join`");
    search.found(servers);

    // After a find, one more search makes a server forget the addresses that it no longer needs.
    routine_due = search.loop.now() + (addresses.empty() ? kLookWhileConnected : Duration::zero());
    const Duration pause = backoff.next() + (addresses.empty() || is_server ? Duration::zero() : after_find.next());
    (void)co_await io::sleep_for(search.loop, pause, stop);
  }
}

}  // namespace steppe::enrollment

#include "agent/cluster/enrollment/server_api.h"

#include <algorithm>
#include <format>

#include "agent/http/client.h"
#include "agent/schema/answer.h"
#include "init/base/text.h"
#include "init/io/host_address.h"

namespace steppe::enrollment {
namespace {

constexpr Duration kOneServer = std::chrono::seconds(10);
constexpr uint16_t kApiPort = 4646, kRpcPort = 4647;
constexpr size_t kLongestRefusal = 300;
constexpr const char* kAuthorityPath = "/v1/cluster/ca";
constexpr const char* kStaleAuthorityPath = "/v1/cluster/ca?stale";
constexpr const char* kEnrollPath = "/v1/cluster/enroll";
constexpr const char* kRenewServerPath = "/v1/cluster/renew-server";

// A token may name addresses that the servers do not know themselves, such as one before a NAT.
schema::ClusterServers servers_of_token(const machine::JoinToken& token, schema::ClusterServers advertised) {
  const auto first = io::HostAddress::parse(advertised.rpc().empty() ? "" : advertised.rpc(0), kRpcPort);
  for (const std::string& address : token.addresses) {
    const auto place = io::HostAddress::parse(address, kApiPort);
    if (!place.ok() || std::ranges::contains(advertised.http(), place->text())) continue;

    advertised.add_http(place->text());
    advertised.add_rpc(io::HostAddress{place->host, first.ok() ? first->port : kRpcPort}.text());
  }
  return advertised;
}

// The route that is taken leaves `routes`. If none can be, they all do.
io::Task<Result<std::unique_ptr<io::Stream>>> connect_to_api(io::Loop& loop, io::Network& network,
                                                             std::vector<connections::ApiRoute>& routes,
                                                             tls::ClientTls trust, io::Deadline deadline) {
  const std::string host = routes.front().address.host;
  const connections::Handshake handshake = [&](std::unique_ptr<io::Stream> stream, io::Deadline until) {
    return tls::start_tls(std::move(stream), host, trust, std::move(until));
  };

  std::vector<connections::ApiRoute> left = std::exchange(routes, {});
  STEPPE_CO_TRY(
      connections::OpenRoute open,
      co_await connections::open_first(loop, network, left, deadline.at - loop.now(), deadline.stop, handshake));
  std::erase(left, open.route);
  routes = std::move(left);
  co_return std::move(open.stream);
}

}  // namespace

tls::ClientTls server_trust(const schema::EnrollGrant& grant, WallTime now) {
  return {.authority = trusted_roots(grant.authority(), now),
          .server_name = role_name(machine::kServerRole, grant.region())};
}

io::Task<Result<>> ServerApi::ask(std::string address, tls::ClientTls trust, Exchange exchange) {
  STEPPE_CO_TRY(const auto place, connections::ServerAddress::parse(address, kApiPort));
  Routes routes = connections::api_routes({place});
  co_return co_await ask_by(routes, std::move(address), std::move(trust), std::move(exchange));
}

io::Task<Result<>> ServerApi::ask_by(Routes& routes, std::string address, tls::ClientTls trust, Exchange exchange) {
  http::Target target{.host = "localhost"};  // every API answers to it; the certificate says whose it is
  target.connect = std::bind_front(connect_to_api, std::ref(loop_), std::ref(network_), std::ref(routes), trust);

  http::Request request;
  request.method = exchange.body.empty() ? "GET" : "PUT";
  request.path = exchange.path;
  request.body = exchange.body;
  http::Client client(loop_, network_, rng_, std::move(target), {.body = Bytes::kib(256)});
  const auto response = co_await client.call(std::move(request), io::Deadline::in(loop_, kOneServer, stop_));
  if (!response.ok()) co_return Error(Code::kUnavailable, std::format("{}: {}", address, response.error().message()));
  if (response->status == 200) co_return schema::read_answer(response->body, exchange.reply).wrap(address);

  if (trust.verify == tls::Verify::kNo)
    co_return Error(Code::kUnavailable, std::format("{} answers with status {}", address, response->status));

  const bool refused = response->status == 400 || response->status == 403;
  co_return Error(refused ? Code::kDenied : Code::kUnavailable,
                  std::string(trim(response->body).substr(0, kLongestRefusal)));
}

io::Task<Result<>> ServerApi::ask_any(const schema::Enrollment& enrollment, Exchange exchange) {
  const tls::ClientTls trust = server_trust(enrollment.grant(), loop_.wall());
  const schema::ClusterServers servers = known_servers(enrollment);

  Result<> last = Error(Code::kUnavailable, "no server is known");
  for (const std::string& address : servers.http()) {
    last = co_await ask(address, trust, exchange);
    if (last.ok() || last.error().code() == Code::kDenied) break;
  }
  co_return last;
}

// Nobody is verified yet, so a captive portal may answer first. The other route is then asked.
io::Task<Result<tls::ClientTls>> ServerApi::trust_by_pin(std::string address, std::string pin) {
  STEPPE_CO_TRY(const auto place, connections::ServerAddress::parse(address, kApiPort));
  Routes routes = connections::api_routes({place});

  Result<tls::ClientTls> trust = co_await trust_by_route(routes, address, pin);
  while (!trust.ok() && !routes.empty()) {
    Result<tls::ClientTls> next = co_await trust_by_route(routes, address, pin);
    if (next.ok() || next.error().code() == Code::kDenied) trust = std::move(next);
    else trust = Error(trust.error().code(), std::format("{}; {}", trust.error().message(), next.error().message()));
  }
  co_return trust;
}

// The roots are public, so they may come from anybody. The pin picks one, and the next connection is verified by it.
io::Task<Result<tls::ClientTls>> ServerApi::trust_by_route(Routes& routes, std::string address, std::string pin) {
  schema::ClusterAuthorityReply shown;
  STEPPE_CO_TRY_VOID(co_await ask_by(routes, address, {.verify = tls::Verify::kNo}, {kStaleAuthorityPath, "", &shown}));

  tls::ClientTls trust{.authority = pinned_root(shown.authority(), pin),
                       .server_name = role_name(machine::kServerRole, shown.region())};
  // With a zero byte in the region, OpenSSL would check only the beginning of the name.
  if (trust.authority.empty() || trust.server_name.contains('\0'))
    co_return Error(Code::kDenied, std::format("{} is not a server of the cluster that made this token", address));
  co_return trust;
}

io::Task<Result<schema::EnrollGrant>> ServerApi::present(const machine::JoinToken& token,
                                                         schema::EnrollRequest request) {
  request.set_join_token(token.text());
  schema::EnrollGrant grant;
  STEPPE_CO_TRY_VOID(co_await ask_by_token(token, {kEnrollPath, schema::write_json(request), &grant}));
  co_return grant;
}

io::Task<Result<schema::ClusterAuthorityReply>> ServerApi::look(machine::JoinToken token) {
  schema::ClusterAuthorityReply reply;
  STEPPE_CO_TRY_VOID(co_await ask_by_token(token, {kStaleAuthorityPath, "", &reply}));
  *reply.mutable_servers() = servers_of_token(token, reply.servers());
  co_return reply;
}

io::Task<Result<>> ServerApi::ask_by_token(const machine::JoinToken& token, Exchange exchange) {
  std::vector<std::string> faults;
  bool all_strangers = true;

  for (const std::string& address : token.addresses) {
    const Result<tls::ClientTls> trust = co_await trust_by_pin(address, token.pin);
    if (trust.ok() || trust.error().code() != Code::kDenied) all_strangers = false;
    if (!trust.ok()) {
      faults.push_back(trust.error().message());
      continue;
    }

    Result<> asked = co_await ask(address, *trust, exchange);
    if (asked.ok() || asked.error().code() == Code::kDenied) co_return asked;
    faults.push_back(asked.error().message());
  }

  if (all_strangers) co_return Error(Code::kDenied, steppe::join(faults, "; "));
  co_return Error(Code::kUnavailable, "no server of the token is available: " + steppe::join(faults, "; ") +
                                          ". If they are gone, `steppe cluster token create -role " + token.role +
                                          "` makes a token with the present servers");
}

io::Task<Result<schema::Enrollment>> ServerApi::join(machine::JoinToken token, Applicant who) {
  STEPPE_CO_TRY(Application application, first_application(who, token.role, kJoined, rng_));
  Result<schema::EnrollGrant> answer = co_await present(token, application.request);
  if (!answer.ok() && answer.error().code() == Code::kDenied && !who.member_secret.empty()) {
    who.member_secret.clear();
    STEPPE_CO_TRY(application, first_application(who, token.role, kJoined, rng_));
    answer = co_await present(token, application.request);
  }
  STEPPE_CO_TRY(schema::EnrollGrant grant, std::move(answer));

  application.enrollment.set_token_id(token.id);
  *application.enrollment.mutable_first_servers() = servers_of_token(token, grant.servers());
  co_return accept_grant(std::move(application), std::move(grant));
}

io::Task<Result<std::string>> ServerApi::check(machine::JoinToken token) {
  STEPPE_CO_TRY(Application application, first_application({}, token.role, kJoined, rng_));
  application.request.set_dry_run(true);
  STEPPE_CO_TRY(const schema::EnrollGrant grant, co_await present(token, application.request));
  co_return grant.region();
}

io::Task<Result<schema::EnrollGrant>> ServerApi::renew(Application application) {
  schema::EnrollGrant grant;
  const Exchange exchange{kEnrollPath, schema::write_json(application.request), &grant};
  const Result<> by_leader = co_await ask_any(application.enrollment, exchange);
  if (by_leader.ok()) co_return grant;
  if (by_leader.error().code() == Code::kDenied || application.request.role() != machine::kServerRole)
    co_return by_leader.error();

  const Result<> by_any = co_await ask_any(application.enrollment, {kRenewServerPath, exchange.body, &grant});
  if (!by_any.ok()) co_return by_leader.error();
  co_return grant;
}

io::Task<Result<schema::ClusterAuthorityReply>> ServerApi::authority(schema::Enrollment enrollment) {
  schema::ClusterAuthorityReply reply;
  STEPPE_CO_TRY_VOID(co_await ask_any(enrollment, {kAuthorityPath, "", &reply}));
  co_return reply;
}

}  // namespace steppe::enrollment

#include "agent/services/catalog/consul/api.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/denial.h"
#include "agent/lib/url/percent_encoding.h"
#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
#include "agent/services/catalog/login_hashes.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

using endpoint::Method;
using endpoint::Outcome;

constexpr std::string_view kKeys = "/v1/kv/";

Secret token_of(const http::Request& request) {
  if (const std::string* token = http::find_header(request.headers, "X-Consul-Token")) return Secret(*token);
  const std::string* bearer = http::find_header(request.headers, "Authorization");
  if (bearer != nullptr && lower(*bearer).starts_with("bearer ")) return Secret(std::string(trim(bearer->substr(7))));
  return Secret(request.query.value("token"));
}

io::Task<Outcome<>> grant_namespaces(const schema::CatalogAccess& request, const endpoint::Call& call,
                                     schema::CatalogAccess& reply) {
  const endpoint::Identity& who = call.identity();
  const bool all = who.workload() != nullptr;
  if (!all && !who.allows_somewhere(endpoint::Capability::kReadJob))
    co_return endpoint::denied(who, endpoint::lack_of({endpoint::Capability::kReadJob}, "*"));
  for (const std::string& space : request.namespaces()) {
    if (all || who.allows(endpoint::Capability::kReadJob, space)) reply.add_namespaces(space);
    if (all && !catalog::may_read_hashes(who, space)) reply.add_without_hashes(space);
  }
  reply.set_node_meta(all || who.allows(endpoint::Capability::kNodeRead, {}));
  co_return Outcome<>();
}

// The row's capability is all that is asked.
io::Task<Outcome<>> grant_registration(const schema::CatalogAccess&, const endpoint::Call&, schema::CatalogAccess&) {
  co_return Outcome<>();
}

// Is empty for the routes that show only this node or the servers.
std::string topic_of_route(const ReadRoute& route, const std::string& argument, const std::string& own_node) {
  const std::string_view path = route.path;
  if (route.by_service || path.ends_with("/connect/")) return topic::service(argument);
  if (path == "/v1/catalog/nodes" || path == "/v1/catalog/datacenters" || path == "/v1/agent/members")
    return topic::kNodes;

  const bool of_own_node = path.starts_with("/v1/agent/") || (path.contains("/node") && argument == own_node);
  return of_own_node || path.starts_with("/v1/status/") ? "" : topic::kEverything;
}

}  // namespace

http::Response Api::with_index(http::Response response, uint64_t index, bool known_leader) {
  response.headers.emplace_back("X-Consul-Index", std::to_string(std::max<uint64_t>(index, 1)));
  response.headers.emplace_back("X-Consul-KnownLeader", known_leader ? "true" : "false");
  response.headers.emplace_back("X-Consul-LastContact", "0");
  return response;
}

Api::Api(io::Loop& loop, endpoint::Caller& caller, catalog::NodeCopy& copy, Settings settings)
    : loop_(loop), caller_(caller), copy_(copy), settings_(std::move(settings)), outside_(settings_.publish) {}

void Api::add_methods(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<Method::kCatalogRead>(loop_, grant_namespaces);
  dispatcher.add<Method::kCatalogRegister>(loop_, grant_registration);
  dispatcher.add<Method::kCatalogMaintain>(loop_, grant_registration);
}

endpoint::CallContext Api::context(const Exchange& exchange, Duration limit) const {
  return {.home = &loop_,
          .token = token_of(exchange.request),
          .peer = {.role = endpoint::CertificateRole::kClient, .address = exchange.request.remote},
          .deadline = io::Deadline::in(loop_, limit, exchange.stop)};
}

Outcome<uint64_t> Api::number_in(const http::Query& query, std::string_view name) {
  const Result<uint64_t> number = query.value(name).empty() ? Result<uint64_t>(0U) : parse_uint(query.value(name));
  if (!number.ok()) return endpoint::bad_request(std::format("Invalid {}: it is not a number", name));
  return *number;
}

endpoint::Failure Api::not_served(const Exchange& exchange) {
  return {501, Code::kUnsupported,
          std::format("{} {} is not served by Steppe's built-in catalogue", exchange.request.method, exchange.path)};
}

std::optional<std::string> Api::Exchange::behind(std::string_view route) const {
  if (!path.starts_with(route) || path == route) return std::nullopt;
  return path.substr(route.size());
}

schema::QueryOptions Api::query_of(const Exchange& exchange) const {
  schema::QueryOptions query;
  query.set_region(settings_.region);
  query.set_min_query_index(exchange.index);
  query.set_max_query_time_ns(exchange.wait.count());
  query.set_allow_stale(exchange.request.query.has("stale"));
  return query;
}

std::vector<std::string> Api::host_names() const {
  const schema::ConsulNode self = settings_.self();
  std::vector<std::string> names = {"host.docker.internal"};
  for (const std::string& host :
       {std::string("consul.service"), std::string("*.consul.service"), self.node() + ".node"}) {
    for (const char* domain : {"consul", "nomad"}) {
      names.push_back(std::format("{}.{}", host, domain));
      names.push_back(std::format("{}.{}.{}", host, self.datacenter(), domain));
      names.push_back(std::format("{}.{}.dc.{}", host, self.datacenter(), domain));
    }
  }
  return names;
}

io::Task<Outcome<schema::CatalogAccess>> Api::read_rights(Exchange& exchange) {
  std::set<std::string, std::less<>> spaces;
  for (const auto& [id, set] : copy_.last_known()->sets()) spaces.insert(set.namespace_());
  schema::CatalogAccess asked;
  asked.mutable_namespaces()->Add(spaces.begin(), spaces.end());
  STEPPE_CO_TRY(const auto reply, co_await caller_.call<Method::kCatalogRead>(asked, context(exchange, kCallLimit)));
  co_return std::move(*reply);
}

Api::Answer Api::read_catalog(Exchange& exchange, const ReadRoute& route) {
  const bool judged = settings_.acls && !route.path.starts_with("/v1/status/");
  const schema::CatalogAccess anywhere;
  if (judged) STEPPE_CO_TRY_VOID(co_await caller_.call<Method::kCatalogRead>(anywhere, context(exchange, kCallLimit)));
  STEPPE_CO_TRY_VOID(co_await copy_.wait_known(io::Deadline::in(loop_, kCallLimit, exchange.stop)));
  const std::string argument = exchange.path.substr(route.path.size());
  if (copy_.on_demand()) {
    STEPPE_CO_TRY_VOID(co_await copy_.fetch(topic_of_route(route, argument, settings_.self().node()),
                                            io::Deadline::in(loop_, kCallLimit, exchange.stop)));
  }

  const auto index_of = [&](const catalog::Catalog& now) {
    return route.by_service ? now.index_of(argument) : now.index();
  };
  // An index from the future waits too, or its client would ask again without a pause. The next change ends the wait.
  const uint64_t seen = std::min(exchange.index, copy_.last_known()->index());
  co_await copy_.wait_past(seen, index_of, io::Deadline::in(loop_, exchange.wait, exchange.stop));

  // A namespace that appears while the rights are asked for is missing from this answer, and so is its index.
  const uint64_t index = index_of(*copy_.last_known());
  schema::CatalogAccess rights;
  if (judged) {
    STEPPE_CO_TRY(rights, co_await read_rights(exchange));
  }
  const std::set<std::string, std::less<>> readable(rights.namespaces().begin(), rights.namespaces().end());
  const auto may_read = [&](std::string_view space) { return !judged || readable.contains(space); };
  const auto with_hashes = [&](std::string_view space) {
    return !std::ranges::contains(rights.without_hashes(), space);
  };

  const schema::ConsulNode self = settings_.self();
  const std::string asker = settings_.asker_at ? settings_.asker_at(exchange.request.remote) : "";
  const View view{*copy_.last_known(),           self,  may_read,   exchange.request.query, argument,
                  !judged || rights.node_meta(), asker, with_hashes};
  STEPPE_CO_TRY(std::string body, route.show(view));
  http::Response response = http::Response::json(std::move(body));
  if (route.http_status != nullptr) response.status = route.http_status(view);
  co_return with_index(std::move(response), index, copy_.in_touch());
}

// A region is one datacenter to Consul's users, under each name that its nodes give theirs.
io::Task<Outcome<>> Api::check_datacenter(const Exchange& exchange) {
  const std::string wanted = exchange.request.query.value("dc");
  if (wanted.empty() || wanted == settings_.self().datacenter() || exchange.path.starts_with("/v1/agent/"))
    co_return Outcome<>();

  STEPPE_CO_TRY_VOID(co_await copy_.wait_known(io::Deadline::in(loop_, kCallLimit, exchange.stop)));
  STEPPE_CO_TRY_VOID(co_await copy_.fetch(topic::kNodes, io::Deadline::in(loop_, kCallLimit, exchange.stop)));
  if (std::ranges::contains(copy_.last_known()->nodes(), wanted, &schema::ServiceSet::datacenter))
    co_return Outcome<>();
  co_return endpoint::rpc_error("No path to datacenter");
}

Api::Answer Api::route(Exchange& exchange) {
  const http::Request& request = exchange.request;
  STEPPE_CO_TRY(exchange.path, percent_decode(request.path));
  if (!is_utf8(exchange.path)) co_return endpoint::bad_request("the path is not UTF-8");
  STEPPE_CO_TRY(exchange.index, number_in(request.query, "index"));
  if (!exchange.may_wait) exchange.index = 0;
  if (!request.query.value("wait").empty()) {
    STEPPE_CO_TRY(const Duration wait, parse_duration(request.query.value("wait")).wrap("Invalid wait time"));
    if (wait.count() > 0) exchange.wait = std::min(wait, kUsualWait * 2);
  }

  const bool reads = request.method == "GET", puts = request.method == "PUT";
  const bool of_keys = exchange.path.starts_with(kKeys), of_sessions = exchange.path.starts_with("/v1/session/");
  const bool transacts = puts && exchange.path == "/v1/txn";
  const bool changes = puts && exchange.path.starts_with("/v1/agent/");
  const bool of_connect = exchange.path.starts_with("/v1/agent/connect/") || exchange.path == "/v1/connect/ca/roots";
  if ((of_keys || of_sessions || transacts || changes || of_connect) && settings_.certificates && !settings_.acls) {
    co_return endpoint::Failure(403, Code::kDenied,
                                "Permission denied: the agent's API demands a certificate, and this port cannot check "
                                "one. Turn ACLs on, and send a token");
  }
  STEPPE_CO_TRY_VOID(co_await check_datacenter(exchange));

  if (of_sessions && reads) co_return co_await read_sessions(exchange);
  if (of_sessions && puts) co_return co_await change_session(exchange);
  if (transacts) co_return co_await transact(exchange);
  if (of_keys && reads) co_return co_await read_keys(exchange, exchange.path.substr(kKeys.size()));
  if (of_keys && (puts || request.method == "DELETE"))
    co_return co_await write_key(exchange, exchange.path.substr(kKeys.size()));
  if (of_connect) {
    STEPPE_CO_TRY_VOID(co_await copy_.fetch(topic::kIntentions, io::Deadline::in(loop_, kCallLimit, exchange.stop)));
    co_return co_await route_connect(exchange);
  }
  if (changes) co_return co_await change_services(exchange);
  const ReadRoute* found = reads ? find_read_route(exchange.path) : nullptr;
  if (found == nullptr) co_return not_served(exchange);
  co_return co_await read_catalog(exchange, *found);
}

io::Task<http::Response> Api::answer(const http::Request& request, std::stop_token stop, Wait wait) {
  Exchange exchange{request, std::move(stop)};
  exchange.may_wait = wait == Wait::kAsAsked;
  Outcome<http::Response> response = co_await route(exchange);
  if (!response.ok()) co_return http::Response::text(response.error().http_status(), response.error().message());
  co_return *std::move(response);
}

}  // namespace steppe::consul

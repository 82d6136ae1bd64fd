#include "agent/catalog/consul/api.h"

#include <algorithm>
#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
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

Outcome<uint64_t> number_in(const http::Query& query, std::string_view name) {
  const Result<uint64_t> number = query.value(name).empty() ? Result<uint64_t>(0U) : parse_uint(query.value(name));
  if (!number.ok()) return endpoint::bad_request(std::format("Invalid {}: it is not a number", name));
  return *number;
}

// With ?separator, what lies below one is given once, as its folder.
std::string keys_json(const schema::KvReadReply& reply, size_t prefix, const std::string& separator) {
  std::string text, last;
  json::Writer out(&text);
  out.begin_array();
  for (const schema::KvPair& pair : reply.pairs()) {
    const size_t at = separator.empty() ? std::string::npos : pair.key().find(separator, prefix);
    std::string name = at == std::string::npos ? pair.key() : pair.key().substr(0, at + separator.size());
    if (name != last) out.text(name);
    last = std::move(name);
  }
  out.end_array();
  return text;
}

endpoint::Failure not_served(std::string what) {
  return {501, Code::kUnsupported, std::format("{} is not served by Steppe's built-in catalogue", what)};
}

io::Task<Outcome<>> grant_namespaces(const schema::CatalogAccess& request, const endpoint::Call& call,
                                     schema::CatalogAccess& reply) {
  const endpoint::Identity& who = call.identity();
  const bool all = who.workload() != nullptr;
  if (!all && !who.allows_somewhere(endpoint::Capability::kReadJob)) co_return endpoint::permission_denied();
  for (const std::string& space : request.namespaces()) {
    if (all || who.allows(endpoint::Capability::kReadJob, space)) reply.add_namespaces(space);
  }
  co_return Outcome<>();
}

// The row's capability is all that is asked.
io::Task<Outcome<>> grant_registration(const schema::CatalogAccess&, const endpoint::Call&, schema::CatalogAccess&) {
  co_return Outcome<>();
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
}

endpoint::CallContext Api::context(const Exchange& exchange, Duration limit) const {
  return {.home = &loop_,
          .token = token_of(exchange.request),
          .peer = {.role = endpoint::CertificateRole::kClient},
          .deadline = io::Deadline::in(loop_, limit, exchange.stop)};
}

io::Task<Outcome<std::set<std::string, std::less<>>>> Api::readable_namespaces(Exchange& exchange) {
  std::set<std::string, std::less<>> spaces;
  for (const auto& [id, set] : copy_.get()->sets()) spaces.insert(set.namespace_());
  schema::CatalogAccess asked;
  asked.mutable_namespaces()->Add(spaces.begin(), spaces.end());
  STEPPE_CO_TRY(const auto reply, co_await caller_.call<Method::kCatalogRead>(asked, context(exchange, kCallLimit)));
  co_return std::set<std::string, std::less<>>(reply->namespaces().begin(), reply->namespaces().end());
}

Api::Answer Api::read_catalog(Exchange& exchange, const ReadRoute& route) {
  const bool judged = settings_.acls && !route.path.starts_with("/v1/status/");
  const schema::CatalogAccess anywhere;
  if (judged) STEPPE_CO_TRY_VOID(co_await caller_.call<Method::kCatalogRead>(anywhere, context(exchange, kCallLimit)));
  STEPPE_CO_TRY_VOID(co_await copy_.wait_ready(io::Deadline::in(loop_, kCallLimit, exchange.stop)));
  const std::string argument = exchange.path.substr(route.path.size());
  const auto index_of = [&](const catalog::Catalog& now) {
    return route.by_service ? now.index_of(argument) : now.index();
  };
  co_await copy_.wait_past(exchange.index, index_of, io::Deadline::in(loop_, exchange.wait, exchange.stop));
  // A namespace that appears while the rights are asked for is missing from this answer, and so is its index.
  const uint64_t index = index_of(*copy_.get());
  std::set<std::string, std::less<>> readable;
  if (judged) {
    STEPPE_CO_TRY(readable, co_await readable_namespaces(exchange));
  }
  const schema::ConsulNode self = settings_.self();
  const auto may_read = [&](std::string_view space) { return !judged || readable.contains(space); };
  STEPPE_CO_TRY(std::string body, route.show({*copy_.get(), self, may_read, exchange.request.query, argument}));
  co_return with_index(http::Response::json(std::move(body)), index, copy_.in_touch());
}

Api::Answer Api::read_keys(Exchange& exchange, std::string key) {
  const http::Query& query = exchange.request.query;
  schema::KvReadRequest request;
  request.mutable_query()->set_region(settings_.region);
  request.mutable_query()->set_min_query_index(exchange.index);
  request.mutable_query()->set_max_query_time_ns(exchange.wait.count());
  request.mutable_query()->set_allow_stale(query.has("stale"));
  request.set_key(key);
  request.set_keys_only(query.has("keys"));
  request.set_recurse(query.has("recurse") || query.has("keys"));
  if (key.empty() && !request.recurse()) co_return endpoint::bad_request("Missing key name");
  STEPPE_CO_TRY(const auto reply,
                co_await caller_.call<Method::kKvRead>(request, context(exchange, exchange.wait * 2 + kCallLimit)));
  http::Response response = http::Response::text(404, "");
  if (query.has("keys") && (key.empty() || !reply->pairs().empty())) {
    response = http::Response::json(keys_json(*reply, key.size(), query.value("separator")));
  } else if (!reply->pairs().empty() && query.has("raw") && !request.recurse()) {
    // A value is never a page.
    response = http::Response::text(200, reply->pairs(0).value());
    response.headers.emplace_back("Content-Security-Policy", "sandbox");
    response.headers.emplace_back("X-Content-Type-Options", "nosniff");
  } else if (!reply->pairs().empty()) {
    response =
        http::Response::json(schema::write_field_json(*reply, *reply->GetDescriptor()->FindFieldByName("pairs")));
  }
  co_return with_index(std::move(response), reply->meta().index(), true);
}

Api::Answer Api::write_key(Exchange& exchange, std::string key) {
  const http::Query& query = exchange.request.query;
  if (query.has("acquire") || query.has("release")) co_return not_served("Locking a key with a session");
  schema::KvWriteRequest request;
  request.mutable_write()->set_region(settings_.region);
  request.set_key(std::move(key));
  request.set_erase(exchange.request.method == "DELETE");
  request.set_recurse(query.has("recurse"));
  if (!request.erase()) request.set_value(exchange.request.body);
  STEPPE_CO_TRY(const uint64_t flags, number_in(query, "flags"));
  STEPPE_CO_TRY(const uint64_t cas, number_in(query, "cas"));
  request.set_flags(flags);
  if (query.has("cas")) request.set_cas(cas);
  if (request.has_cas() && request.recurse()) co_return endpoint::bad_request("Conflicting flags: cas and recurse");
  STEPPE_CO_TRY(const auto reply, co_await caller_.call<Method::kKvWrite>(request, context(exchange, kCallLimit)));
  co_return http::Response::json(reply->done() ? "true" : "false");
}

Result<> Api::apply_change(const Exchange& exchange) {
  const std::string& path = exchange.path;
  const std::string node_id = settings_.self().id();
  const auto behind = [&](std::string_view route) { return path.starts_with(route) ? path.substr(route.size()) : ""; };
  outside_.adopt(*copy_.get(), node_id, loop_.now());
  if (path == "/v1/agent/service/register") {
    const http::Query& query = exchange.request.query;
    const bool replaces = query.has("replace-existing-checks") && query.value("replace-existing-checks") != "false";
    return outside_.add(exchange.request.body, *copy_.get(), node_id, loop_.now(),
                        replaces ? OutsideServices::OtherChecks::kRemove : OutsideServices::OtherChecks::kKeep);
  }
  if (const std::string id = behind("/v1/agent/service/deregister/"); !id.empty()) return outside_.remove(id);
  for (const auto& [verb, status] :
       {std::pair{"pass", catalog::kPassing}, {"warn", catalog::kWarning}, {"fail", catalog::kCritical}}) {
    const std::string id = behind(std::format("/v1/agent/check/{}/", verb));
    if (!id.empty()) return outside_.update_check(id, status, exchange.request.query.value("note"), loop_.now());
  }
  if (const std::string id = behind("/v1/agent/check/update/"); !id.empty()) {
    schema::ConsulCheckDefinition update;
    STEPPE_TRY_VOID(schema::read_json(exchange.request.body, &update).wrap("Request decode failed"));
    return outside_.update_check(id, update.status(), update.output(), loop_.now());
  }
  return Error(not_served("PUT " + path));
}

Api::Answer Api::change_services(Exchange& exchange) {
  const schema::CatalogAccess anywhere;
  STEPPE_CO_TRY_VOID(co_await caller_.call<Method::kCatalogRegister>(anywhere, context(exchange, kCallLimit)));
  const io::Deadline deadline = io::Deadline::in(loop_, kCallLimit, exchange.stop);
  STEPPE_CO_TRY_VOID(co_await copy_.wait_ready(deadline));
  STEPPE_CO_TRY_VOID(apply_change(exchange));
  clocks_changed_.set();
  STEPPE_CO_TRY_VOID(co_await settings_.published(deadline));
  co_return http::Response::text(200, "");
}

Api::Answer Api::route(Exchange& exchange) {
  const http::Request& request = exchange.request;
  STEPPE_CO_TRY(exchange.path, http::percent_decode(request.path, false));
  if (!is_utf8(exchange.path)) co_return endpoint::bad_request("the path is not UTF-8");
  STEPPE_CO_TRY(exchange.index, number_in(request.query, "index"));
  if (!request.query.value("wait").empty()) {
    STEPPE_CO_TRY(const Duration wait, parse_duration(request.query.value("wait")).wrap("Invalid wait time"));
    if (wait.count() > 0) exchange.wait = std::min(wait, kUsualWait * 2);
  }
  const bool reads = request.method == "GET", of_keys = exchange.path.starts_with(kKeys);
  const bool changes = request.method == "PUT" && (exchange.path.starts_with("/v1/agent/service/") ||
                                                   exchange.path.starts_with("/v1/agent/check/"));
  const bool of_connect = exchange.path.starts_with("/v1/agent/connect/") || exchange.path == "/v1/connect/ca/roots";
  if ((of_keys || changes || of_connect) && settings_.certificates && !settings_.acls) {
    co_return endpoint::Failure(403, Code::kDenied,
                                "Permission denied: the agent's API demands a certificate, and this port cannot check "
                                "one. Turn ACLs on, and send a token");
  }
  if (of_keys && reads) co_return co_await read_keys(exchange, exchange.path.substr(kKeys.size()));
  if (of_keys && (request.method == "PUT" || request.method == "DELETE"))
    co_return co_await write_key(exchange, exchange.path.substr(kKeys.size()));
  if (of_connect) co_return co_await route_connect(exchange);
  if (changes) co_return co_await change_services(exchange);
  const ReadRoute* found = reads ? find_read_route(exchange.path) : nullptr;
  if (found == nullptr) co_return not_served(request.method + " " + exchange.path);
  co_return co_await read_catalog(exchange, *found);
}

io::Task<http::Response> Api::answer(const http::Request& request, std::stop_token stop) {
  Exchange exchange{request, std::move(stop)};
  Outcome<http::Response> response = co_await route(exchange);
  if (!response.ok()) co_return http::Response::text(response.error().http_status(), response.error().message());
  co_return *std::move(response);
}

io::Task<void> Api::run(std::stop_token stop) {
  for (io::Deadline next{.stop = stop}; !stop.stop_requested();) {
    (void)co_await clocks_changed_.wait(next);
    clocks_changed_.reset();
    if (const catalog::Catalog* copy = copy_.get()) outside_.adopt(*copy, settings_.self().id(), loop_.now());
    next.at = outside_.expire(loop_.now()).value_or(io::Deadline().at);
  }
}

}  // namespace steppe::consul

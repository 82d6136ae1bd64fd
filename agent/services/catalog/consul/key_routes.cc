// The routes of Consul's API for keys: /v1/kv and /v1/txn.
#include <algorithm>
#include <format>

#include "agent/schema/codec.h"
#include "agent/services/catalog/consul/api.h"
#include "agent/services/catalog/key_names.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

using endpoint::Method;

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

http::Response redirect_to_clean_path(const http::Request& request) {
  http::Response response = http::Response::text(301, "nothing was deleted: the prefix has a doubled slash");
  response.headers.emplace_back("Location",
                                std::format("/{}?{}", catalog::clean_key(request.path), request.query.text()));
  return response;
}

}  // namespace

Api::Answer Api::read_keys(Exchange& exchange, std::string key) {
  const http::Query& query = exchange.request.query;
  schema::KvReadRequest request;
  *request.mutable_query() = query_of(exchange);
  request.set_key(key);
  request.set_keys_only(query.has("keys"));
  request.set_recurse(query.has("recurse") || query.has("keys"));
  if (key.empty() && !request.recurse()) co_return endpoint::bad_request("Missing key name");
  STEPPE_CO_TRY(const auto reply,
                co_await caller_.call<Method::kKvRead>(request, context(exchange, exchange.wait * 2 + kCallLimit)));

  // The servers keep doubled slashes only if a key is stored with them.
  if (reply->pairs().empty() || !reply->pairs(0).key().starts_with(key)) key = catalog::clean_key(key);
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

Api::Answer Api::lock_key(Exchange& exchange, std::string key, uint64_t flags) {
  const http::Query& query = exchange.request.query;
  schema::KvTransactRequest request;
  request.mutable_write()->set_region(settings_.region);
  request.set_from_url(true);

  schema::KvOperation& operation = *request.add_operations();
  operation.set_verb(query.has("acquire") ? "lock" : "unlock");
  operation.set_session(to_utf8(query.value(query.has("acquire") ? "acquire" : "release")));
  operation.set_key(std::move(key));
  operation.set_value(exchange.request.body);
  operation.set_flags(flags);

  STEPPE_CO_TRY(const auto reply, co_await caller_.call<Method::kKvTransact>(request, context(exchange, kCallLimit)));
  co_return http::Response::json(reply->errors().empty() ? "true" : "false");
}

Api::Answer Api::write_key(Exchange& exchange, std::string key) {
  const http::Query& query = exchange.request.query;
  const bool erases = exchange.request.method == "DELETE";
  const bool modes[] = {query.has("cas"), query.has("recurse"), query.has("acquire"), query.has("release")};
  if (std::ranges::count(modes, true) > 1)
    co_return endpoint::bad_request("Conflicting flags: give only one of cas, recurse, acquire and release");

  STEPPE_CO_TRY(const uint64_t flags, number_in(query, "flags"));
  STEPPE_CO_TRY(const uint64_t cas, number_in(query, "cas"));
  if (!erases && (query.has("acquire") || query.has("release")))
    co_return co_await lock_key(exchange, std::move(key), flags);

  schema::KvWriteRequest request;
  request.mutable_write()->set_region(settings_.region);
  request.set_key(std::move(key));
  request.set_erase(erases);
  request.set_recurse(query.has("recurse"));
  request.set_flags(flags);
  if (!erases) request.set_value(exchange.request.body);
  if (query.has("cas")) request.set_cas(cas);

  STEPPE_CO_TRY(const auto reply, co_await caller_.call<Method::kKvWrite>(request, context(exchange, kCallLimit)));
  if (request.recurse() && !reply->done()) co_return redirect_to_clean_path(exchange.request);
  co_return http::Response::json(reply->done() ? "true" : "false");
}

Api::Answer Api::transact(Exchange& exchange) {
  STEPPE_CO_TRY(schema::KvTransactRequest request, parse_transaction(exchange.request.body));
  request.mutable_write()->set_region(settings_.region);
  STEPPE_CO_TRY(const auto reply, co_await caller_.call<Method::kKvTransact>(request, context(exchange, kCallLimit)));

  const auto field = [&](const char* name) {
    return schema::write_field_json(*reply, *reply->GetDescriptor()->FindFieldByName(name));
  };
  const bool done = reply->errors().empty();
  http::Response response = http::Response::json(
      std::format(R"({{"Results":{},"Errors":{}}})", done ? field("results") : "null", field("errors")));
  if (!done) response.status = 409;
  co_return with_index(std::move(response), reply->meta().index(), true);
}

}  // namespace steppe::consul

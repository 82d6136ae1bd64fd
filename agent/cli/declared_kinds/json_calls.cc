#include "agent/cli/declared_kinds/json_calls.h"

#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::cli::declared::kinds {
namespace {

std::string path_in(const std::string& route) { return route.substr(0, route.find('?')); }

// The context's namespace has no say in a folder.
http::Query query_in(const std::string& route) {
  http::Query query;
  if (route.contains('?')) query = http::Query::parse(route.substr(route.find('?') + 1)).value_or(query);
  if (!query.has("namespace")) query.add("namespace", "default");
  return query;
}

}  // namespace

std::string route_of(std::string_view pattern, const Json& value) {
  std::string route;
  for (std::string_view piece : split(pattern, '{')) {
    if (const size_t end = piece.find('}'); end != std::string_view::npos) {
      const Json& member = at(value, piece.substr(0, end));
      route += member.has_integer() ? std::to_string(member.integer()) : http::percent_encode(member.text());
      piece.remove_prefix(end + 1);
    }
    route += piece;
  }

  if (route.ends_with('/')) route.pop_back();
  return route;
}

io::Task<Result<Json>> fetch_json(Session& session, std::string route) {
  STEPPE_CO_TRY(const http::Response answer, co_await session.context.exchange("GET", path_in(route), query_in(route)));
  const bool lacks_acls = answer.status == 400 && route.starts_with("/v1/acl/");
  if (answer.status == 404 || answer.status == 501 || lacks_acls) co_return Json();
  if (answer.status == 403) co_return Error(Code::kDenied, refusal(answer).message());
  if (answer.status != 200) co_return refusal(answer);
  co_return parse_json(answer.body);
}

io::Task<Context::ReadAhead> fetch_ahead(Session& session, std::string_view pattern, std::span<const Json> values) {
  std::vector<Context::Read> reads;
  for (const Json& value : pattern.empty() ? std::span<const Json>() : values) {
    const std::string route = route_of(pattern, value);
    reads.push_back({path_in(route), query_in(route)});
  }
  return session.context.read_ahead(std::move(reads));
}

io::Task<Result<Json>> put_json(Session& session, std::string route, Json body) {
  STEPPE_CO_TRY(const http::Response answer,
                co_await session.context.request("PUT", path_in(route), query_in(route), schema::write_json(body)));
  co_return parse_json(answer.body);
}

Step delete_at(Session& session, std::string route) {
  STEPPE_CO_TRY_VOID(co_await session.context.request("DELETE", path_in(route), query_in(route)));
  co_return Result<>();
}

Result<Json> parse_json(std::string_view text) {
  constexpr schema::ReadOptions kLimits{.max_bytes = size_t{256} << 20, .max_objects = 5'000'000};
  Json value;
  if (!trim(text).empty()) STEPPE_TRY_VOID(schema::read_json(text, &value, kLimits));
  return value;
}

Result<Json> json_of(const google::protobuf::Message& message) {
  return parse_json(schema::write_json(message, {.redact = false}));
}

}  // namespace steppe::cli::declared::kinds

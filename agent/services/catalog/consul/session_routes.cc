// The routes of Consul's API under /v1/session.
#include <format>

#include "agent/schema/codec.h"
#include "agent/services/catalog/consul/api.h"

namespace steppe::consul {

Api::Answer Api::read_sessions(Exchange& exchange) {
  schema::SessionReadRequest request;
  *request.mutable_query() = query_of(exchange);
  if (const auto id = exchange.behind("/v1/session/info/")) request.set_id(*id);
  else if (const auto node = exchange.behind("/v1/session/node/")) request.set_node(*node);
  else if (exchange.path != "/v1/session/list") co_return not_served(exchange);

  const Duration limit = exchange.wait * 2 + kCallLimit;
  STEPPE_CO_TRY(const auto reply,
                co_await caller_.call<endpoint::Method::kSessionRead>(request, context(exchange, limit)));
  std::string json = schema::write_field_json(*reply, *reply->GetDescriptor()->FindFieldByName("sessions"));
  co_return with_index(http::Response::json(std::move(json)), reply->meta().index(), true);
}

Api::Answer Api::change_session(Exchange& exchange) {
  using Request = schema::SessionApplyRequest;
  Request request;
  request.mutable_write()->set_region(settings_.region);
  if (const auto renewed = exchange.behind("/v1/session/renew/")) {
    request.set_verb(Request::RENEW);
    request.mutable_session()->set_id(*renewed);
  } else if (const auto destroyed = exchange.behind("/v1/session/destroy/")) {
    request.set_verb(Request::DESTROY);
    request.mutable_session()->set_id(*destroyed);
  } else if (exchange.path == "/v1/session/create") {
    STEPPE_CO_TRY(*request.mutable_session(), parse_session(exchange.request.body, settings_.self()));
  } else {
    co_return not_served(exchange);
  }

  STEPPE_CO_TRY(const auto reply,
                co_await caller_.call<endpoint::Method::kSessionApply>(request, context(exchange, kCallLimit)));
  if (request.verb() == Request::DESTROY) co_return http::Response::json("true");
  if (request.verb() == Request::RENEW)
    co_return http::Response::json(std::format("[{}]", schema::write_json(reply->session())));
  co_return http::Response::json(std::format(R"({{"ID":"{}"}})", reply->session().id()));
}

}  // namespace steppe::consul

#include "agent/client/identity_endpoint.h"

#include <format>

#include "agent/client/client.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/operating.pb.h"

namespace steppe::client {
namespace {

using endpoint::Outcome;

Outcome<> check_running(Client& client) {
  if (!client.left() && !client.node().id().empty()) return {};
  return endpoint::Failure(503, Code::kUnavailable, "the client is starting or stopping");
}

io::Task<Outcome<>> show_claims(Client& client, std::string region, schema::NodeIdentityGetReply& reply) {
  STEPPE_CO_TRY_VOID(check_running(client));
  const schema::Node& node = client.node();
  auto& claims = *reply.mutable_claims();
  claims["nomad_node_id"].set_text(node.id());
  claims["nomad_node_pool"].set_text(node.node_pool());
  claims["nomad_node_datacenter"].set_text(node.datacenter());
  if (!node.node_class().empty()) claims["nomad_node_class"].set_text(node.node_class());
  claims["sub"].set_text(std::format("node:{}:{}:{}:default", region, node.node_pool(), node.id()));
  co_return Outcome<>();
}

io::Task<Outcome<>> register_again(Client& client) {
  STEPPE_CO_TRY_VOID(check_running(client));
  STEPPE_CO_TRY_VOID(co_await client.change_meta({}));
  co_return Outcome<>();
}

}  // namespace

void serve_identity(endpoint::Dispatcher& dispatcher, Client& client, std::string region) {
  dispatcher.add<endpoint::Method::kNodeIdentityGet>(
      client.loop(), [&client, region = std::move(region)](const auto&, const endpoint::Call&, auto& reply) {
        return show_claims(client, region, reply);
      });
  dispatcher.add<endpoint::Method::kNodeIdentityRenew>(
      client.loop(), [&client](const auto&, const endpoint::Call&, auto&) { return register_again(client); });
}

}  // namespace steppe::client

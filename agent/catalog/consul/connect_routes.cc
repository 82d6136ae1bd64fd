// The routes of Consul's API for programs that speak Connect themselves.
#include <format>

#include "agent/catalog/connect.h"
#include "agent/catalog/consul/api.h"
#include "agent/schema/codec.h"
#include "agent/schema/connect.pb.h"
#include "agent/tls/service_mesh.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

constexpr std::string_view kLeafRoute = "/v1/agent/connect/ca/leaf/";
constexpr size_t kMostLeaves = 1000;

std::string json_text(std::string_view text) {
  std::string out;
  json::append_quoted(&out, text);
  return out;
}

}  // namespace

io::Task<endpoint::Outcome<std::unique_ptr<schema::ConnectSignReply>>> Api::sign(const Exchange& exchange,
                                                                                 std::string service,
                                                                                 std::string public_key) {
  schema::ConnectSignRequest request;
  request.mutable_write()->set_region(settings_.region);
  request.set_service(std::move(service));
  request.set_public_key(std::move(public_key));
  request.set_datacenter(settings_.self().datacenter());
  co_return co_await caller_.call<endpoint::Method::kConnectSign>(request, context(exchange, kCallLimit));
}

// There is one root, which never changes: a blocking query only waits.
Api::Answer Api::show_roots(Exchange& exchange) {
  STEPPE_CO_TRY(const auto reply, co_await sign(exchange, "", ""));
  const schema::ConnectAuthority& authority = reply->authority();
  const uint64_t index = reply->meta().index();
  if (exchange.index == index) (void)co_await io::sleep_for(loop_, exchange.wait, exchange.stop);
  const std::string body = std::format(
      R"({{"ActiveRootID":{0},"TrustDomain":{0},"Roots":[{{"ID":{0},"Name":"Steppe Connect authority","RootCert":{1},)"
      R"("Active":true,"CreateIndex":{2},"ModifyIndex":{2}}}]}})",
      json_text(authority.trust_domain()), json_text(authority.certificate()), index);
  co_return with_index(http::Response::json(body), index, true);
}

// The servers judge each request. The same certificate is given out until a third of its life has passed.
Api::Answer Api::show_leaf(Exchange& exchange, std::string service) {
  STEPPE_CO_TRY(const auto allowed, co_await sign(exchange, service, ""));
  if (const auto known = leaves_.find(service); known != leaves_.end() && known->second.index == exchange.index)
    (void)co_await io::sleep_until(loop_, std::min(known->second.renewal, loop_.now() + exchange.wait), exchange.stop);
  std::erase_if(leaves_, [&](const auto& entry) {
    return entry.second.renewal <= loop_.now() || entry.second.authority != allowed->authority().certificate();
  });
  if (!leaves_.contains(service)) {
    STEPPE_CO_TRY(const tls::KeyPair key, tls::make_key_pair());
    STEPPE_CO_TRY(const auto reply, co_await sign(exchange, service, key.public_key));
    if (leaves_.size() >= kMostLeaves) leaves_.erase(leaves_.begin());
    const auto index = static_cast<uint64_t>(reply->valid_after_ns() / 1'000'000'000);
    const std::string json = std::format(
        R"({{"CertPEM":{0},"PrivateKeyPEM":{1},"Service":{2},"ServiceURI":{3},"ValidAfter":"{4}","ValidBefore":"{5}",)"
        R"("CreateIndex":{6},"ModifyIndex":{6}}})",
        json_text(reply->certificate()), json_text(key.private_key.reveal()), json_text(service),
        json_text(reply->uri()), format_rfc3339({reply->valid_after_ns()}), format_rfc3339({reply->valid_before_ns()}),
        index);
    leaves_[service] = {reply->authority().certificate(), json, index,
                        loop_.now() + Duration(reply->valid_before_ns() - reply->valid_after_ns()) / 3};
  }
  co_return with_index(http::Response::json(leaves_[service].json), leaves_[service].index, true);
}

Api::Answer Api::authorize(Exchange& exchange) {
  const schema::CatalogAccess anywhere;
  if (settings_.acls)
    STEPPE_CO_TRY_VOID(co_await caller_.call<endpoint::Method::kCatalogRead>(anywhere, context(exchange, kCallLimit)));
  schema::ConnectAuthorizeRequest asked;
  STEPPE_CO_TRY_VOID(schema::read_json(exchange.request.body, &asked).wrap("Request decode failed"));
  const std::string source = tls::service_in_uri(asked.client_cert_uri());
  if (source.empty() || asked.target().empty())
    co_return endpoint::bad_request("Target must name a service, and ClientCertURI must be the URI of one");
  STEPPE_CO_TRY_VOID(co_await copy_.wait_ready(io::Deadline::in(loop_, kCallLimit, exchange.stop)));
  const schema::IntentionSet& intentions = copy_.get()->intentions;
  const schema::Intention* deciding = catalog::deciding_intention(intentions, source, asked.target());
  const std::string reason = deciding == nullptr
                                 ? "No intention matches"
                                 : std::format("Intention {} => {}", deciding->source(), deciding->destination());
  co_return http::Response::json(std::format(R"({{"Authorized":{},"Reason":{}}})",
                                             catalog::allows_connection(intentions, source, asked.target()),
                                             json_text(reason)));
}

Api::Answer Api::route_connect(Exchange& exchange) {
  const std::string& method = exchange.request.method;
  const std::string& path = exchange.path;
  if (method == "GET" && path.starts_with(kLeafRoute) && path != kLeafRoute)
    co_return co_await show_leaf(exchange, path.substr(kLeafRoute.size()));
  if (method == "GET" && path.ends_with("/connect/ca/roots")) co_return co_await show_roots(exchange);
  if (method == "POST" && path == "/v1/agent/connect/authorize") co_return co_await authorize(exchange);
  co_return endpoint::Failure(501, Code::kUnsupported,
                              std::format("{} {} is not served by Steppe's built-in catalogue", method, path));
}

}  // namespace steppe::consul

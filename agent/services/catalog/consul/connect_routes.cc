// The routes of Consul's API for programs that speak Connect themselves.
#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/connect.pb.h"
#include "agent/services/catalog/connect.h"
#include "agent/services/catalog/consul/api.h"
#include "agent/tls/service_mesh.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

constexpr std::string_view kLeafRoute = "/v1/agent/connect/ca/leaf/";
constexpr size_t kMostLeaves = 1000;
constexpr Duration kLookAtWallClock = std::chrono::seconds(20);

std::string json_text(std::string_view text) {
  std::string out;
  json::append_quoted(&out, text);
  return out;
}

std::string roots_json(const schema::ConnectAuthority& authority, uint64_t index) {
  const auto id_of = [](const std::string& certificate) {
    return std::format("{:08x}", crc32c(as_bytes(certificate)));
  };
  const auto root_json = [&](const std::string& certificate) {
    return std::format(
        R"({{"ID":"{0}","Name":"Steppe Connect authority","RootCert":{1},"Active":{2},"CreateIndex":{3},"ModifyIndex":{3}}})",
        id_of(certificate), json_text(certificate), certificate == authority.certificate(), index);
  };

  std::string roots = root_json(authority.certificate());
  for (const schema::ConnectFormerRoot& former : authority.former()) roots += "," + root_json(former.certificate());
  return std::format(R"({{"ActiveRootID":"{}","TrustDomain":{},"Roots":[{}]}})", id_of(authority.certificate()),
                     json_text(authority.trust_domain()), roots);
}

// Returns when the node's copy has an authority that is newer than the one in `known`, or at the deadline.
io::Task<void> await_other_authority(catalog::NodeCopy& copy, const schema::ConnectSignReply& known,
                                     io::Deadline deadline) {
  const auto replaced = [&known](const catalog::Catalog& now) -> uint64_t {
    const schema::IntentionSet& theirs = now.intentions;
    const bool differs = !theirs.authority_id().empty() && theirs.authority_id() != known.authority_id();
    return differs && theirs.index() > known.meta().index() ? UINT64_MAX : 0;
  };
  const Result<> ready = co_await copy.wait_ready(deadline);
  if (ready.ok()) co_await copy.wait_past(1, replaced, std::move(deadline));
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

Api::Answer Api::show_roots(Exchange& exchange) {
  STEPPE_CO_TRY(auto reply, co_await sign(exchange, "", ""));
  if (exchange.index == reply->meta().index()) {
    co_await await_other_authority(copy_, *reply, io::Deadline::in(loop_, exchange.wait, exchange.stop));
    STEPPE_CO_TRY(reply, co_await sign(exchange, "", ""));
  }

  const uint64_t index = reply->meta().index();
  co_return with_index(http::Response::json(roots_json(reply->authority(), index)), index, true);
}

// The servers judge each request. The same certificate is given out until a third of its life has passed by the wall
// clock, or the authority changes.
Api::Answer Api::show_leaf(Exchange& exchange, std::string service) {
  STEPPE_CO_TRY(auto allowed, co_await sign(exchange, service, ""));
  const auto outdated = [&](const auto& entry) {
    return entry.second.renewal <= loop_.wall() ||
           entry.second.authority != allowed->authority().certificate() + allowed->authority_id();
  };
  const auto caller_has_it = [&] {
    const auto known = leaves_.find(service);
    return known != leaves_.end() && known->second.index == exchange.index && !outdated(*known);
  };

  for (const MonoTime end = loop_.now() + exchange.wait; caller_has_it() && loop_.now() < end;) {
    const io::Deadline look{std::min(end, loop_.now() + kLookAtWallClock), exchange.stop};
    co_await await_other_authority(copy_, *allowed, look);
    if (exchange.stop.stop_requested()) break;
    if (loop_.now() >= look.at) continue;
    STEPPE_CO_TRY(allowed, co_await sign(exchange, service, ""));
    break;
  }

  std::erase_if(leaves_, outdated);
  if (!leaves_.contains(service)) {
    STEPPE_CO_TRY(const tls::KeyPair key, tls::make_key_pair());
    STEPPE_CO_TRY(const auto reply, co_await sign(exchange, service, key.public_key));
    if (leaves_.size() >= kMostLeaves) leaves_.erase(leaves_.begin());
    const auto index = static_cast<uint64_t>(reply->valid_after_ns() / 1'000'000);
    const std::string json = std::format(
        R"({{"CertPEM":{0},"PrivateKeyPEM":{1},"Service":{2},"ServiceURI":{3},"ValidAfter":"{4}","ValidBefore":"{5}",)"
        R"("CreateIndex":{6},"ModifyIndex":{6}}})",
        json_text(reply->certificate()), json_text(key.private_key.reveal()), json_text(service),
        json_text(reply->uri()), format_rfc3339({reply->valid_after_ns()}), format_rfc3339({reply->valid_before_ns()}),
        index);
    leaves_[service] = {reply->authority().certificate() + reply->authority_id(), json, index,
                        loop_.wall() + Duration(reply->valid_before_ns() - reply->valid_after_ns()) / 3};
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

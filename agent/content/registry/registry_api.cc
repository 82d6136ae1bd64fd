#include "agent/content/registry/registry_api.h"

#include "agent/content/registry/exchange.h"
#include "agent/lib/content_names/content_names.h"
#include "init/base/text.h"

namespace steppe::content {
namespace {

io::Task<std::optional<http::Response>> answer_route(const RegistryExchange& exchange) {
  using enum RegistryRoute::Kind;
  const RegistryRoute& route = exchange.route;
  if (exchange.request.path == kBearerPath && exchange.request.method == "GET") co_return give_bearer(exchange);
  if (route.kind == kUnknown) co_return exchange.refuse({404, "UNSUPPORTED"}, "the registry has no such route");
  if (route.kind != kBase && route.kind != kCatalog && (!is_repository(route.name) || !is_utf8(route.reference)))
    co_return exchange.refuse(kNameInvalid,
                              "a name is lower-case letters and digits, with '.', '_', '-' or '/' between");

  const std::string& method = exchange.request.method;
  const bool reads = method == "GET" || method == "HEAD", is_file = route.kind == kManifest || route.kind == kBlob;
  if (reads && is_file) co_return co_await get_file(exchange);
  if (reads && route.kind == kReferrers) co_return co_await list_referrers(exchange);
  if (reads && (route.kind == kBase || route.kind == kCatalog || route.kind == kTags))
    co_return co_await list_names(exchange);

  if (method == "POST" && route.kind == kUploads) co_return co_await begin_upload(exchange);
  if (method == "PUT" && route.kind == kManifest) co_return co_await put_manifest(exchange);
  if (method == "DELETE" && is_file) co_return co_await delete_name(exchange);
  if (route.kind == kUpload && (reads || method == "PATCH" || method == "PUT" || method == "DELETE"))
    co_return co_await continue_upload(exchange);
  co_return exchange.refuse(kWrongMethod, "this route does not take that method");
}

}  // namespace

io::Task<void> RegistryApi::handle(http::Request& request, http::ResponseWriter& writer, bool has_tls) {
  Secret token = registry_token(request);
  const bool lacks_bearer = acls_ == Acls::kOn && token.empty();
  if (token.reveal() == kNoLogin) token = Secret();

  const RegistryExchange exchange{caller_,         loop_, rng_, request, writer, RegistryRoute::parse(request.path),
                                  std::move(token)};
  std::optional<http::Response> response = co_await answer_route(exchange);
  if (!response) co_return;
  if (lacks_bearer && exchange.route.kind == RegistryRoute::Kind::kBase && response->status == 200)
    response = ask_for_bearer(exchange, has_tls);

  response->headers.emplace_back("Docker-Distribution-Api-Version", "registry/2.0");
  (void)co_await writer.send(*std::move(response));
}

}  // namespace steppe::content

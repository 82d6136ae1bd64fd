#include "agent/routes/front_door.h"

#include "agent/endpoint/route.h"
#include "agent/http/shared_response.h"
#include "agent/lib/url/percent_encoding.h"
#include "agent/routes/openapi/openapi.h"
#include "agent/ui/multiplexer.h"
#include "init/io/wait.h"

namespace steppe::agent {
namespace {

// Browsers send both headers with every request, and a page can remove neither.
bool from_browser(const http::Request& request) {
  const std::string* agent = http::find_header(request.headers, "User-Agent");
  return agent != nullptr && agent->starts_with("Mozilla/") &&
         http::find_header(request.headers, "Accept-Language") != nullptr;
}

io::Task<void> send_response(http::Response response, http::ResponseWriter& writer) {
  static_cast<void>(co_await writer.send(std::move(response)));
}

// Anyone may ask, so it is made once and all readers share it.
std::shared_ptr<const http::SharedResponse> api_description() {
  static const auto kResponse = std::make_shared<const http::SharedResponse>(
      http::SharedResponse::of(http::Response::json(openapi::describe_api())));
  return kResponse;
}

io::Task<void> send_api_description(io::Loop& loop, const http::Request& request, http::ResponseWriter& writer) {
  if (request.method != "GET" && request.method != "HEAD")
    co_return co_await send_response(http::Response::text(405, "Invalid method"), writer);

  auto response = co_await io::run_blocking(loop, api_description);
  static_cast<void>(co_await writer.send(std::move(response)));
}

}  // namespace

bool is_forgeable_write(const http::Request& request) {
  if (!from_browser(request) || (request.method != "GET" && request.method != "HEAD")) return false;
  const std::string path = percent_decode(request.path).value_or("");
  const endpoint::HttpRoute* route = endpoint::match_route(endpoint::Verb::kGet, path).route;
  return route != nullptr && endpoint::row(route->method).kind == endpoint::Kind::kWrite;
}

http::Handler front_door(io::Loop& loop, ui::SiteSettings site, http::Handler api) {
  return [&loop, site = std::move(site), api = std::move(api)](http::Request& request, http::ResponseWriter& writer) {
    if (request.path == ui::kMultiplexPath) return ui::multiplex(loop, api, request, writer);
    if (request.path == openapi::kPath) return send_api_description(loop, request, writer);
    if (site.enabled && ui::is_site_path(request.path)) return send_response(ui::serve_site(request, site), writer);
    if (is_forgeable_write(request)) {
      return send_response(http::Response::text(405, "This route changes the cluster: from a browser, use PUT"),
                           writer);
    }
    return api(request, writer);
  };
}

}  // namespace steppe::agent

#include "agent/maintenance/setup_page.h"

namespace steppe::maintenance {
namespace {

http::Response page_file(const std::string& type, const char* content) {
  return {.headers = {{"Content-Type", type + "; charset=utf-8"},
                      {"Cache-Control", "no-store"},  // the web UI takes over these addresses
                      {"Content-Security-Policy", "default-src 'self'; frame-ancestors 'none'; form-action 'none'"},
                      {"X-Content-Type-Options", "nosniff"}},
          .body = content};
}

}  // namespace

std::optional<http::Response> setup_page(const http::Request& request) {
  if (request.method != "GET" || request.path.starts_with("/v1/")) return std::nullopt;

  if (request.path == "/" || request.path.starts_with("/ui")) return page_file("text/html", kSetupHtml);
  if (request.path == "/setup.css") return page_file("text/css", kSetupStyle);
  if (request.path == "/setup.js") return page_file("text/javascript", kSetupScript);
  return http::Response::text(404, "not found\n");  // a browser's request for an icon is no guess at the code
}

}  // namespace steppe::maintenance

#include "agent/ui/site.h"

#include <zlib.h>

#include <algorithm>
#include <format>

#include "agent/ui/assets.h"
#include "init/base/assert.h"

namespace steppe::ui {
namespace {

constexpr std::string_view kPrefix = "/ui/";
// The terminal and the editor create style elements. Scripts, and everything that could carry data away, are strict.
constexpr std::string_view kPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self'; connect-src 'self'; "
    "base-uri 'self'; form-action 'none'; frame-ancestors 'none'";

const Asset* find_asset(std::string_view path) {
  const auto found = std::ranges::find(assets(), path, &Asset::path);
  return found == assets().end() ? nullptr : &*found;
}

std::string uncompressed(const Asset& asset) {
  constexpr int kGzipWindow = 15 + 16;
  std::string out(asset.size, '\0');
  z_stream stream{};
  STEPPE_ASSERT(inflateInit2(&stream, kGzipWindow) == Z_OK);
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(asset.gzip.data()));
  stream.avail_in = static_cast<uInt>(asset.gzip.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  const int result = inflate(&stream, Z_FINISH);
  inflateEnd(&stream);
  STEPPE_ASSERT(result == Z_STREAM_END);
  return out;
}

http::Headers headers_for(const Asset& asset, std::string caching) {
  return {{"Content-Type", std::string(asset.content_type)},
          {"Cache-Control", std::move(caching)},
          {"Content-Security-Policy", std::string(kPolicy)},
          {"Referrer-Policy", "same-origin"}};
}

http::Response serve_asset(const http::Request& request, std::string_view path) {
  const Asset* asset = find_asset(path);
  if (asset == nullptr) return http::Response::text(404, "no such file in this version of the web UI");
  // A file's name holds a hash of its content.
  http::Response response{200, headers_for(*asset, "public, max-age=31536000, immutable"), ""};
  response.headers.emplace_back("Vary", "Accept-Encoding");
  const std::string* accepted = http::find_header(request.headers, "Accept-Encoding");
  const bool compressed = accepted != nullptr && accepted->contains("gzip");
  if (compressed) response.headers.emplace_back("Content-Encoding", "gzip");
  response.body = compressed ? std::string(asset->gzip) : uncompressed(*asset);
  return response;
}

// Every page of the UI is this one document. Its base leads from the page's own depth back up to /ui/.
http::Response serve_page(std::string_view path, const SiteSettings& settings) {
  std::string base = "./";
  for (const char c : path) base += c == '/' ? "../" : "";
  http::Query told;
  told.add("acls", settings.acls ? "true" : "false");
  told.add("label", settings.label);
  told.add("background", settings.label_background);
  told.add("color", settings.label_color);
  const Asset& page = *find_asset("index.html");
  http::Response response{200, headers_for(page, "no-cache"), uncompressed(page)};
  constexpr std::string_view kMark = "<!--agent-->";
  response.body.replace(response.body.find(kMark), kMark.size(),
                        std::format(R"(<base href="{}"><meta name="agent" content="{}">)", base, told.text()));
  return response;
}

}  // namespace

bool is_site_path(std::string_view path) { return path == "/" || path == "/ui" || path.starts_with(kPrefix); }

http::Response serve_site(const http::Request& request, const SiteSettings& settings) {
  if (!request.path.starts_with(kPrefix)) {
    const std::string query = request.query.text();
    return http::Response{307, {{"Location", query.empty() ? "ui/" : "ui/?" + query}}, ""};
  }
  if (request.method != "GET" && request.method != "HEAD") return http::Response::text(405, "Invalid method");
  const std::string_view path = std::string_view(request.path).substr(kPrefix.size());
  return path.starts_with("assets/") ? serve_asset(request, path) : serve_page(path, settings);
}

}  // namespace steppe::ui

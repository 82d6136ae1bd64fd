#include "agent/providers/http_peer.h"

#include <algorithm>

#include "agent/fetch/artifact_plan.h"
#include "init/base/text.h"

namespace steppe::providers {
namespace {

bool breaks_a_line(std::string_view text) {
  return text.find_first_of(std::string_view("\r\n\0", 3)) != std::string_view::npos;
}

}  // namespace

std::string encode_path(std::string_view path) {
  std::vector<std::string> parts;
  for (const std::string_view part : split(path, '/')) parts.push_back(http::percent_encode(part));
  return join(parts, "/");
}

io::Task<Result<http::Target>> HttpPeer::target(http::Request& request, io::Deadline deadline) {
  if (settings_.url.starts_with("unix://"))
    co_return http::Target{{{.unix_path = settings_.url.substr(7)}}, "localhost"};
  STEPPE_CO_TRY(const client::Url url, client::Url::parse(settings_.url));
  http::Target out{.host = io::Address{.ip = url.host, .port = url.port}.text()};
  STEPPE_CO_TRY(out.addresses,
                co_await resolver::resolve(loop_, url.host, url.port, std::move(deadline), {settings_.catalog}));

  const auto is_host = [](const auto& header) { return equals_ignoring_case(header.first, "Host"); };
  if (const std::string* host = http::find_header(request.headers, "Host")) out.host = *host;
  std::erase_if(request.headers, is_host);
  if (url.scheme != "https") co_return out;
  out.secure = [this, host = url.host](std::unique_ptr<io::Stream> stream, io::Deadline until) {
    return tls::start_tls(std::move(stream), host, settings_.tls, std::move(until));
  };
  co_return out;
}

io::Task<Result<http::Response>> HttpPeer::call(http::Request request, io::Deadline deadline, http::BodySink sink) {
  for (const auto& header : settings_.headers) {
    if (http::find_header(request.headers, header.first) == nullptr) request.headers.push_back(header);
  }
  const auto broken = [](const auto& header) { return breaks_a_line(header.first) || breaks_a_line(header.second); };
  const std::string line = request.method + request.path;
  if (breaks_a_line(line) || line.contains(' ') || std::ranges::any_of(request.headers, broken)) {
    co_return Error(Code::kInvalid, "the request has a line break in a header, or white space in its method or path");
  }
  STEPPE_CO_TRY(http::Target to, co_await target(request, deadline));
  http::Client client(loop_, network_, rng_, std::move(to), {.body = sink ? Bytes::mib(1) : Bytes::mib(32)});
  co_return co_await client.stream(std::move(request), std::move(sink), std::move(deadline));
}

}  // namespace steppe::providers

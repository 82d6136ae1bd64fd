#include "agent/os/power/controller_link.h"

#include <format>

#include "agent/fetch/dialler.h"
#include "agent/http/client.h"
#include "agent/lib/resolver/resolver.h"
#include "agent/tls/tls_stream.h"

namespace steppe::power {
namespace {

constexpr Duration kControllerPatience = std::chrono::seconds(20);

}  // namespace

Result<std::string> controller_url(std::string_view text) {
  const Result<Url> url = Url::parse(text.contains("://") ? std::string(text) : std::format("https://{}", text));
  if (!url.ok() || url->scheme != "https" || url->target != "/" || !url->authorization.empty()) {
    return {Code::kInvalid,
            "expected the controller's address as https://HOST or https://HOST:PORT, without a path or a password"};
  }
  return "https://" + client::host_header(*url);
}

Result<> ControllerLink::take_pin(const std::string& shown) {
  if (control_.pin().empty()) control_.set_pin(shown);
  if (shown == control_.pin()) return {};

  other_pin_ = shown;
  return {Code::kDenied, "another certificate"};
}

io::Task<Result<http::Response>> ControllerLink::exchange(http::Request request) {
  STEPPE_CO_TRY(const Url url, Url::parse(control_.url()));
  const io::Deadline deadline = io::Deadline::in(parts_.loop, kControllerPatience, parts_.stop);
  Result<std::vector<io::Address>> addresses = co_await resolver::resolve(parts_.loop, url.host, url.port, deadline);
  if (!addresses.ok()) co_return addresses.error().wrap("it cannot be reached");

  http::Target target{.addresses = *std::move(addresses), .host = client::host_header(url)};
  target.secure = [this](std::unique_ptr<io::Stream> stream, io::Deadline until) {
    return tls::start_pinned_tls(std::move(stream), std::bind_front(&ControllerLink::take_pin, this), std::move(until));
  };
  const std::string credentials = std::format("{}:{}", control_.username(), password_.reveal());
  request.headers.emplace_back("Authorization", "Basic " + base64(as_bytes(credentials)));
  request.headers.emplace_back("Accept", "application/json");
  request.headers.emplace_back("OData-Version", "4.0");

  other_pin_.clear();
  http::Client connection(parts_.loop, parts_.network, parts_.rng, std::move(target), {.body = Bytes::mib(1)});
  Result<http::Response> response = co_await connection.call(std::move(request), deadline);
  if (response.ok() || response.error().code() == Code::kCancelled) co_return response;
  if (other_pin_.empty()) co_return Error(Code::kUnavailable, "it cannot be reached: " + response.error().message());
  co_return Error(
      Code::kDenied,
      std::format("its certificate has changed or the pin is wrong, so it was not sent the password. The pin is "
                  "{}. If you expect that, set its power control again with the pin {}",
                  control_.pin(), other_pin_));
}

}  // namespace steppe::power

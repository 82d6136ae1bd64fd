#include "agent/lib/url/url.h"

#include <algorithm>
#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe {
namespace {

constexpr std::string_view kSchemeEnd = "://";
constexpr size_t kMaxUrlBytes = 8192, kMaxHostBytes = 255;

Result<> read_authority(std::string_view text, Url& out) {
  if (const size_t at = text.rfind('@'); at != std::string_view::npos) {
    out.authorization = "Basic " + base64(as_bytes(percent_decode_leniently(text.substr(0, at))));
    text.remove_prefix(at + 1);
  }
  out.authority = text;

  if (const size_t colon = text.rfind(':'); colon != std::string_view::npos && !text.ends_with(']')) {
    const uint64_t port = parse_uint(text.substr(colon + 1)).value_or(0);
    if (port == 0 || port > UINT16_MAX) return {Code::kInvalid, "the address needs a port from 1 to 65535"};
    out.port = static_cast<uint16_t>(port);
    text = text.substr(0, colon);
  }

  out.host = text.starts_with('[') && text.ends_with(']') ? text.substr(1, text.size() - 2) : text;
  if (out.host.empty() || out.host.size() > kMaxHostBytes)
    return {Code::kInvalid, "the address needs a host name or an IP address"};
  return {};
}

}  // namespace

std::string scheme_of(std::string_view text) {
  // RFC 3986, section 3.1. A path may have "://" further on, in its query.
  const size_t end = text.find(kSchemeEnd);
  const std::string scheme = end == std::string_view::npos ? "" : lower(text.substr(0, end));
  return scheme.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789+-.") == std::string::npos ? scheme : "";
}

Result<> check_url_characters(std::string_view text) {
  if (text.size() > kMaxUrlBytes) return {Code::kInvalid, "the address is longer than 8192 bytes"};
  if (std::ranges::any_of(text, [](unsigned char c) { return c <= ' ' || c == 0x7f; }))
    return {Code::kInvalid, "the address holds a space or a control character"};
  return {};
}

Result<Url> Url::parse(std::string_view text, std::span<const UrlScheme> schemes) {
  Url out{.scheme = scheme_of(text)};
  const auto scheme = std::ranges::find(schemes, out.scheme, &UrlScheme::name);
  if (out.scheme.empty()) return Error(Code::kUnsupported, "the address has no scheme, such as https://");
  if (scheme == schemes.end())
    return Error(Code::kUnsupported, std::format("the scheme \"{:.20}\" is not supported", out.scheme));
  STEPPE_TRY_VOID(check_url_characters(text));

  text = text.substr(0, text.find('#')).substr(out.scheme.size() + kSchemeEnd.size());
  const std::string_view authority = text.substr(0, text.find_first_of("/?"));
  out.port = scheme->default_port;
  STEPPE_TRY_VOID(read_authority(authority, out));

  out.target = text.substr(authority.size());
  if (!out.target.starts_with('/')) out.target.insert(0, "/");
  return out;
}

Result<Url> Url::resolve(std::string_view location) const {
  if (!scheme_of(location).empty()) return parse(location);
  if (location.starts_with("//")) return parse(scheme + ":" + std::string(location));
  if (location.empty()) return Error(Code::kInvalid, "the address is empty");
  STEPPE_TRY_VOID(check_url_characters(location));

  const size_t keep = location.starts_with('/') ? 0 : location.starts_with('?') ? path().size() : path().rfind('/') + 1;
  Url out = *this;
  out.target = std::string(path().substr(0, keep)).append(location.substr(0, location.find('#')));
  return out;
}

std::string Url::shown() const {
  const bool is_usual = port == 0 || port == (scheme == "https" ? 443 : 80);
  return std::format("{}://{}{}{}", scheme, host, is_usual ? "" : std::format(":{}", port), path());
}

}  // namespace steppe

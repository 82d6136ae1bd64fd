#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe {

struct UrlScheme {
  std::string_view name;
  uint16_t default_port;
};
inline constexpr UrlScheme kWebSchemes[] = {{"http", 80}, {"https", 443}};

// SCHEME://[USER:PASSWORD@]HOST[:PORT][/PATH][?QUERY][#FRAGMENT]. Like Go's parser, and unlike RFC 3986, it takes
// characters such as "|", "[" and "é" in a path or a query, and "@" in a password. The fragment is dropped.
struct Url {
  std::string scheme;  // in lower case
  std::string host;  // an IPv6 address has no brackets
  uint16_t port = 0;
  std::string target;  // "/path?query", still encoded
  std::string authorization;  // "Basic ..." from user:password@, never shown
  std::string authority = {};  // HOST[:PORT] as it was written

  // kUnsupported without one of the `schemes`, and otherwise kInvalid. No error quotes a password or a query.
  static Result<Url> parse(std::string_view text, std::span<const UrlScheme> schemes = kWebSchemes);

  // Of a redirect's Location against the URL that answered.
  Result<Url> resolve(std::string_view location) const;

  std::string_view path() const { return std::string_view(target).substr(0, target.find('?')); }
  bool same_origin(const Url& other) const {
    return scheme == other.scheme && host == other.host && port == other.port;
  }

  // Without the credentials and the query.
  std::string shown() const;
};

// The scheme that `text` begins with, before "://", in lower case. Empty if there is none.
std::string scheme_of(std::string_view text);

// Refuses a text that is too long for a URL, or has a space or a control character.
Result<> check_url_characters(std::string_view text);

}  // namespace steppe

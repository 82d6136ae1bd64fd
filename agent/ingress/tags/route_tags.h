#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

// Three spellings are read: `steppe.https=HOST[/PATH] [OPTION]`, Fabio's `urlprefix-` and Traefik's HTTP routers. Pure.
//
// Tags are written by any job, and their values end up in the proxy's configuration. So every text of a Route that is
// not refused consists of characters that need no quoting there.
namespace steppe::ingress {

inline constexpr std::string_view kHttpsTag = "steppe.https";
inline constexpr size_t kMaxTagBytes = 16 << 10;  // of all route tags of a service
// In a host, the variable makes a pattern for one route of each device. The pattern's host has the label in its place.
inline constexpr std::string_view kNodeNameVariable = "${node.unique.name}", kDeviceLabel = "steppe-node-name";

struct Login {
  std::string user, bcrypt_hash;
  friend auto operator<=>(const Login&, const Login&) = default;
};

// What is done to a request before it is passed on.
struct Treatment {
  std::vector<Login> logins;  // empty: none is needed
  std::vector<std::vector<std::string>> strips;  // Each step strips the first of its prefixes that the path has.
  bool compress = false;
  friend auto operator<=>(const Treatment&, const Treatment&) = default;
};

// A refused route may have been the only login in front of its requests, so no other route may serve them.
enum class Closes : uint8_t { kNothing, kPath, kHost };

struct Route {
  std::string host;  // in lower case; may be empty if it is refused
  std::string path;  // a prefix; empty for all
  Treatment treatment;
  uint16_t port = 0;  // in place of the service's own
  std::string refusal;  // why it is not served, as a clause
  Closes closes = Closes::kNothing;
  bool is_public = false;  // It answers any source address, although its name may be private.
  bool is_enabled = true;  // false: a router of a service that has neither traefik.enable=true nor steppe.https
  bool needs_login = false;  // It is closed until its device has one.
  std::string device = {}, device_id = {};  // the node whose name the pattern was given

  bool is_pattern() const { return host.contains(kDeviceLabel); }
  friend auto operator<=>(const Route&, const Route&) = default;
};

// Whether the tag is in one of the three spellings.
bool is_route_tag(std::string_view tag);
bool is_https_tag(std::string_view tag);
// Whether it has another variable than kNodeNameVariable.
bool has_other_variables(std::string_view tag);
// Returns them sorted, each once.
std::vector<Route> routes_of(const std::vector<std::string>& tags);
// Returns a refused route if the name gives no host.
Route route_of_device(Route pattern, std::string_view name);
// Reads "USER:BCRYPT-HASH", several with commas or lines between. Empty if that is not understood.
std::vector<Login> logins_in(std::string_view text);

inline constexpr std::string_view kPrivateDomains[] = {"localhost", "local", "internal",   "home.arpa", "lan",
                                                       "home",      "corp",  "intranet",   "private",   "test",
                                                       "consul",    "nomad", "localdomain"};
// Whether no public authority may certify the name.
bool is_private_name(std::string_view host);

}  // namespace steppe::ingress

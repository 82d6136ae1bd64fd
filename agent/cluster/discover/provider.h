#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/base/secret.h"

namespace steppe::discover {

inline constexpr size_t kMostServers = 64;  // taken from one provider; the rest are dropped
inline constexpr size_t kLongestProvider = 8192;

// Whom to ask for servers, in go-discover's syntax: `provider=aws tag_key=role tag_value="a server"`. The manual has
// the keys. `exec=PROGRAM ARGUMENTS` names a program that prints addresses; its value is the whole command.
struct Provider {
  enum class Kind : uint8_t { kMdns, kSrv, kAws, kGce, kAzure, kDigitalOcean, kHetzner, kConsul, kProgram };
  Kind kind = Kind::kMdns;
  std::string shown;  // the text without its credentials
  std::string type = "_steppe._tcp.local";  // kMdns, kSrv: the name to ask for
  Duration timeout = std::chrono::seconds(1);  // kMdns
  std::map<std::string, Secret, std::less<>> values;

  // May be a credential. `otherwise` when the key is absent or empty.
  std::string get(std::string_view key, std::string_view otherwise = {}) const;
};

// True for any text with '=': no host has one, and a misspelt "provider" must not be printed as an address.
bool is_provider(std::string_view text);
// kUnsupported: an unknown provider. kInvalid says which word is wrong. No error holds a credential.
Result<Provider> parse_provider(std::string_view text);
// An entry of retry_join as it may be printed.
std::string without_credentials(std::string_view text);

}  // namespace steppe::discover

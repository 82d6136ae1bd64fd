#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/base/secret.h"

namespace steppe::machine {

inline constexpr std::string_view kServerRole = "server";
inline constexpr std::string_view kClientRole = "client";

// All that a host or machine needs to join a cluster:
//
//   steppe1-ROLE-BASE64URL(pin, id, secret, addresses separated by commas, CRC-32C of the role and these)
//
// The checksum tells a damaged copy from a wrong token. The role is only a hint: the servers go by their own record.
struct JoinToken {
  static constexpr size_t kPinBytes = 32, kIdBytes = 4, kSecretBytes = 16;
  static constexpr size_t kMostAddresses = 8, kLongest = 4096;

  std::string role;
  std::string pin;  // SHA-256 of the public key of the cluster's root certificate
  std::string id;  // hexadecimal
  Secret secret;
  std::vector<std::string> addresses;  // of the servers' API; one at least

  // Quotes around the text and white space anywhere in it are dropped. kInvalid: the error never quotes the text.
  static Result<JoinToken> parse(std::string_view pasted);
  std::string text() const;
};

// By the beginning of the text alone.
bool is_join_token(std::string_view text);
bool is_server_token(std::string_view text);

}  // namespace steppe::machine

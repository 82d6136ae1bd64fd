#include "init/machine/join_token.h"

#include "init/base/bytes.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/machine/machine_config.h"

namespace steppe::machine {
namespace {

constexpr std::string_view kTokenPrefix = "steppe1-";
constexpr size_t kTokenHead = JoinToken::kPinBytes + JoinToken::kIdBytes + JoinToken::kSecretBytes;

std::string token_prefix(std::string_view role) { return std::string(kTokenPrefix).append(role).append("-"); }

std::string token_checksum(std::string_view role, std::string_view fields) {
  std::string sum(sizeof(uint32_t), '\0');
  store_le(sum.data(), crc32c(as_bytes(fields), crc32c(as_bytes(role))));
  return sum;
}

Error damaged_token() { return {Code::kInvalid, "the join token is incomplete or mistyped: copy all of it again"}; }

}  // namespace

bool is_join_token(std::string_view text) { return unwrapped_token(text).starts_with(kTokenPrefix); }

bool is_server_token(std::string_view text) { return unwrapped_token(text).starts_with(token_prefix(kServerRole)); }

Result<JoinToken> JoinToken::parse(std::string_view pasted) {
  const std::string text = unwrapped_token(pasted);
  if (!is_join_token(text))
    return {Code::kInvalid, "this is not a join token: `steppe cluster token create` prints one"};

  JoinToken token;
  token.role = is_server_token(text) ? kServerRole : kClientRole;
  const std::string prefix = token_prefix(token.role);
  if (text.size() > kLongest || !text.starts_with(prefix)) return damaged_token();

  const Result<std::string> bytes = unbase64_url(text.substr(prefix.size()));
  if (!bytes.ok() || bytes->size() <= kTokenHead + sizeof(uint32_t)) return damaged_token();

  const std::string_view fields = std::string_view(*bytes).substr(0, bytes->size() - sizeof(uint32_t));
  token.pin = fields.substr(0, kPinBytes);
  token.id = hex(as_bytes(fields.substr(kPinBytes, kIdBytes)));
  token.secret = Secret(std::string(fields.substr(kPinBytes + kIdBytes, kSecretBytes)));
  for (const std::string_view address : split(fields.substr(kTokenHead), ',')) {
    if (!check_server(address).ok() || token.addresses.size() == kMostAddresses) return damaged_token();
    token.addresses.emplace_back(address);
  }

  if (token.text() != text) return damaged_token();  // which compares the checksum
  return token;
}

std::string JoinToken::text() const {
  const std::string fields = pin + unhex(id).value_or("") + secret.reveal() + join(addresses, ",");
  return token_prefix(role) + url_base64(as_bytes(fields + token_checksum(role, fields)));
}

}  // namespace steppe::machine

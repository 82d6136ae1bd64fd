#include "agent/cluster/gossip/keyring.h"

#include <algorithm>
#include <format>

#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::gossip {
namespace {

auto same_as(const Secret& key) {
  return [&key](const Secret& other) { return equal_in_constant_time(key.reveal(), other.reveal()); };
}

}  // namespace

Keyring::Keyring(Secret first) {
  if (!first.empty()) keys_.push_back(std::move(first));
}

bool Keyring::has(const Secret& key) const { return std::ranges::any_of(keys_, same_as(key)); }

Result<> Keyring::install(Secret key) {
  if (has(key)) return {};
  if (keys_.size() >= kMostKeys)
    return Error(Code::kExhausted, std::format("the keyring has {} keys: remove one first", kMostKeys));
  keys_.push_back(std::move(key));
  return {};
}

Result<> Keyring::use(const Secret& key) {
  const auto found = std::ranges::find_if(keys_, same_as(key));
  if (found == keys_.end()) return Error(Code::kNotFound, "that key is not in the keyring: install it first");
  std::rotate(keys_.begin(), found, found + 1);
  return {};
}

Result<> Keyring::remove(const Secret& key) {
  if (!keys_.empty() && same_as(key)(keys_.front()))
    return Error(Code::kInvalid, "that key is the one in use: use another one first");
  std::erase_if(keys_, same_as(key));
  return {};
}

Result<Secret> parse_key(std::string_view text) {
  Result<std::string> bytes = unbase64(trim(text));
  const size_t size = bytes.ok() ? bytes->size() : 0;
  if (size == 16 || size == 24 || size == 32) return Secret(*std::move(bytes));
  return Error(Code::kInvalid, "expected 32 random bytes in base64, as `openssl rand -base64 32` prints them");
}

}  // namespace steppe::gossip

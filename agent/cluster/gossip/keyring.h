#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/base/secret.h"

namespace steppe::gossip {

// The keys that servers share. One is used, each is understood: so a key is replaced without a pause, by install() on all
// servers, then use(), then remove() of the old one. Each step may be repeated.
class Keyring {
 public:
  static constexpr size_t kMostKeys = 16;

  Keyring() = default;  // of servers that share none
  explicit Keyring(Secret first);

  const std::vector<Secret>& keys() const { return keys_; }  // the one in use first
  bool has(const Secret& key) const;

  Result<> install(Secret key);
  Result<> use(const Secret& key);
  Result<> remove(const Secret& key);

 private:
  std::vector<Secret> keys_;
};

// As Nomad takes it: 16, 24 or 32 bytes in base64.
Result<Secret> parse_key(std::string_view text);

}  // namespace steppe::gossip

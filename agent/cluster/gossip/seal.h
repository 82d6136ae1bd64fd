#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "agent/cluster/gossip/keyring.h"
#include "init/base/rng.h"

// A datagram is sealed for one receiver, by a secret which that one drew at its start and by the keyring's key in use.
// The secret travels only over connections between servers and in sealed datagrams. So gossip is as closed as those
// connections are, also without a keyring, and nothing that was recorded opens after the receiver's next start.
//
//   version (1)   which secret (4)   AES-256-GCM of: sender (8)  number (8)  packet
namespace steppe::gossip {

inline constexpr size_t kSecretBytes = 20;  // the first four say which it is
inline constexpr size_t kSealBytes = 49;  // that a packet grows by

class Seal {
 public:
  // Both outlive it; the keyring may change.
  Seal(Rng& rng, const Keyring& keyring);

  const Secret& secret() const { return secret_; }
  Result<std::string> close(const Secret& receiver, std::string_view packet);
  // kNotHere: meant for an earlier run of this program. kExists: it came before. kDenied: cut, changed, or of another key.
  Result<std::string> open(std::string_view datagram);

 private:
  bool first_time(uint64_t sender, uint64_t number);

  Rng& rng_;
  const Keyring& keyring_;
  const Secret secret_;
  const uint64_t sender_;
  uint64_t sent_ = 0;
  struct Seen {
    std::set<uint64_t> numbers;  // the highest
    uint64_t at = 0;  // opened_, when the last came
  };
  std::map<uint64_t, Seen> seen_;  // by sender
  uint64_t opened_ = 0;
};

}  // namespace steppe::gossip

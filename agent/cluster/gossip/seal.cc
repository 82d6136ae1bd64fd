#include "agent/cluster/gossip/seal.h"

#include <algorithm>

#include "agent/cluster/gossip/engine.h"
#include "agent/lib/cipher/cipher.h"
#include "init/base/bytes.h"

namespace steppe::gossip {
namespace {

constexpr char kVersion = 1;
constexpr size_t kHeadBytes = 5;
constexpr size_t kCountBytes = 16;
constexpr size_t kOvertaken = 32;  // by so many of its sender, a datagram is too old
constexpr size_t kMostSenders = 4 * kMostMembers;

std::string head_for(const Secret& receiver) { return kVersion + receiver.reveal().substr(0, kHeadBytes - 1); }

Result<Secret> key_for(const Secret& receiver, const Keyring& keyring, size_t which) {
  return cipher::derive(receiver, keyring.keys().empty() ? Secret() : keyring.keys()[which]);
}

}  // namespace

Seal::Seal(Rng& rng, const Keyring& keyring)
    : rng_(rng), keyring_(keyring), secret_(cipher::random_key(rng, kSecretBytes)), sender_(rng.next()) {}

Result<std::string> Seal::close(const Secret& receiver, std::string_view packet) {
  std::string text(kCountBytes, '\0');
  store_le(text.data(), sender_);
  store_le(text.data() + sizeof sender_, ++sent_);
  text += packet;
  const std::string head = head_for(receiver);
  STEPPE_TRY(const Secret key, key_for(receiver, keyring_, 0));
  STEPPE_TRY(const std::string sealed, cipher::encrypt(key, rng_, text, head));
  return head + sealed;
}

Result<std::string> Seal::open(std::string_view datagram) {
  if (datagram.size() < kSealBytes || datagram.front() != kVersion)
    return Error(Code::kDenied, "it is no gossip of ours");
  const std::string head = head_for(secret_);
  if (!datagram.starts_with(head)) return Error(Code::kNotHere, "it is meant for an earlier run of this server");
  for (size_t which = 0; which < std::max<size_t>(1, keyring_.keys().size()); ++which) {
    STEPPE_TRY(const Secret key, key_for(secret_, keyring_, which));
    const Result<Secret> opened = cipher::decrypt(key, datagram.substr(kHeadBytes), head);
    if (!opened.ok()) continue;
    const std::string& text = opened->reveal();
    if (!first_time(load_le<uint64_t>(text.data()), load_le<uint64_t>(text.data() + sizeof sender_)))
      return Error(Code::kExists, "it came before");
    return text.substr(kCountBytes);
  }
  return Error(Code::kDenied, "no key of the keyring opens it: see `steppe operator gossip keyring list`");
}

bool Seal::first_time(uint64_t sender, uint64_t number) {
  Seen& seen = seen_[sender];
  if (seen.numbers.size() == kOvertaken && number < *seen.numbers.begin()) return false;
  if (!seen.numbers.insert(number).second) return false;
  if (seen.numbers.size() > kOvertaken) seen.numbers.erase(seen.numbers.begin());
  seen.at = ++opened_;
  if (seen_.size() > kMostSenders)
    seen_.erase(std::ranges::min_element(seen_, {}, [](const auto& entry) { return entry.second.at; }));
  return true;
}

}  // namespace steppe::gossip

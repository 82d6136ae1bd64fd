#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "init/base/result.h"
#include "init/base/rng.h"
#include "init/base/secret.h"

// AES-256 in Galois/counter mode (NIST SP 800-38D) for what the cluster keeps of secrets.
namespace steppe::cipher {

inline constexpr size_t kKeyBytes = 32;

// A nonce of its own, the text, and the tag. It opens only by the same key, and only where `bound_to` is the same: a row
// that was copied under another name does not. A key is good for 2^32 texts.
Result<std::string> encrypt(const Secret& key, Rng& rng, std::string_view text, std::string_view bound_to);
// kDenied when it was not encrypted so, or was changed since.
Result<Secret> decrypt(const Secret& key, std::string_view encrypted, std::string_view bound_to);

// One key of two secrets, by HMAC-SHA-256: whoever lacks either cannot make it.
Result<Secret> derive(const Secret& first, const Secret& second);
// The id by which a key is known that nobody may see: 32 hexadecimal digits.
Result<std::string> fingerprint(const Secret& key);
Secret random_key(Rng& rng, size_t bytes = kKeyBytes);

}  // namespace steppe::cipher

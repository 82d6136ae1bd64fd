#pragma once

#include <string>
#include <string_view>

#include "init/base/rng.h"
#include "init/machine/encryption/tpm.h"

// A machine has one key, the passphrase of all its volumes. Its owner knows it as the recovery key, and the machine
// keeps it on the ESP, sealed by the TPM.
namespace steppe::encryption {

// 48 random digits (159 bits) in eight groups, "123456-…". Digits are the same keys on nearly every keyboard.
Secret new_key(Rng& rng);
// The key that somebody typed, with or without dashes and spaces. The error does not quote the text. Pure.
Result<Secret> parse_key(std::string_view typed);

// The lines "steppe-sealed-key 1", "public BASE64" and "private BASE64". Pure.
std::string encode_sealed(const Sealed& sealed);
Result<Sealed> decode_sealed(std::string_view text);

// The text of the key's file. A second connection has unsealed it again, so the next start can.
Result<std::string> seal_key(const OpenTpm& open_tpm, const Secret& key);
Result<Secret> unseal_key(const OpenTpm& open_tpm, std::string_view text);

}  // namespace steppe::encryption

#include <cstdint>
#include <cstdlib>
#include <string>

#include "init/machine/encryption/disk_key.h"

namespace {

using namespace steppe;

// Answers every command with the same bytes.
class FixedTpm final : public encryption::Tpm {
 public:
  explicit FixedTpm(std::string_view response) : response_(std::string(response)) {}
  Result<Secret> transact(std::string_view) override { return response_; }

 private:
  Secret response_;
};

}  // namespace

// The input as a sealed key's file, as a typed recovery key, and as a TPM's response.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const Result<encryption::Sealed> sealed = encryption::decode_sealed(input); sealed.ok()) {
    const Result<encryption::Sealed> again = encryption::decode_sealed(encryption::encode_sealed(*sealed));
    if (!again.ok() || *again != *sealed) std::abort();
  }
  if (const Result<Secret> key = encryption::parse_key(input); key.ok() && !encryption::parse_key(key->reveal()).ok())
    std::abort();
  FixedTpm tpm(input);
  (void)encryption::seal(tpm, Secret("key"));
  (void)encryption::unseal(tpm, {"public", "private"});
  return 0;
}

#pragma once

#include <string>
#include <vector>

#include "init/base/secret.h"
#include "init/machine/storage/encrypted_volumes.h"
#include "init/machine/storage/hardware.h"

namespace steppe::encryption {

inline constexpr const char* kCryptsetup = "/usr/sbin/cryptsetup";

// LUKS2 volumes with one passphrase, made and opened by cryptsetup. kUnsupported: the image has no cryptsetup.
class Luks final : public storage::EncryptedVolumes {
 public:
  Luks(storage::Hardware& hardware, Secret key) : hardware_(hardware), key_(std::move(key)) {}

  Result<> format(const std::string& partition) override;
  Result<> open(const std::string& partition) override;
  Result<> close(const std::string& partition) override;
  // Whether open() would take the key; kDenied if not. Writes nothing.
  Result<> test_key(const std::string& partition);

 private:
  Result<> run_with_key(std::vector<std::string> arguments);
  Result<> run(std::vector<std::string> arguments);

  storage::Hardware& hardware_;
  Secret key_;
};

}  // namespace steppe::encryption

#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "init/base/result.h"
#include "init/base/secret.h"

namespace steppe::encryption {

// A connection to a TPM 2.0 through a resource manager, which frees the loaded objects when it ends. Blocking.
class Tpm {
 public:
  virtual ~Tpm() = default;
  // Sends one command and returns the response.
  virtual Result<Secret> transact(std::string_view command) = 0;
};
using OpenTpm = std::function<Result<std::unique_ptr<Tpm>>()>;

// The kernel's /dev/tpmrm0. kUnsupported: the machine has no TPM 2.0.
Result<std::unique_ptr<Tpm>> open_machine_tpm();

// A secret that only the TPM that sealed it can read: the contents of its TPM2B_PUBLIC and TPM2B_PRIVATE.
struct Sealed {
  std::string public_area, private_area;
  bool operator==(const Sealed&) const = default;
};

// Seals at most 128 bytes under a primary key of the owner hierarchy. Nothing is stored in the TPM, and no PCR is
// involved (decision 0092).
Result<Sealed> seal(Tpm& tpm, const Secret& secret);
// kDenied: another TPM sealed it, or this one was cleared since.
Result<Secret> unseal(Tpm& tpm, const Sealed& sealed);

}  // namespace steppe::encryption

#pragma once

#include <functional>
#include <optional>
#include <string>

#include "init/machine/encryption/tpm.h"
#include "init/machine/storage/storage.h"

namespace steppe::encryption {

// Where the key of an encrypted machine can come from.
struct KeySources {
  std::string esp;  // where the ESP is mounted
  OpenTpm open_tpm;
  // Waits for a line from the console. Nothing: nobody typed one in time.
  std::function<std::optional<Secret>()> read_line;
};

bool has_sealed_key(const std::string& esp);

// Returns the recovery key in a typed line, if it opens the volume `state`. It changes nothing.
Result<Secret> typed_key(storage::Hardware& hardware, const Secret& line, const std::string& state);

// Gets the key at a start: from the TPM, or else as the recovery key from the console, after saying why. A recovery
// key must fit the volume `state`. It is then sealed by the present TPM, so that the next start needs nobody. Only
// that changes the ESP, and nothing changes a volume. The error is why the TPM's key could not be used.
Result<Secret> unlock(storage::Hardware& hardware, const KeySources& sources, const std::string& state,
                      const storage::Speech& speech);

}  // namespace steppe::encryption

#include "init/machine/encryption/unlock.h"

#include <unistd.h>

#include <format>

#include "init/machine/encryption/disk_key.h"
#include "init/machine/encryption/luks.h"
#include "init/machine/layout.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::encryption {
namespace {

constexpr Bytes kMaxSealedKey = Bytes::kib(4);

std::string sealed_key_path(const std::string& esp) { return std::format("{}/{}", esp, machine::kSealedKeyFile); }

Result<Secret> key_from_tpm(storage::Hardware& hardware, const KeySources& sources, const std::string& state) {
  STEPPE_TRY(const std::string text, kernel::read_host_file(sealed_key_path(sources.esp), kMaxSealedKey));
  STEPPE_TRY(Secret key, unseal_key(sources.open_tpm, text));
  if (state.empty()) return key;
  // A header that cannot be read is not the key's fault: a wipe may have been cut off while it wrote one.
  const Result<> fits = Luks(hardware, key).test_key(state);
  if (!fits.ok() && fits.error().code() != Code::kIo) return fits.error().wrap(state);
  return key;
}

Result<> seal_again(const KeySources& sources, const Secret& key) {
  STEPPE_TRY(const std::string text, seal_key(sources.open_tpm, key));
  STEPPE_TRY(const kernel::Beneath esp, kernel::Beneath::at(sources.esp));
  return esp.write(machine::kSealedKeyFile, as_bytes(text), 0600, kernel::Beneath::Sync::kYes);
}

}  // namespace

Result<Secret> typed_key(storage::Hardware& hardware, const Secret& line, const std::string& state) {
  STEPPE_TRY(Secret key, parse_key(line.reveal()));
  const Result<> fits = Luks(hardware, key).test_key(state);
  if (fits.ok()) return key;
  if (fits.error().code() != Code::kDenied) return fits.error();
  return Error(Code::kDenied, "that is not the recovery key of " + state);
}

bool has_sealed_key(const std::string& esp) { return ::access(sealed_key_path(esp).c_str(), F_OK) == 0; }

Result<Secret> unlock(storage::Hardware& hardware, const KeySources& sources, const std::string& state,
                      const storage::Speech& speech) {
  Result<Secret> unsealed = key_from_tpm(hardware, sources, state);
  if (unsealed.ok()) return unsealed;
  speech.wrong("the disk is locked: " + unsealed.error().message());
  while (true) {
    speech.say(state.empty() ? "nothing was changed; there is no encrypted state that a recovery key could open"
                             : "nothing was changed; type the recovery key and press Enter (it is not shown)");
    const std::optional<Secret> line = sources.read_line();
    if (!line) return unsealed;
    if (state.empty()) continue;
    Result<Secret> key = typed_key(hardware, *line, state);
    if (!key.ok()) {
      speech.wrong(key.error().message());
      continue;
    }
    const Result<> sealed = seal_again(sources, *key);
    if (sealed.ok()) speech.say("the recovery key fits and is now sealed in this machine's TPM");
    else speech.wrong("the recovery key fits, but the next start asks for it again: " + sealed.error().message());
    return key;
  }
}

}  // namespace steppe::encryption

#pragma once

#include <string>

#include "init/machine/machine_config.h"

// Changes to the text of a machine's configuration that leave the rest of it as it was written. Pure.
namespace steppe::machine {

// Stands for the content of a secret file wherever a document is shown.
inline constexpr std::string_view kHiddenContent = "(hidden)";

std::string hide_secrets(const std::string& document);

// Puts the contents of `known` in the place of kHiddenContent. kInvalid for a file that is not among them.
Result<std::string> restore_secrets(const std::string& document, const Files& known);

// What returns when the document `failed` does not pass its trial: `previous`, with the `keys` and `security` of
// `failed`, and with every `wipe` and `discard` turned off. Empty stands for no document, in `previous` and in the result.
std::string reverted_document(const std::string& previous, const std::string& failed);

}  // namespace steppe::machine

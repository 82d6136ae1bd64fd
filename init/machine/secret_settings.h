#pragma once

#include <string>

#include "init/base/result.h"

// Edits the secrets among the settings of a machine's configuration, and leaves the rest as it was written. Pure.
namespace steppe::machine {

// Replaces tokens, keys, passphrases, and addresses that hold a password, by kHiddenContent.
std::string hide_secret_settings(const std::string& document);

// Gives each hidden setting the value that it has in `known`. kInvalid for one that is not there.
Result<std::string> restore_secret_settings(const std::string& document, const std::string& known);

// Removes `bootstrap_token`, and `create`, which no release accepts without it.
std::string without_first_token(const std::string& document);

}  // namespace steppe::machine

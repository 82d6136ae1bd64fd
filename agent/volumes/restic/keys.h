#pragma once

#include "agent/volumes/restic/program.h"

// A repository's key files, each of which opens it with one password.
namespace steppe::restic {

// Tells whether restic has failed because no key file has its password.
bool is_wrong_password(const Error& error);

// Returns the run that adds a key file for this password.
Result<Run> run_to_add_key(const Secret& password);

// Reads the output of `key list --json`, and returns the first digits of the key file that restic has opened.
Result<std::string> parse_current_key(std::string_view json);

}  // namespace steppe::restic

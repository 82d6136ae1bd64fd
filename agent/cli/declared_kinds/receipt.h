#pragma once

#include <string>
#include <vector>

#include "agent/cli/declared_blocks/block_type.h"
#include "agent/cli/declared_kinds/json_calls.h"

namespace steppe::cli::declared::kinds {

// The API does not show secrets and write-only keys, so they cannot be compared. `apply` notes in the variable
// steppe/sent/KIND/NAME what it has sent, and a plan compares with that. Nothing in it is derived from a variable's value.
struct Receipt {
  std::string route;  // of that variable
  std::string keys;  // a digest of the write-only values that are in the file; "" without any
  std::string variables;  // a digest of the variables' names and times of change
  bool lacks_variable = false;
  Json resolved;  // the declaration, with the values of those variables that exist
};

std::vector<SecretRef> secrets_in(Json declaration);
bool needs_receipt(const BlockKeys& keys, const Json& declaration);

// kDenied: the token cannot read a variable.
io::Task<Result<Receipt>> make_receipt(Session& session, Key of, const BlockKeys& keys, Json declaration);
// Says why the declaration must be sent again, or returns "".
io::Task<Result<std::string>> compare_receipt(Session& session, const Receipt& receipt);
Step store_receipt(Session& session, const Receipt& receipt);

}  // namespace steppe::cli::declared::kinds

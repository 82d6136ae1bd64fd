#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

namespace steppe::schema {
class Task;
}

// Finds the uses of ${secret.BLOCK.ITEM}. A node leaves any ${...} that it cannot resolve as text, which must not happen
// to a secret: a database would take that text for its password. Pure.
namespace steppe::model {

struct SecretReference {
  std::string name;  // "secret.db.password"
  std::string expression;  // "${upper(secret.db.password)}"
  bool in_config = false;

  bool is_plain() const { return expression == "${" + name + "}"; }
  // Returns "password" for the block "db", and "" for any other.
  std::string_view item_of(std::string_view block) const;
};

// The references in a text outside a driver's `config`.
std::vector<SecretReference> secret_references(std::string_view text);
// The references in all fields of the task that a node interpolates.
std::vector<SecretReference> secret_references(const schema::Task& task);

// kInvalid names the first reference that cannot be resolved, whichever items the task's secrets have.
Result<> check_secret_references(const schema::Task& task);

}  // namespace steppe::model

#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "agent/cli/declared_blocks/json_tree.h"
#include "init/hcl/parser.h"

// variable("PATH", "ITEM") or variable("PATH", "ITEM", "NAMESPACE"), which stands for a secret. Pure.
namespace steppe::cli::declared {

// Whoever deploys to "default" must neither read the backups' credentials nor write the files of machines.
inline constexpr std::string_view kSecretsNamespace = "steppe";

struct VariableCall {
  std::string path;
  std::string item;
  std::string space = std::string(kSecretsNamespace);

  // Names the variable for an export. Characters that no path may have become ~XX.
  static VariableCall for_export(const std::vector<std::string>& path, std::string item);
  // kInvalid for any other expression.
  static Result<VariableCall> parse(const hcl::Expr& expr);
  static std::optional<VariableCall> from_json(const Json& value);

  std::string text() const;
  Json json() const;
};

bool is_variable_call(const hcl::Expr& expr);

// Where the tree has calls, in the order of their keys.
std::vector<Json*> variable_slots(Json& tree);

// Gets the names and labels that lead to a value, and returns the text for its place, or nothing to keep it.
using ValueEdit = std::function<Result<std::optional<std::string>>(const std::string& key, const hcl::Expr& value)>;
// Edits the values of a file whose own parser knows no variables. The rest of the text stays as it is.
Result<std::string> edit_values(const hcl::Source& source, hcl::Dialect dialect, const ValueEdit& edit);

// Has the place and the cause of each error, but not its line's text.
Error error_without_excerpts(const hcl::Diagnostics& diagnostics);

}  // namespace steppe::cli::declared

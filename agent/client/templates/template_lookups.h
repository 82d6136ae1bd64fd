#pragma once

#include <string_view>

#include "agent/client/templates/template_variables.h"

// The functions that read the catalogue, its keys, and Vault. As with variables, rendering asks nobody: it notes
// each Dependency, whose known value is the JSON of the source's answer (nil where there is no such thing). Pure.
namespace steppe::client {

// `scope` outlives the functions.
void add_lookup_functions(gotemplate::Functions& out, const VariableScope& scope);

// Whole numbers stay integers. The maps are shared. kInvalid for what is no JSON.
Result<gotemplate::Value> value_of_answer(std::string_view json);

// The items of a variable, or of a secret of KV version 1 or 2. Nil for the catalogue's answers.
gotemplate::Value secret_items_of(const Dependency& source, const KnownVariable& known);

// Returns the values of a variable, a key or a Vault secret. The catalogue has none.
std::vector<std::string> secret_texts_of(const Dependency& source, const KnownVariable& known);

}  // namespace steppe::client

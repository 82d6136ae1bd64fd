#pragma once

#include <string_view>

namespace steppe::gotemplate {

// Whom a function of consul-template's asks, where no client can ask that one. "" for all others.
std::string_view provider_of(std::string_view function);

// Whether it reads the service catalogue, its keys or Vault.
bool is_lookup_function(std::string_view function);

// Whether a task's template can call this function without a provider. Servers have no need of the functions themselves, so
// this is a list of names, which a test compares with them.
bool is_task_function(std::string_view function);

}  // namespace steppe::gotemplate

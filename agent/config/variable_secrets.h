#pragma once

#include <string>
#include <string_view>

// Recognises credentials in the variables of the agent's environment. Pure.
namespace steppe::config {

// Whether a variable of this name usually holds a credential.
bool names_credential(std::string_view name);

// Returns the value without the user and password of any URL in it. A proxy's address may lack its scheme.
std::string without_url_credentials(std::string_view name, std::string_view value);

}  // namespace steppe::config

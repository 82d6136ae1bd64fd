#pragma once

#include <cstddef>
#include <string>
#include <string_view>

// Keeps secrets out of diagnostics. A text with an error cannot be parsed, so this goes by the look of one line. Pure.
namespace steppe::hcl {

// Whether a key or variable of this name usually holds a secret.
bool names_secret(std::string_view name);

// Returns where the first secret in the line begins, or the line's size. A secret is what follows a key such as
// `password` or `api_token`, unless that is a reference to a variable, or the user and password of a URL.
size_t secret_start(std::string_view line);

// Returns a diagnostic's detail without the parts of `secret` that it quotes.
std::string without_secret(std::string_view detail, std::string_view secret);

}  // namespace steppe::hcl

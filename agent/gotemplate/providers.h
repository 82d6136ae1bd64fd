#pragma once

#include <string_view>

namespace steppe::gotemplate {

// Whom a function of consul-template's asks, where no client can ask that one yet: "Consul", "Vault", "service
// discovery". "" for all others.
std::string_view provider_of(std::string_view function);

}  // namespace steppe::gotemplate

#pragma once

#include <string_view>

namespace steppe::cli {

// The shapes of the API's objects as Nomad's Go client has them (its package `api`), which `nomad … -json` prints.
extern const std::string_view kApiTypes;

}  // namespace steppe::cli

#pragma once

#include <string>
#include <string_view>

namespace steppe::openapi {

inline constexpr std::string_view kPath = "/v1/openapi.json";

// Describes endpoint::http_routes() in OpenAPI 3.1, as JSON. It depends on the program alone. Thread-safe.
std::string describe_api();

}  // namespace steppe::openapi

#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe::proxy {

inline constexpr size_t kLargestExposedRequest = 16 << 10;  // with its body

// One HTTP/1 request that came to a port without TLS, where only some paths of the service may be reached.
struct ExposedRequest {
  std::string path;  // without the query, and as it was sent: it is compared byte by byte
  // What is sent to the service: this request alone, with "Connection: close". Nothing in it can be read as a second one.
  std::string text;
};
// Absent while more is needed. kInvalid for what is no such request, is chunked, or is too large.
Result<std::optional<ExposedRequest>> read_exposed_request(std::string_view received);

}  // namespace steppe::proxy

#pragma once

namespace steppe::model {

// A node has this attribute while its DNS process cannot start or keeps exiting. The value is the reason.
inline constexpr const char* kDnsFaultAttribute = "unique.dns.fault";

}  // namespace steppe::model

#pragma once

namespace steppe::model {

// Says why a log receiver keeps failing on the node. It is absent while none does.
inline constexpr const char* kLogTroubleAttribute = "unique.logs.failing";

}  // namespace steppe::model

#pragma once

namespace steppe::model {

// A node has this attribute from well before its data disk is full. It names what takes the space, and what grows.
inline constexpr const char* kDiskFillingAttribute = "unique.storage.filling";

}  // namespace steppe::model

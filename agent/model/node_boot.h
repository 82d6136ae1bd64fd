#pragma once

namespace steppe::model {

// Holds the kernel's boot id. A node that has it also asks the servers to keep its lost allocations.
inline constexpr const char* kBootIdAttribute = "unique.kernel.boot_id";

}  // namespace steppe::model

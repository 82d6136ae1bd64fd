#pragma once

#include <cstdint>

namespace steppe::schema {

// How many rows of the state and instances of the catalogue this thread has looked up or visited. Tests measure a cost
// with it where time would be unreliable. Nothing may decide by it.
inline constinit thread_local uint64_t rows_read = 0;

}  // namespace steppe::schema

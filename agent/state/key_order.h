#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>

#include "init/base/bytes.h"
#include "init/base/ids.h"

// What makes a search in a Tree quick.
namespace steppe::state {

// The order of operator<. Ids are compared as two words, where that operator calls memcmp.
struct KeyOrder {
  template <class K>
  bool operator()(const K& a, const K& b) const {
    return a < b;
  }
  bool operator()(const Uuid& a, const Uuid& b) const {
    const auto word = [](const Uuid& id, size_t at) { return std::byteswap(load_le<uint64_t>(id.bytes.data() + at)); };
    return word(a, 0) != word(b, 0) ? word(a, 0) < word(b, 0) : word(a, 8) < word(b, 8);
  }
};

// Asks for all cache lines at once. A binary search would wait for one after the other.
inline void prefetch(const void* start, size_t size) {
  constexpr size_t kLine = 64;
  for (size_t at = 0; at < size; at += kLine) __builtin_prefetch(static_cast<const char*>(start) + at);
}

}  // namespace steppe::state

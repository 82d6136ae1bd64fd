#pragma once

#include <cstdint>

// A mark is an x86 instruction that does nothing, `nopl NUMBER(%rax)`, by which a program in a guest tells the
// emulator's plugin where it is. NUMBER is kMarkBase plus 0 for the start of a round, or a workload's number for its end.
namespace steppe::bench {

inline constexpr uint32_t kMarkBase = 0x53545000;
inline constexpr uint32_t kMaxMark = 0xff;

template <uint32_t kNumber>
void mark() {
#if defined(__x86_64__)
  asm volatile(".byte 0x0f, 0x1f, 0x80; .long %c0" : : "i"(kMarkBase + kNumber) : "memory");
#endif
}

}  // namespace steppe::bench

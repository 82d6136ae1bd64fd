#pragma once

#include "agent/state/encoding/wire_out.h"
#include "agent/state/rows.h"

namespace steppe::state {

enum class WithMetrics : uint8_t { kNo, kYes };

// Appends the bytes of encode(decode_alloc(row)) without building the message. Any thread that holds the row's snapshot.
void encode_alloc(const AllocRow& row, WireOut& out, WithMetrics metrics = WithMetrics::kYes);

}  // namespace steppe::state

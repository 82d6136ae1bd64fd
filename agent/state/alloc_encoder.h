#pragma once

#include "agent/state/rows.h"
#include "agent/state/wire_out.h"

namespace steppe::state {

// Appends the bytes of encode(decode_alloc(row)) without building the message. Any thread that holds the row's snapshot.
void encode_alloc(const AllocRow& row, WireOut& out);

}  // namespace steppe::state

#pragma once

#include "agent/fetch/copy/place.h"

namespace steppe::copy {

// Reads a Packer's stream from the blocking descriptor `input`, and makes its top entry at `destination`. The stream is
// not trusted: nothing is written beside the destination or through a link, and set-id bits are dropped. Files are
// overwritten and directories merged; neither replaces the other. What was written before an error stays. Blocks.
Result<> unpack(int input, const Place& destination);

}  // namespace steppe::copy

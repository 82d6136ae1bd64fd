#include <cstddef>
#include <cstdint>

#include "agent/client/floating/protocol/frames.h"
#include "init/base/assert.h"

// Any frame is read within its bounds, and a claim reads back as it is written.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe::floating;
  const std::string_view frame(reinterpret_cast<const char*>(data), size);

  for (const char* text : {"10.0.0.9", "fd00::9"}) {
    const auto address = *steppe::kernel::IpAddress::parse(text);
    if (const auto heard = read_frame(frame, address); heard && heard->kind == Heard::Kind::kClaim)
      STEPPE_ASSERT(read_frame(claim_frame(heard->sender, address, heard->claim), address) == heard);
    if (const auto segment = read_segment(frame, address))
      STEPPE_ASSERT(segment->connection.size() == address.size + 4U);
  }
  return 0;
}

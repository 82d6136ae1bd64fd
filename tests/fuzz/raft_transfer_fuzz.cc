#include <cstdint>
#include <cstdlib>

#include "agent/raft/node_transfer.h"
#include "tests/sim/raft_pair.h"

// The pieces of a snapshot and their answers, damaged on the way. Three bytes say what befalls each frame. Once the
// input is used up, the snapshot must arrive.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  (void)raft::decode_chunk(input);
  (void)raft::decode_chunk_ack(input);
  std::span<const uint8_t> rest(data, std::min<size_t>(size, 48));
  sim::RaftPair pair(2, size % 2 == 0 ? 40 : raft::kChunkBytes);
  pair.carry = [&rest](std::string& frame) -> std::optional<Duration> {
    if (rest.size() < 3 || frame[0] == static_cast<char>(raft::FrameKind::kMessage))
      return std::chrono::milliseconds(1);
    const uint8_t how = rest[0], value = rest[2];
    const size_t at = 1 + rest[1] % (frame.size() - 1);
    rest = rest.subspan(3);
    if (how % 4 == 0) return std::nullopt;
    if (how % 4 == 1) frame[at] = static_cast<char>(value);
    if (how % 4 == 2) frame.resize(at);
    return std::chrono::milliseconds(how * 16);
  };
  if (!pair.catches_up()) std::abort();
  return 0;
}

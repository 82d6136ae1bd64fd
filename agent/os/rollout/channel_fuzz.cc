#include <cstdint>
#include <cstdlib>

#include "agent/os/rollout/channel_index.h"

// What a mirror may serve as a channel's index, and what its publisher may sign.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe::rollout;
  const std::string_view input(reinterpret_cast<const char*>(data), size);

  if (read_index(input, "").ok()) std::abort();
  steppe::schema::ChannelRecord record;
  if (accept_index(record, input, {}).ok()) std::abort();
  if (const auto index = parse_index(input); index.ok()) {
    if (check_succession(*index, *index, {index->expires()}).ok()) std::abort();
    static_cast<void>(check_succession(*index, *index, {1'800'000'000'000'000'000}));
  }
  return 0;
}

#include "agent/server/core/compressed_entry.h"

#include "agent/server/core/commands.h"
#include "agent/state/encoding/compression.h"

namespace steppe::server {

std::string compress_entry(std::string entry) {
  const std::optional<std::string> frame = state::compress(std::string_view(entry).substr(kEntryHeader));
  if (!frame) return entry;

  store_le<uint32_t>(entry.data(), kCompressedEntryFormat);
  return entry.substr(0, kEntryHeader) + *frame;
}

Result<std::string> command_of_compressed(ByteView entry) {
  return state::expand(as_text(entry.subspan(kEntryHeader)), kMaxCommand.count);
}

}  // namespace steppe::server

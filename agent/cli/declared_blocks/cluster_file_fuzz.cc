// Any text is read as cluster.hcl or refused. What is read can be written, and means the same then.
#include <cstddef>
#include <cstdint>

#include "agent/cli/declared_blocks/block_reader.h"
#include "agent/cli/declared_blocks/block_writer.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace declared = steppe::cli::declared;
  const auto blocks = declared::read_blocks({"cluster.hcl", std::string(data, data + size)});
  if (!blocks.ok()) return 0;

  for (const declared::Block& block : *blocks) {
    const auto again = declared::read_blocks({"cluster.hcl", block_text(*block.type, block.value)});
    STEPPE_ASSERT(again.ok() && again->size() == 1);
    STEPPE_ASSERT(shown_fields(block.type->keys, again->front().value) == shown_fields(block.type->keys, block.value));
  }
  return 0;
}

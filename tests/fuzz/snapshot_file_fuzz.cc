#include <cstdint>
#include <string>

#include "agent/server/membership/snapshot_file.h"
#include "agent/state/packed.h"
#include "init/frame/frame.h"

// A snapshot file that somebody brings. The first byte chooses: the bytes as a file; or as what stands in frames whose
// checksums are right, so that the fuzzer gets past them. What is read is unpacked and read as a state.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  if (size < 2) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data + 1), size - 1);
  std::string file;
  if (data[0] % 2 == 0) {
    file = input;
  } else {
    file = frame::Builder(frame::kSnapshotHead, 1).text(1, input.substr(0, input.size() / 2)).finish();
    file += frame::Builder(frame::kSnapshotSlice, 1).integer(1, 0).text(2, state::pack_slice(input)).finish();
    file += frame::Builder(frame::kSnapshotSlice, 1).integer(1, 1).text(2, input).finish();
  }
  server::SnapshotFileReader reader;
  const auto slices = reader.feed(as_bytes(file));
  if (!slices.ok()) return 0;
  state::PersistReader state;
  for (const std::string& slice : *slices) {
    const Result<std::string> bytes = state::unpack_slice(slice);
    if (!bytes.ok() || !state.feed(as_bytes(*bytes)).ok()) return 0;
  }
  (void)reader.finish();
  return 0;
}

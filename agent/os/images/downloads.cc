#include "agent/os/images/downloads.h"

namespace steppe::images {

Downloads::Downloads(const std::string& directory)
    : stores_{Store(directory + "/leased"), Store(directory + "/leased-extension"), Store(directory + "/leased-delta"),
              Store(directory + "/leased-extension-delta")} {}

endpoint::Outcome<uint64_t> Downloads::write(const File& file, uint64_t offset, ByteView data) {
  return store(file.kind).write(file.digest, offset, file.size, data);
}

std::string Downloads::read_so_far(const std::string& prefix, uint64_t offset, size_t most) {
  for (const Kind kind : {Kind::kImage, Kind::kImageDelta, Kind::kExtension}) {
    for (const Store::File& file : list(kind)) {
      if (file.digest.starts_with(prefix)) return store(kind).read_so_far(file.digest, offset, most);
    }
  }
  return {};
}

void Downloads::remove(Kind kind) {
  for (const Store::File& file : list(kind)) store(kind).remove(file.digest);
}

endpoint::Outcome<std::string> Downloads::begin_rebuild(const File& file) {
  return store(file.kind).begin_draft(file.digest, file.size);
}

endpoint::Outcome<> Downloads::finish_rebuild(const File& file) { return store(file.kind).finish_draft(file.digest); }

}  // namespace steppe::images

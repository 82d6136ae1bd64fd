#pragma once

#include <array>
#include <string>

#include "agent/os/images/store.h"

namespace steppe::images {

// The files on their way into a machine: the last one of each kind, whole or in part. They outlast reboots and rollouts.
// All calls block, and are thread-safe.
class Downloads {
 public:
  enum class Kind : uint8_t { kImage, kExtension, kImageDelta, kExtensionDelta };
  struct File {
    Kind kind = Kind::kImage;
    std::string digest;
    uint64_t size = 0;
  };

  explicit Downloads(const std::string& directory);
  virtual ~Downloads() = default;

  // Works as Store::write().
  virtual endpoint::Outcome<uint64_t> write(const File& file, uint64_t offset, ByteView data);
  // Reads for a neighbour from the image, its delta or an extension, whose digest begins with `prefix`.
  virtual std::string read_so_far(const std::string& prefix, uint64_t offset, size_t most);
  endpoint::Outcome<std::string> find(Kind kind, const std::string& digest) { return store(kind).find(digest); }
  std::vector<Store::File> list(Kind kind) { return store(kind).list().value_or(std::vector<Store::File>()); }
  void remove(Kind kind);

  // Gives the path to which a delta is applied. 507 without room.
  endpoint::Outcome<std::string> begin_rebuild(const File& file);
  // Takes what is at that path as `file`, after the check that a download gets. 400 if its digest differs.
  endpoint::Outcome<> finish_rebuild(const File& file);

 private:
  Store& store(Kind kind) { return stores_.at(static_cast<size_t>(kind)); }

  std::array<Store, 4> stores_;
};

}  // namespace steppe::images

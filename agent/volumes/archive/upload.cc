#include "agent/volumes/archive/upload.h"

#include <fcntl.h>

#include <algorithm>
#include <format>

#include "agent/volumes/archive/replacement.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::volumes {
namespace {

class UploadSource final : public archive::ByteSource {
 public:
  explicit UploadSource(const kernel::Fd& file) : file_(file) {}
  void free_what_is_read() { frees_ = true; }

  Result<size_t> read(ByteSpan into) override {
    constexpr off_t kStep = 4 << 20;
    for (; frees_ && freed_ + kStep <= offset_; freed_ += kStep)
      (void)::fallocate(file_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, freed_, kStep);

    STEPPE_TRY(const size_t count, kernel::read_at(file_, static_cast<uint64_t>(offset_), into));
    offset_ += static_cast<off_t>(count);
    return count;
  }

 private:
  const kernel::Fd& file_;
  off_t offset_ = 0, freed_ = 0;
  bool frees_ = false;
};

// Without what the node needs for itself (runs_short()).
Result<uint64_t> room_beside(const kernel::Fd& file) {
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(file));
  return disk.available - std::min({disk.available, disk.total / 20, Bytes::gib(1).count});
}

Result<kernel::Fd> open_upload(const Upload& upload) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(upload.directory));
  return tree.open(upload.volume + "/" + upload.id, O_RDWR);
}

}  // namespace

Result<uint64_t> Upload::append(uint64_t offset, std::string_view data) const {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  const std::string path = volume + "/" + id;
  if (const auto known = tree.stat(path); !known.ok() || known->size.count > size) {
    if (offset > 0) return Error(Code::kExists, "another import into this volume has begun");
    STEPPE_TRY_VOID(discard());
    STEPPE_TRY_VOID(tree.make_directories(volume, 0700));
  }

  STEPPE_TRY(const kernel::Fd file, tree.open(path, O_WRONLY | O_APPEND | O_CREAT, 0600));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, path));
  STEPPE_TRY(const uint64_t room, room_beside(file));
  if (const uint64_t missing = size - info.size.count; missing > room)
    return Error(Code::kExhausted, std::format("{} has room for {} MiB, and the archive needs {} MiB", directory,
                                               room >> 20, missing >> 20));

  if (offset != info.size.count) return info.size.count;
  if (data.size() > size - offset) return Error(Code::kInvalid, "the data goes beyond the archive's size");
  STEPPE_TRY_VOID(bulk::write(file, "the archive", as_bytes(data)));
  return offset + data.size();
}

Result<> Upload::verify() const {
  STEPPE_TRY(const kernel::Fd file, open_upload(*this));
  UploadSource source(file);
  upgrade::Sha256 sum;
  for (std::vector<std::byte> piece(Bytes::kib(256).count);;) {
    STEPPE_TRY(const size_t count, source.read(piece));
    if (count == 0) break;
    sum.add(std::span(piece).first(count));
  }

  STEPPE_TRY(const upgrade::Digest digest, sum.finish());
  if (hex(digest) != id)
    return {Code::kCorrupt, "the archive on the node differs from the one that was sent: try again"};
  return {};
}

Result<> Upload::stage_in(const kernel::Beneath& target) const {
  STEPPE_TRY(const kernel::Fd file, open_upload(*this));
  std::byte magic[8] = {};
  STEPPE_TRY_VOID(kernel::read_at(file, 0, magic));

  UploadSource source(file);
  STEPPE_TRY(const uint64_t room, room_beside(file));
  if (room / 2 < size) {
    STEPPE_TRY_VOID(discard());
    source.free_what_is_read();
  }
  return stage_replacement(target, *archive::decompress(source, archive::detect_compression(as_text(magic))));
}

Result<> Upload::discard() const {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  return tree.remove_tree(volume);
}

Result<bool> discard_uploads_before(const std::string& directory, WallTime time) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  STEPPE_TRY(const auto volumes, tree.list(""));

  bool left = false;
  for (const kernel::DirectoryEntry& volume : volumes) {
    STEPPE_TRY(const auto files, tree.list(volume.name));
    STEPPE_TRY(const kernel::FileInfo info, tree.stat(files.empty() ? volume.name : volume.name + "/" + files[0].name));
    if (info.modified_ns >= time.unix_ns) left = true;
    else STEPPE_TRY_VOID(tree.remove_tree(volume.name));
  }
  return left;
}

}  // namespace steppe::volumes

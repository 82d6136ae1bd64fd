#include "agent/fetch/copy/packer.h"

#include <algorithm>

#include "agent/fetch/copy/tar_writer.h"
#include "init/sys/tree/file_content.h"

namespace steppe::copy {
namespace {

constexpr size_t kPiece = 32 << 10;
constexpr size_t kMostInDirectory = 100'000;

}  // namespace

Result<std::string> Packer::begin_entry(const std::string& path) {
  const kernel::Beneath& tree = source_.directory;
  STEPPE_TRY(const kernel::FileInfo info, tree.stat(path));
  archive::TarEntry header = tar_entry(std::string(kTop) + (path == source_.name ? "" : "/" + path), info);
  header.mode &= 0777;

  if (info.type == kernel::FileType::kDirectory) {
    STEPPE_TRY_VOID(walk_.enter(tree, path, kMostInDirectory));
  } else if (info.type == kernel::FileType::kSymlink) {
    STEPPE_TRY(header.link, kernel::link_target(tree, path));
  } else if (info.type == kernel::FileType::kFile) {
    STEPPE_TRY(file_, tree.open_file(path));
    file_name_ = path;
    size_ = info.size.count;
    offset_ = 0;
  } else {
    warn_(path + " is left out: it is a socket, a device or a FIFO");
    return std::string();
  }
  return tar_header(header);
}

Result<std::string> Packer::read_content() {
  STEPPE_TRY(std::string piece, kernel::read_range(file_, offset_, std::min<uint64_t>(kPiece, size_ - offset_)));
  if (piece.empty()) return {Code::kIo, file_name_ + " became shorter while it was copied"};

  offset_ += piece.size();
  if (offset_ == size_) piece += tar_padding(size_);
  return piece;
}

Result<std::string> Packer::next() {
  if (offset_ < size_) return read_content();

  while (walk_.waiting() > 0) {
    STEPPE_TRY(std::string header, begin_entry(walk_.next()));
    if (!header.empty()) return header;
  }
  return std::exchange(ended_, true) ? std::string() : tar_end();
}

}  // namespace steppe::copy

#include "agent/fetch/copy/packer.h"

#include <algorithm>

#include "agent/fetch/copy/tar_writer.h"
#include "init/sys/tree/file_content.h"

namespace steppe::copy {
namespace {

constexpr size_t kPiece = 64 << 10;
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

Result<std::string> Packer::read_content(size_t most) {
  STEPPE_TRY(std::string piece, kernel::read_range(file_, offset_, std::min<uint64_t>(most, size_ - offset_)));
  if (piece.empty()) return {Code::kIo, file_name_ + " became shorter while it was copied"};

  offset_ += piece.size();
  if (offset_ == size_) piece += tar_padding(size_);
  return piece;
}

// Each piece becomes a message, so small files share one.
Result<std::string> Packer::next() {
  std::string piece;
  while (piece.size() < kPiece && (offset_ < size_ || walk_.waiting() > 0)) {
    STEPPE_TRY(std::string part, offset_ < size_ ? read_content(kPiece - piece.size()) : begin_entry(walk_.next()));
    if (piece.empty()) piece = std::move(part);
    else piece += part;
  }
  if (piece.empty() && !std::exchange(ended_, true)) return tar_end();
  return piece;
}

}  // namespace steppe::copy

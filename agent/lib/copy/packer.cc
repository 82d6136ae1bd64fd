#include "agent/lib/copy/packer.h"

#include <algorithm>
#include <ranges>

#include "agent/lib/copy/tar_header.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::copy {
namespace {

constexpr size_t kPiece = 32 << 10;

// An entry before the real one holds a name that is too long for its field.
std::string long_name(char type, const std::string& name) {
  if (name.size() < kTarNameField) return {};
  return tar_block({.type = type, .name = "././@LongLink", .size = name.size() + 1}) + name + '\0' +
         tar_padding(name.size() + 1);
}

}  // namespace

Result<std::string> Packer::begin_entry(const std::string& below) {
  const kernel::Beneath& tree = source_.directory;
  const std::string path = below.empty() ? source_.name : below.substr(1);
  STEPPE_TRY(const kernel::FileInfo info, tree.stat(path));
  TarHeader header{.name = std::string(kTop) + below,
                   .mode = info.mode & 0777,
                   .modified_s = static_cast<uint64_t>(std::max<int64_t>(0, info.modified_ns / 1'000'000'000))};

  if (info.type == kernel::FileType::kDirectory) {
    header.type = '5';
    STEPPE_TRY(const auto entries, tree.list(path));
    for (const kernel::DirectoryEntry& entry : entries | std::views::reverse)
      waiting_.push_back(below + "/" + entry.name);
  } else if (info.type == kernel::FileType::kSymlink) {
    header.type = '2';
    STEPPE_TRY(header.link, link_target(tree, path));
  } else if (info.type == kernel::FileType::kFile) {
    STEPPE_TRY(file_, tree.open_file(path));
    file_name_ = path;
    header.size = size_ = info.size.count;
    offset_ = 0;
  } else {
    warn_(path + " is left out: it is a socket, a device or a FIFO");
    return std::string();
  }
  return long_name('L', header.name) + long_name('K', header.link) + tar_block(header);
}

Result<std::string> Packer::read_content() {
  std::string piece(std::min<uint64_t>(kPiece, size_ - offset_), '\0');
  STEPPE_TRY(const size_t count, kernel::read_at(file_, offset_, std::as_writable_bytes(std::span(piece))));
  if (count == 0) return {Code::kIo, file_name_ + " became shorter while it was copied"};

  piece.resize(count);
  offset_ += count;
  if (offset_ == size_) piece += tar_padding(size_);
  return piece;
}

Result<std::string> Packer::next() {
  if (offset_ < size_) return read_content();

  while (!waiting_.empty()) {
    const std::string below = std::move(waiting_.back());
    waiting_.pop_back();
    STEPPE_TRY(std::string header, begin_entry(below));
    if (!header.empty()) return header;
  }
  return std::string(std::exchange(ended_, true) ? 0 : 2 * kTarBlock, '\0');
}

}  // namespace steppe::copy

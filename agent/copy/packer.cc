#include "agent/copy/packer.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <format>
#include <ranges>

#include "init/sys/kernel/file_access.h"

namespace steppe::copy {
namespace {

constexpr size_t kBlock = 512, kNameField = 100, kPiece = 32 << 10;

struct Header {
  char type = '0';
  std::string name, link = {};
  uint64_t mode = 0, size = 0, modified_s = 0;
};

std::string padding(uint64_t size) { return std::string((kBlock - size % kBlock) % kBlock, '\0'); }

// Octal, or GNU's base 256 for what does not fit.
std::string number_field(uint64_t value, size_t width) {
  std::string out = std::format("{:0{}o}", value, width - 1) + '\0';
  if (out.size() == width) return out;

  out.assign(width, '\0');
  for (size_t i = width; i-- > 1; value >>= 8) out[i] = static_cast<char>(value);
  out[0] = '\x80';
  return out;
}

std::string header_block(const Header& header) {
  std::string out(kBlock, '\0');
  const auto put = [&](size_t at, std::string_view text) { out.replace(at, text.size(), text); };
  put(0, header.name.substr(0, kNameField));
  put(100, number_field(header.mode, 8) + number_field(0, 8) + number_field(0, 8));
  put(124, number_field(header.size, 12) + number_field(header.modified_s, 12));
  put(148, std::string(8, ' ') + header.type + header.link.substr(0, kNameField));
  put(257, "ustar  ");

  uint64_t checksum = 0;
  for (const char byte : out) checksum += static_cast<unsigned char>(byte);
  put(148, number_field(checksum, 7));
  return out;
}

// An entry before the real one holds a name that is too long for its field.
std::string long_name(char type, const std::string& name) {
  if (name.size() < kNameField) return {};
  return header_block({.type = type, .name = "././@LongLink", .size = name.size() + 1}) + name + '\0' +
         padding(name.size() + 1);
}

Result<std::string> link_target(const kernel::Beneath& tree, const std::string& path) {
  STEPPE_TRY(const kernel::Fd link, tree.open(path, O_PATH | O_NOFOLLOW));
  char target[PATH_MAX];
  const ssize_t size = ::readlinkat(link.get(), "", target, sizeof target);
  if (size < 0) return Error::from_errno(errno, "read the link " + path);
  return std::string(target, static_cast<size_t>(size));
}

}  // namespace

Result<std::string> Packer::begin_entry(const std::string& below) {
  const kernel::Beneath& tree = source_.directory;
  const std::string path = below.empty() ? source_.name : below.substr(1);
  STEPPE_TRY(const kernel::FileInfo info, tree.stat(path));
  Header header{.name = std::string(kTop) + below,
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
  return long_name('L', header.name) + long_name('K', header.link) + header_block(header);
}

Result<std::string> Packer::read_content() {
  std::string piece(std::min<uint64_t>(kPiece, size_ - offset_), '\0');
  STEPPE_TRY(const size_t count, kernel::read_at(file_, offset_, std::as_writable_bytes(std::span(piece))));
  if (count == 0) return {Code::kIo, file_name_ + " became shorter while it was copied"};

  piece.resize(count);
  offset_ += count;
  if (offset_ == size_) piece += padding(size_);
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
  return std::string(std::exchange(ended_, true) ? 0 : 2 * kBlock, '\0');
}

}  // namespace steppe::copy

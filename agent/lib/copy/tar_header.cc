#include "agent/lib/copy/tar_header.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include <cerrno>
#include <format>

namespace steppe::copy {
namespace {

// Octal, or GNU's base 256 for what does not fit.
std::string number_field(uint64_t value, size_t width) {
  std::string out = std::format("{:0{}o}", value, width - 1) + '\0';
  if (out.size() == width) return out;

  out.assign(width, '\0');
  for (size_t i = width; i-- > 1; value >>= 8) out[i] = static_cast<char>(value);
  out[0] = '\x80';
  return out;
}

}  // namespace

std::string tar_padding(uint64_t size) { return std::string((kTarBlock - size % kTarBlock) % kTarBlock, '\0'); }

std::string tar_block(const TarHeader& header) {
  std::string out(kTarBlock, '\0');
  const auto put = [&](size_t at, std::string_view text) { out.replace(at, text.size(), text); };
  put(0, header.name.substr(0, kTarNameField));
  put(100, number_field(header.mode, 8) + number_field(header.uid, 8) + number_field(header.gid, 8));
  put(124, number_field(header.size, 12) + number_field(header.modified_s, 12));
  put(148, std::string(8, ' ') + header.type + header.link.substr(0, kTarNameField));
  put(257, header.posix ? std::string("ustar") + '\0' + "00" : "ustar  ");

  uint64_t checksum = 0;
  for (const char byte : out) checksum += static_cast<unsigned char>(byte);
  put(148, number_field(checksum, 7));
  return out;
}

Result<std::string> link_target(const kernel::Beneath& tree, const std::string& path) {
  STEPPE_TRY(const kernel::Fd link, tree.open(path, O_PATH | O_NOFOLLOW));
  char target[PATH_MAX];
  const ssize_t size = ::readlinkat(link.get(), "", target, sizeof target);
  if (size < 0) return Error::from_errno(errno, "read the link " + path);
  return std::string(target, static_cast<size_t>(size));
}

}  // namespace steppe::copy

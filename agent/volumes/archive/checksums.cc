#include "agent/volumes/archive/checksums.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/tree/file_content.h"
#include "init/upgrade/sha256.h"

namespace steppe::volumes {
namespace {

constexpr uint64_t kPartLengthDigits = 8, kMaxPartBytes = Bytes::mib(4).count;

Error damaged_checksums() { return {Code::kCorrupt, "the file of checksums is damaged"}; }

std::string checksum_of_digests(const std::string& digests) {
  const upgrade::Digest digest = upgrade::sha256(as_bytes(digests));
  return std::string(as_text(digest));
}

Result<bool> reads_as_zeros(const kernel::Fd& file, DataRange range) {
  while (range.begin < range.end) {
    STEPPE_TRY(const DataRange data, next_data(file, range.begin, range.end));
    const uint64_t length = std::min(kMirrorPiece, data.end - data.begin);
    STEPPE_TRY(const std::string bytes, kernel::read_range(file, data.begin, length));
    if (!bytes.empty() && !kernel::is_all_zeros(bytes)) return false;
    range.begin = data.begin + length;
  }
  return true;
}

Result<bool> matches_checksum(const kernel::Beneath& tree, const schema::MirroredFile& file) {
  STEPPE_TRY(const kernel::FileInfo info, tree.stat(file.path()));
  if (file.hard_link()) {
    STEPPE_TRY(const kernel::FileInfo first, tree.stat(file.link()));
    return first.inode == info.inode;
  }
  if (S_ISDIR(file.mode())) return info.type == kernel::FileType::kDirectory;
  if (S_ISFIFO(file.mode())) return info.type == kernel::FileType::kFifo;
  if (S_ISLNK(file.mode())) return kernel::link_target(tree, file.path()).value_or("") == file.link();
  if (info.type != kernel::FileType::kFile || info.size.count != file.size()) return false;
  if (file.length() == 0) return true;

  STEPPE_TRY(const kernel::Fd opened, tree.open_file(file.path()));
  if (file.hole()) return reads_as_zeros(opened, {file.offset(), file.offset() + file.length()});
  if (file.length() > kMirrorPiece) return damaged_checksums();

  // Cached pages would hide what the disk has.
  if (file.offset() == 0) ::posix_fadvise(opened.get(), 0, 0, POSIX_FADV_DONTNEED);
  STEPPE_TRY(const std::string digests, block_digests(opened, file.offset(), file.length()));
  return checksum_of_digests(digests) == file.digests();
}

}  // namespace

Result<> append_checksums(const std::string& path, schema::MirrorBatch described) {
  if (described.attributes() && !described.last()) return {};
  if (described.attributes()) described.clear_files();
  for (schema::MirroredFile& range : *described.mutable_files()) {
    if (!range.digests().empty()) range.set_digests(checksum_of_digests(range.digests()));
  }

  const int flags = O_WRONLY | O_CREAT | (described.number() == 0 ? O_TRUNC : O_APPEND);
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, flags, 0600));
  const std::string part =
      std::format("{:0{}}", described.ByteSizeLong(), kPartLengthDigits) + described.SerializeAsString();
  return kernel::write_all(file, path, as_bytes(part));
}

Result<uint64_t> ChecksumReader::next_length() const {
  STEPPE_TRY(const std::string digits, kernel::read_range(file_, offset_, kPartLengthDigits));
  const uint64_t length = parse_uint(digits).value_or(0);
  if (length == 0 || length > kMaxPartBytes) return damaged_checksums();
  return length;
}

Result<> ChecksumReader::skip(uint64_t parts) {
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file_, "the file of checksums"));
  for (; parts > 0; --parts) {
    STEPPE_TRY(const uint64_t length, next_length());
    if (offset_ + kPartLengthDigits + length >= info.size.count) break;
    offset_ += kPartLengthDigits + length;
  }
  return {};
}

Result<schema::MirrorBatch> ChecksumReader::read_next() {
  STEPPE_TRY(const uint64_t length, next_length());
  STEPPE_TRY(const std::string bytes, kernel::read_range(file_, offset_ + kPartLengthDigits, length));
  schema::MirrorBatch part;
  if (bytes.size() != length || !part.ParseFromString(bytes)) return damaged_checksums();

  offset_ += kPartLengthDigits + length;
  at_end_ = part.last();
  return part;
}

Result<> ChecksumReader::check_next(const kernel::Beneath& tree) {
  STEPPE_TRY(const schema::MirrorBatch part, read_next());
  for (const schema::MirroredFile& file : part.files()) {
    const Result<bool> matches = matches_checksum(tree, file);
    if (!matches.ok() && !was_replaced(matches.error())) return matches.error().wrap(file.path());
    if (!matches.value_or(false)) return {Code::kCorrupt, file.path() + " differs from its checksum"};
  }
  return {};
}

Result<ChecksummedFiles> list_checksummed(const kernel::Beneath& directory, const std::string& path) {
  STEPPE_TRY(kernel::Fd opened, directory.open_file(path));
  ChecksummedFiles files;
  std::string encoded;
  for (ChecksumReader reader(std::move(opened)); !reader.at_end();) {
    STEPPE_TRY(const schema::MirrorBatch part, reader.read_next());
    for (const schema::MirroredFile& range : part.files()) {
      if (range.offset() == 0) files.push_back({range.path(), range.size(), 0, range.hard_link()});
      if (files.empty() || !range.SerializeToString(&encoded)) return damaged_checksums();
      files.back().fingerprint ^= std::hash<std::string>()(encoded);
    }
  }
  return files;
}

}  // namespace steppe::volumes

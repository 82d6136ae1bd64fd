#include "agent/volumes/archive/tree_archive.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <format>
#include <ranges>

#include "agent/lib/copy/tar_header.h"
#include "agent/volumes/archive/attributes.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::volumes {
namespace {

Result<struct stat> status_of(const kernel::Beneath& tree, const std::string& path) {
  const Result<kernel::Fd> file = tree.open(path, O_PATH | O_NOFOLLOW);
  if (!file.ok()) return file.error().code() == Code::kNotFound ? volume_changed() : file.error();

  struct stat status;
  if (::fstat(file->get(), &status) != 0) return Error::from_errno(errno, "stat " + path);
  return status;
}

int64_t change_time(const struct stat& status) {
  return status.st_ctim.tv_sec * std::nano::den + status.st_ctim.tv_nsec;
}

// "LENGTH key=value\n", where the length counts its own digits.
std::string pax_record(std::string_view key, std::string_view value) {
  const std::string rest = std::format(" {}={}\n", key, value);
  const size_t guess = rest.size() + std::to_string(rest.size()).size();
  return std::to_string(rest.size() + std::to_string(guess).size()) + rest;
}

char tar_type(kernel::FileType type) {
  if (type == kernel::FileType::kDirectory) return '5';
  if (type == kernel::FileType::kSymlink) return '2';
  return type == kernel::FileType::kFifo ? '6' : '0';
}

}  // namespace

Error volume_changed() {
  return {Code::kExists, "the volume changed while it was read: stop the job that writes to it"};
}

Result<std::string> TreeArchive::header_of(const kernel::Beneath& tree, const Entry& entry) const {
  STEPPE_TRY(const Attributes attributes, read_attributes(tree, entry.path));
  const kernel::FileInfo& info = attributes.info;
  const auto modified_ns = static_cast<uint64_t>(std::max<int64_t>(0, info.modified_ns));
  copy::TarHeader header{.type = entry.first_name != 0 ? '1' : tar_type(info.type),
                         .name = entry.path,
                         .mode = info.mode,
                         .size = entry.content_size,
                         .modified_s = modified_ns / std::nano::den,
                         .uid = info.uid,
                         .gid = info.gid,
                         .posix = true};

  if (header.type == '1') header.link = entries_[entry.first_name].path;
  if (header.type == '2') {
    STEPPE_TRY(header.link, copy::link_target(tree, entry.path));
  }

  std::string records = pax_record("mtime", std::format("{}.{:09}", header.modified_s, modified_ns % std::nano::den));
  if (header.name.size() >= copy::kTarNameField) records += pax_record("path", header.name);
  if (header.link.size() >= copy::kTarNameField) records += pax_record("linkpath", header.link);
  for (const auto& [name, value] : attributes.extended) records += pax_record("SCHILY.xattr." + name, value);

  return copy::tar_block({.type = 'x', .name = "PaxHeader", .size = records.size(), .posix = true}) + records +
         copy::tar_padding(records.size()) + copy::tar_block(header);
}

Result<TreeArchive> TreeArchive::scan(const std::string& directory) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  TreeArchive out;
  out.directory_ = directory;
  upgrade::Sha256 version;
  std::map<std::pair<uint64_t, uint64_t>, size_t> linked;  // by device and inode

  for (std::vector<std::string> waiting{"."}; !waiting.empty();) {
    Entry entry{.path = std::move(waiting.back()), .start = out.size_};
    waiting.pop_back();
    STEPPE_TRY(const struct stat status, status_of(tree, entry.path));
    if (S_ISSOCK(status.st_mode)) continue;
    if (S_ISCHR(status.st_mode) || S_ISBLK(status.st_mode))
      return Error(Code::kUnsupported, entry.path + " is a device file, which cannot leave its node: remove it");

    if (S_ISDIR(status.st_mode)) {
      STEPPE_TRY(const auto children, tree.list(entry.path, kMostFiles));
      for (const kernel::DirectoryEntry& child : children | std::views::reverse) {
        if (entry.path != ".") waiting.push_back(entry.path + "/" + child.name);
        else if (is_volume_data(child.name)) waiting.push_back(child.name);
      }
    } else if (status.st_nlink > 1) {
      const auto [first, added] = linked.try_emplace({status.st_dev, status.st_ino}, out.entries_.size());
      if (!added) entry.first_name = first->second;
    }
    if (out.entries_.size() + waiting.size() >= kMostFiles)
      return Error(Code::kExhausted, std::format("the volume has more than {} files", kMostFiles));

    if (S_ISREG(status.st_mode) && entry.first_name == 0) entry.content_size = static_cast<uint64_t>(status.st_size);
    entry.changed_ns = change_time(status);
    STEPPE_TRY(const std::string header, out.header_of(tree, entry));
    version.add(as_bytes(header + std::to_string(entry.changed_ns)));
    out.size_ += header.size() + entry.content_size + copy::tar_padding(entry.content_size).size();
    if (out.size_ > INT64_MAX / 2) return Error(Code::kExhausted, entry.path + " is too large");
    out.entries_.push_back(std::move(entry));
  }

  out.size_ += 2 * copy::kTarBlock;
  STEPPE_TRY(const upgrade::Digest digest, version.finish());
  out.version_ = hex(digest);
  return out;
}

// `from` and `to` count from the entry's start. Zeros follow its content.
Result<> TreeArchive::append_part(const kernel::Beneath& tree, const Entry& entry, uint64_t from, uint64_t to,
                                  std::string& out) const {
  STEPPE_TRY(const struct stat status, status_of(tree, entry.path));
  if (change_time(status) != entry.changed_ns) return volume_changed();

  STEPPE_TRY(const std::string header, header_of(tree, entry));
  const size_t base = out.size();
  if (from < header.size()) out.append(header, from, to - from);
  out.resize(base + (to - from));

  const uint64_t end = std::min(to, header.size() + entry.content_size);
  for (uint64_t at = std::max<uint64_t>(from, header.size()); at < end;) {
    STEPPE_TRY(const kernel::Fd file, tree.open_file(entry.path));
    const ByteSpan into = std::as_writable_bytes(std::span(out).subspan(base + (at - from), end - at));
    STEPPE_TRY(const size_t count, kernel::read_at(file, at - header.size(), into));
    if (count == 0) return volume_changed();
    at += count;
  }
  return {};
}

Result<std::string> TreeArchive::read(uint64_t offset, uint64_t length) const {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory_));
  std::string out;
  for (const uint64_t end = std::min(size_, offset + length); offset < end;) {
    const auto next = std::ranges::upper_bound(entries_, offset, {}, &Entry::start);
    const Entry& entry = *std::prev(next);
    const uint64_t to = next == entries_.end() ? end : std::min(end, next->start);

    STEPPE_TRY_VOID(append_part(tree, entry, offset - entry.start, to - entry.start, out));
    offset = to;
  }
  return out;
}

Result<std::string> TreeArchive::sha256(uint64_t offset, uint64_t length) const {
  constexpr uint64_t kStep = Bytes::kib(256).count;
  upgrade::Sha256 sum;
  for (uint64_t done = 0; done < length && offset + done < size_; done += kStep) {
    STEPPE_TRY(const std::string piece, read(offset + done, std::min(kStep, length - done)));
    sum.add(as_bytes(piece));
  }

  STEPPE_TRY(const upgrade::Digest digest, sum.finish());
  return hex(digest);
}

// A new or removed file changes its directory.
Result<> TreeArchive::check_unchanged() const {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory_));
  for (const Entry& entry : entries_) {
    STEPPE_TRY(const struct stat status, status_of(tree, entry.path));
    if (change_time(status) != entry.changed_ns) return volume_changed();
  }
  return {};
}

}  // namespace steppe::volumes

#include "agent/volumes/archive/tree_archive.h"

#include <algorithm>

#include "agent/fetch/copy/tar_writer.h"
#include "agent/volumes/archive/attributes.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::volumes {
namespace {

Result<std::string> header_of(const kernel::Beneath& tree, const ListedFile& file) {
  STEPPE_TRY_VOID(check_as_listed(tree, file));
  STEPPE_TRY(Attributes attributes, read_attributes(tree, file.path));

  client::TarEntry entry = copy::tar_entry(file.path, attributes.info);
  if (file.hard_link) entry.type = '1';
  entry.link = file.link;
  entry.size = file.content_size;
  entry.attributes = std::move(attributes.extended);
  return copy::tar_header(entry);
}

}  // namespace

Result<TreeArchive> TreeArchive::scan(const std::string& directory) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  TreeArchive out;
  out.directory_ = directory;
  STEPPE_TRY(out.listing_, list_volume(tree, Writers::kStopped));

  upgrade::Sha256 version;
  for (const ListedFile& file : out.listing_.files) {
    STEPPE_TRY(const std::string header, header_of(tree, file));
    version.add(as_bytes(header + std::to_string(file.changed_ns)));
    out.starts_.push_back(out.size_);
    out.size_ += header.size() + file.content_size + copy::tar_padding(file.content_size).size();
  }

  out.size_ += copy::tar_end().size();
  STEPPE_TRY(const upgrade::Digest digest, version.finish());
  out.version_ = hex(digest);
  return out;
}

// `from` and `to` count from the entry's start. Zeros follow its content.
Result<> TreeArchive::append_part(const kernel::Beneath& tree, const ListedFile& entry, uint64_t from, uint64_t to,
                                  std::string& out) const {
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
    const auto next = std::ranges::upper_bound(starts_, offset);
    const auto index = static_cast<size_t>(next - starts_.begin()) - 1;
    const uint64_t to = next == starts_.end() ? end : std::min(end, *next);

    STEPPE_TRY_VOID(append_part(tree, listing_.files[index], offset - starts_[index], to - starts_[index], out));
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
  for (const ListedFile& file : listing_.files) STEPPE_TRY_VOID(check_as_listed(tree, file));
  return {};
}

}  // namespace steppe::volumes

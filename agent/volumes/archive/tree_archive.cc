#include "agent/volumes/archive/tree_archive.h"

#include <algorithm>
#include <format>

#include "agent/fetch/copy/tar_writer.h"
#include "agent/volumes/archive/attributes.h"
#include "init/archive/entries.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::volumes {
namespace {

constexpr uint64_t kSmallestSparseGain = Bytes::mib(1).count;

}  // namespace

Result<> TreeArchive::find_holes(const kernel::Beneath& tree, size_t index) {
  const ListedFile& file = listing_.files[index];
  if (file.content_size < kSmallestSparseGain) return {};
  STEPPE_TRY(const kernel::Fd opened, tree.open_file(file.path));

  // The last range ends with the file, and is empty after a hole.
  SparseFile sparse;
  std::string lines;
  for (uint64_t at = 0; at < file.content_size; at = sparse.ranges.back().end) {
    if (sparse.ranges.size() + 1 == archive::kMaxSparseExtents) return {};
    STEPPE_TRY(const DataRange data, next_data(opened, at, file.content_size));
    sparse.ranges.push_back(data);
    sparse.starts.push_back(sparse.stored);
    sparse.stored += data.end - data.begin;
    lines += std::format("{}\n{}\n", data.begin, data.end - data.begin);
  }
  if (file.content_size - sparse.stored < kSmallestSparseGain) return {};

  sparse.map = std::format("{}\n{}", sparse.ranges.size(), lines);
  sparse.map += copy::tar_padding(sparse.map.size());
  sparse_[index] = std::move(sparse);
  return {};
}

Result<std::string> TreeArchive::header_of(StatusReader& files, size_t index) const {
  const ListedFile& file = listing_.files[index];
  STEPPE_TRY_VOID(check_as_listed(files, file));
  Attributes attributes{file.info};
  if (has_extended_attributes_[index]) {
    STEPPE_TRY(attributes, read_attributes(files.tree(), file.path));
  }

  archive::TarEntry entry = copy::tar_entry(file.path, attributes.info);
  if (file.hard_link) entry.type = '1';
  entry.link = file.link;
  entry.size = file.content_size;
  entry.attributes = std::move(attributes.extended);

  const auto sparse = sparse_.find(index);
  if (sparse == sparse_.end()) return copy::tar_header(entry);
  entry.size = sparse->second.map.size() + sparse->second.stored;
  return copy::sparse_tar_header(std::move(entry), file.content_size) + sparse->second.map;
}

uint64_t TreeArchive::stored_size(size_t index) const {
  const auto sparse = sparse_.find(index);
  return sparse == sparse_.end() ? listing_.files[index].content_size : sparse->second.stored;
}

DataRange TreeArchive::range_at(size_t index, uint64_t offset) const {
  const auto found = sparse_.find(index);
  if (found == sparse_.end()) return {offset, listing_.files[index].content_size};

  const SparseFile& sparse = found->second;
  const auto number = static_cast<size_t>(std::ranges::upper_bound(sparse.starts, offset) - sparse.starts.begin()) - 1;
  return {sparse.ranges[number].begin + (offset - sparse.starts[number]), sparse.ranges[number].end};
}

Result<TreeArchive> TreeArchive::scan(const std::string& directory, Holes holes) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  TreeArchive out;
  out.directory_ = directory;
  STEPPE_TRY(out.listing_, list_volume(tree, Writers::kStopped));

  upgrade::Sha256 version;
  StatusReader files(tree);
  for (size_t index = 0; index < out.listing_.files.size(); ++index) {
    if (holes == Holes::kSkipped) STEPPE_TRY_VOID(out.find_holes(tree, index));
    const Result<Attributes> attributes = read_attributes(tree, out.listing_.files[index].path);
    out.has_extended_attributes_.push_back(!attributes.ok() || !attributes->extended.empty());  // header_of() says why

    STEPPE_TRY(const std::string header, out.header_of(files, index));
    version.add(as_bytes(header + std::to_string(out.listing_.files[index].changed_ns)));

    const uint64_t stored = out.stored_size(index);
    out.starts_.push_back(out.size_);
    out.size_ += header.size() + stored + copy::tar_padding(stored).size();
  }

  out.size_ += copy::tar_end().size();
  STEPPE_TRY(const upgrade::Digest digest, version.finish());
  out.version_ = hex(digest);
  return out;
}

// `from` and `to` count from the entry's start. Zeros follow its content.
Result<> TreeArchive::append_part(StatusReader& files, size_t index, uint64_t from, uint64_t to,
                                  std::string& out) const {
  STEPPE_TRY(const std::string header, header_of(files, index));
  const size_t base = out.size();
  if (from < header.size()) out.append(header, from, to - from);
  out.resize(base + (to - from));

  const uint64_t end = std::min(to, header.size() + stored_size(index));
  for (uint64_t at = std::max<uint64_t>(from, header.size()); at < end;) {
    STEPPE_TRY(const kernel::Fd file, files.tree().open_file(listing_.files[index].path));
    const DataRange range = range_at(index, at - header.size());
    const uint64_t length = std::min(end - at, range.end - range.begin);
    const ByteSpan into = std::as_writable_bytes(std::span(out).subspan(base + (at - from), length));
    STEPPE_TRY(const size_t count, kernel::read_at(file, range.begin, into));
    if (count == 0) return volume_changed();
    at += count;
  }
  return {};
}

Result<std::string> TreeArchive::read(uint64_t offset, uint64_t length) const {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory_));
  StatusReader files(tree);
  const uint64_t end = std::min(size_, offset + length);
  std::string out;
  out.reserve(end - std::min(end, offset));

  while (offset < end) {
    const auto next = std::ranges::upper_bound(starts_, offset);
    const auto index = static_cast<size_t>(next - starts_.begin()) - 1;
    const uint64_t to = next == starts_.end() ? end : std::min(end, *next);

    STEPPE_TRY_VOID(append_part(files, index, offset - starts_[index], to - starts_[index], out));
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
  StatusReader files(tree);
  for (const ListedFile& file : listing_.files) STEPPE_TRY_VOID(check_as_listed(files, file));
  return {};
}

}  // namespace steppe::volumes

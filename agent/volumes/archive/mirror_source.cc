#include <sys/stat.h>

#include <algorithm>

#include "agent/volumes/archive/attributes.h"
#include "agent/volumes/archive/digest_cache.h"
#include "agent/volumes/archive/mirror.h"
#include "init/sys/tree/file_content.h"
#include "init/upgrade/sha256.h"

namespace steppe::volumes {
namespace {

constexpr uint64_t kLargestDescription = Bytes::kib(128).count;
constexpr uint64_t kDigestStep = 4 * kMirrorBlock;

}  // namespace

Result<std::string> block_digests(const kernel::Fd& file, uint64_t offset, uint64_t length) {
  std::string digests;
  for (uint64_t done = 0; done < length; done += kDigestStep) {
    const uint64_t size = std::min(kDigestStep, length - done);
    STEPPE_TRY(std::string data, kernel::read_range(file, offset + done, size));
    data.resize(size);

    for (uint64_t at = 0; at < size; at += kMirrorBlock) {
      const std::string_view block = std::string_view(data).substr(at, kMirrorBlock);
      const upgrade::Digest digest = kernel::is_all_zeros(block) ? upgrade::Digest() : upgrade::sha256(as_bytes(block));
      digests += as_text(digest);
    }
  }
  return digests;
}

std::vector<schema::MirrorBatch> split_into_pieces(const schema::MirrorBatch& wanted) {
  std::vector<schema::MirrorBatch> pieces;
  uint64_t size = 0;
  for (const schema::MirroredFile& range : wanted.files()) {
    if (pieces.empty() || size + range.length() > kMirrorPiece) {
      pieces.emplace_back();
      size = 0;
    }
    *pieces.back().add_files() = range;
    size += range.length();
  }
  return pieces;
}

Result<MirrorSource> MirrorSource::begin(const std::string& directory, Writers writers,
                                         std::shared_ptr<DigestCache> cache) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  if (cache) cache->begin_pass();

  MirrorSource source;
  source.cache_ = std::move(cache);
  source.directory_ = directory;
  source.writers_ = writers;
  STEPPE_TRY(source.listing_, list_volume(tree, writers));
  source.next_content_ = 1;  // The top directory exists on both sides.
  return source;
}

// Describes the hole or the piece of data at the entry's offset. Both end with a block, or with the file.
Result<> MirrorSource::describe_range(const kernel::Beneath& tree, schema::MirroredFile& out) const {
  STEPPE_TRY(const kernel::Fd opened, tree.open_file(out.path()));
  DataRange data{out.offset(), out.size()};
  if (out.size() > kMirrorBlock) {
    STEPPE_TRY(data, next_data(opened, out.offset(), out.size()));
  }

  const uint64_t hole_end = data.begin == out.size() ? out.size() : data.begin / kMirrorBlock * kMirrorBlock;
  if (hole_end > out.offset()) {
    out.set_hole(true);
    out.set_length(hole_end - out.offset());
    return {};
  }

  const uint64_t data_end = std::min(out.size(), (data.end + kMirrorBlock - 1) / kMirrorBlock * kMirrorBlock);
  const uint64_t length = std::min(kMirrorPiece, data_end - out.offset());
  STEPPE_TRY(*out.mutable_digests(),
             cache_ ? cache_->digests(opened, out.offset(), length) : block_digests(opened, out.offset(), length));
  out.set_length(length);
  return {};
}

// A file that has gone since the listing is described without content, so that its hard links can still be made.
Result<> MirrorSource::describe_content(const kernel::Beneath& tree, schema::MirroredFile& out) {
  const ListedFile& file = listing_.files[next_content_];
  out.set_path(file.path);
  out.set_mode(file.type);
  out.set_link(file.link);
  out.set_hard_link(file.hard_link);
  out.set_size(file.content_size);
  out.set_offset(offset_);

  Result<> described;
  DigestCache::SmallFile* known = cache_ ? cache_->small_file(file) : nullptr;
  if (known != nullptr && known->digest) {
    out.set_digests(std::string(known->digest_text()));
    out.set_length(file.content_size);
  } else if (file.content_size != 0) {
    described = describe_range(tree, out);
    if (known != nullptr) known->set_digest(out.digests());
  }

  offset_ += out.length();
  if (offset_ == file.content_size || !described.ok()) {
    ++next_content_;
    offset_ = 0;
  }
  return described;
}

Result<> MirrorSource::describe_attributes(const kernel::Beneath& tree, StatusReader& statuses,
                                           schema::MirroredFile& out) {
  const ListedFile& file = listing_.files[next_attributes_++];
  DigestCache::SmallFile* known = cache_ ? cache_->small_file(file) : nullptr;
  Attributes attributes{file.info};
  if (known == nullptr || !known->has_no_attributes) {
    if (writers_ == Writers::kStopped) STEPPE_TRY_VOID(check_as_listed(statuses, file));
    if (file.hard_link) return {};
    STEPPE_TRY(attributes, read_attributes(tree, file.path));
    if (known != nullptr) known->has_no_attributes = attributes.extended.empty();
  }

  out.set_path(file.path);
  out.set_mode(file.type | attributes.info.mode);
  out.set_uid(attributes.info.uid);
  out.set_gid(attributes.info.gid);
  out.set_modified_ns(std::max<int64_t>(0, attributes.info.modified_ns));
  for (const auto& [name, value] : attributes.extended) {
    schema::MirroredAttribute& attribute = *out.add_attributes();
    attribute.set_name(name);
    attribute.set_value(value);
  }
  return {};
}

Result<schema::MirrorBatch> MirrorSource::describe() {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory_));
  schema::MirrorBatch batch;
  batch.set_number(batches_++);
  batch.set_attributes(next_content_ == listing_.files.size());

  StatusReader statuses(tree);
  uint64_t content = 0, description = 0;
  while (content < kMirrorWindow && description < kLargestDescription) {
    if ((batch.attributes() ? next_attributes_ : next_content_) == listing_.files.size()) break;

    schema::MirroredFile file;
    const Result<> described =
        batch.attributes() ? describe_attributes(tree, statuses, file) : describe_content(tree, file);
    if (!described.ok() && !tolerates(described.error())) return described.error();

    content += file.hole() ? 0 : file.length();
    description += file.ByteSizeLong();
    if (!file.path().empty()) *batch.add_files() = std::move(file);
  }

  batch.set_last(next_attributes_ == listing_.files.size());
  if (batch.last() && cache_) cache_->end_pass();
  return batch;
}

Result<schema::MirrorBatch> MirrorSource::read(schema::MirrorBatch wanted) const {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory_));
  uint64_t room = kMirrorPiece;
  for (schema::MirroredFile& range : *wanted.mutable_files()) {
    if (range.length() > room) return Error(Code::kInvalid, "a piece of a volume has at most 1 MiB");
    room -= range.length();

    const Result<kernel::Fd> file = tree.open_file(range.path());
    if (!file.ok() && tolerates(file.error())) continue;
    if (!file.ok()) return file.error();
    STEPPE_TRY(*range.mutable_data(), kernel::read_range(*file, range.offset(), range.length()));
  }
  return wanted;
}

}  // namespace steppe::volumes

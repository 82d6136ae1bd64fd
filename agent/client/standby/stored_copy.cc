#include "agent/client/standby/stored_copy.h"

#include <cerrno>
#include <format>

#include "agent/volumes/archive/checksums.h"
#include "agent/volumes/moment/manifest_file.h"
#include "init/base/text.h"
#include "init/sys/tree/tree_walk.h"

namespace steppe::client::copy_files {
namespace {

using kernel::Beneath;

struct Count {
  uint64_t files = 0, content_bytes = 0;
};

Result<Count> count_on_disk(const Beneath& volume) {
  STEPPE_TRY(const volumes::Listing listing, volumes::list_volume(volume, volumes::Writers::kStopped));
  return Count{listing.files.size(), listing.content_bytes};
}

Count count_in_list(const volumes::ChecksummedFiles& listed, const std::string& directory) {
  Count count{.files = 1};
  for (const volumes::ChecksummedFile& file : listed) {
    if (!kernel::lies_below(file.path, directory)) continue;
    ++count.files;
    count.content_bytes += file.content_size;
  }
  return count;
}

Result<std::string> tally_of(const Beneath& copy, const schema::MomentManifest& manifest,
                             const volumes::ChecksummedFiles& listed = {}) {
  std::string tally;
  for (const schema::MomentVolume& volume : manifest.volumes()) {
    STEPPE_TRY(const Beneath files, copy.sub(volume.directory()));
    STEPPE_TRY(const Count count, listed.empty() ? count_on_disk(files) : count_in_list(listed, volume.directory()));
    tally += std::format("{} {} {}\n", count.files, count.content_bytes, volume.directory());
  }
  return manifest.left_out().empty() ? tally : tally + "partial\n";
}

std::string stored_tally(const Beneath& copy) { return copy.read(kTallyFile, Bytes::mib(1)).value_or(""); }

Result<> compare_tally(const Beneath& copy) {
  STEPPE_TRY(const schema::MomentManifest manifest, volumes::read_manifest(copy));
  STEPPE_TRY(const std::string tally, tally_of(copy, manifest));
  if (tally != stored_tally(copy)) return {Code::kCorrupt, "files were removed, added or cut short"};
  return {};
}

// Returns whether it has reached the end.
Result<bool> compare_checksums(const Beneath& copy, uint64_t first_part, uint64_t parts, const std::stop_token& stop) {
  Result<kernel::Fd> file = copy.open_file(kChecksumsFile);
  if (!file.ok() && file.error().code() == Code::kNotFound) return true;
  if (!file.ok()) return file.error();

  volumes::ChecksumReader reader(*std::move(file));
  STEPPE_TRY_VOID(reader.skip(first_part));
  for (; parts > 0 && !reader.at_end(); --parts) {
    if (stop.stop_requested()) return Error(Code::kCancelled, "the check was interrupted");
    STEPPE_TRY_VOID(reader.check_next(copy));
  }
  return reader.at_end();
}

// Returns any other error as it is. A disk that takes no record leaves the damage to be found again.
Error record_damage(const Beneath& copy, const Error& error) {
  const bool is_unreadable = error.sys_errno() == EIO || error.sys_errno() == EUCLEAN || error.sys_errno() == EBADMSG;
  if (!is_unreadable && error.code() != Code::kCorrupt) return error;

  const std::string text = to_utf8(error.message());
  if (is_unreadable) (void)copy.write(kUnreadableFile, {}, 0600);
  (void)copy.write(kDamagedFile, as_bytes(text), 0600, Beneath::Sync::kYes);
  return {Code::kCorrupt, text};
}

}  // namespace

Result<> write_tally(const Beneath& copy, const schema::MomentManifest& manifest) {
  const auto listed = volumes::list_checksummed(copy, kChecksumsFile);
  STEPPE_TRY(const std::string tally, listed.ok() ? tally_of(copy, manifest, *listed) : tally_of(copy, manifest));
  return copy.write(kTallyFile, as_bytes(tally), 0600);
}

Result<schema::MomentManifest> read_copy(const std::string& tree) {
  STEPPE_TRY(const Beneath copy, Beneath::at(tree));
  STEPPE_TRY(schema::MomentManifest manifest, volumes::read_manifest(copy));

  const std::string tally = stored_tally(copy);
  for (const std::string_view line : split(tally, '\n')) {
    const std::vector<std::string_view> words = split(line, ' ');
    for (schema::MomentVolume& volume : *manifest.mutable_volumes()) {
      if (words.size() == 3 && words[2] == volume.directory())
        volume.set_content_bytes(parse_uint(words[1]).value_or(0));
    }
  }
  return manifest;
}

Result<> check_copy(const std::string& tree, Depth depth, const std::stop_token& stop) {
  if (const std::string known = damage_of(tree); !known.empty()) return {Code::kCorrupt, known};
  STEPPE_TRY(const Beneath copy, Beneath::at(tree));
  if (const Result<> counted = compare_tally(copy); !counted.ok()) return record_damage(copy, counted.error());
  if (depth == Depth::kTally) return {};

  const Result<bool> compared = compare_checksums(copy, 0, UINT64_MAX, stop);
  return compared.ok() ? Result<>() : record_damage(copy, compared.error());
}

Result<uint64_t> scrub_copy(const std::string& tree, uint64_t part) {
  STEPPE_TRY(const Beneath copy, Beneath::at(tree));
  const Result<bool> at_end = compare_checksums(copy, part, 1, {});
  if (!at_end.ok()) return record_damage(copy, at_end.error());
  return *at_end ? 0 : part + 1;
}

std::string damage_of(const std::string& tree) {
  const Result<Beneath> copy = Beneath::at(tree);
  return copy.ok() ? to_utf8(copy->read(kDamagedFile, Bytes::kib(64)).value_or("")) : "";
}

}  // namespace steppe::client::copy_files

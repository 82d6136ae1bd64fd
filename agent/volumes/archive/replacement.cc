#include "agent/volumes/archive/replacement.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ranges>

#include "agent/volumes/archive/attributes.h"
#include "init/archive/entries.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/sys/kernel/tree_edit.h"
#include "init/sys/tree/file_content.h"

namespace steppe::volumes {
namespace {

using archive::TarEntry;
using kernel::Beneath;

constexpr archive::Limits kVolumeLimits{.bytes = {INT64_MAX / 2}, .files = 2 * kMostFiles};

Result<Attributes> attributes_of(const TarEntry& entry) {
  if (entry.acl_fault) return entry.acl_fault->wrap("archive entry " + entry.name);

  const int64_t seconds = std::clamp<int64_t>(entry.modified_s, 0, INT64_MAX / std::nano::den - 1);
  return Attributes{{.type = entry.type == '2' ? kernel::FileType::kSymlink : kernel::FileType::kFile,
                     .mode = entry.mode,
                     .uid = entry.uid,
                     .gid = entry.gid,
                     .modified_ns = seconds * std::nano::den + entry.modified_fraction_ns},
                    entry.attributes};
}

class VolumeSink final : public archive::TarSink {
 public:
  explicit VolumeSink(const Beneath& tree) : tree_(tree) {}

  Result<> begin(const TarEntry& entry) override {
    if (entry.type == '5') {
      STEPPE_TRY(directories_[entry.name.empty() ? "." : entry.name], attributes_of(entry));
      return entry.name.empty() ? Result<>() : tree_.make_directories(entry.name, 0755);
    }
    if (entry.name.empty()) return {Code::kCorrupt, "the archive has a file without a name"};

    if (create(entry).ok()) return {};

    // An archive need not list directories, and may have a name twice.
    if (entry.name.contains('/'))
      STEPPE_TRY_VOID(tree_.make_directories(entry.name.substr(0, entry.name.rfind('/')), 0755));
    STEPPE_TRY_VOID(kernel::remove_entry(tree_, entry.name));
    directories_.erase(entry.name);
    return create(entry);
  }

  // Runs of zeros become holes, so that a sparse file stays one.
  Result<> data(ByteView bytes) override {
    if (kernel::is_all_zeros(as_text(bytes))) return hole(bytes.size());
    return bulk::write(file_, name_, bytes);
  }

  Result<> hole(uint64_t size) override {
    const off_t end = ::lseek(file_.get(), static_cast<off_t>(size), SEEK_CUR);
    if (end < 0 || ::ftruncate(file_.get(), end) != 0) return Error::from_errno(errno, "extend " + name_);
    return {};
  }

  Result<> end(const TarEntry& entry) override {
    if (file_) STEPPE_TRY_VOID(bulk::close(file_, name_));
    if (entry.type == '5' || entry.type == '1') return {};
    STEPPE_TRY(const Attributes attributes, attributes_of(entry));
    return write_attributes(tree_, entry.name, attributes);
  }

  // Last, because making a file changes its directory's time.
  Result<> finish_directories() const {
    for (const auto& [path, attributes] : directories_ | std::views::reverse)
      STEPPE_TRY_VOID(write_attributes(tree_, path, attributes));
    return {};
  }

 private:
  // Fails if the name is taken.
  Result<> create(const TarEntry& entry) {
    if (entry.type == '1') {
      STEPPE_TRY(const std::string existing, archive::name_in_archive(entry.link));
      return make_hard_link(tree_, existing, entry.name);
    }
    if (entry.type == '2') return tree_.symlink(entry.link, entry.name);
    if (entry.type == '6') return make_fifo(tree_, entry.name);
    if (entry.type != '0')
      return {Code::kUnsupported, "archive entry " + entry.name + " is not a file, directory, link or FIFO"};

    STEPPE_TRY(file_, tree_.open(entry.name, O_WRONLY | O_CREAT | O_EXCL, 0600));
    name_ = entry.name;
    return {};
  }

  const Beneath& tree_;
  kernel::Fd file_;
  std::string name_;
  std::map<std::string, Attributes> directories_;
};

std::string staged(std::string_view name) { return std::string(kStaging).append("/").append(name); }

Result<> move_data(const Beneath& from, const Beneath& to) {
  STEPPE_TRY(const auto entries, from.list("", kMostFiles));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (is_volume_data(entry.name)) STEPPE_TRY_VOID(from.move(entry.name, to, entry.name));
  }
  return bulk::sync_names(to);
}

// What cannot be removed, such as an immutable file, must not keep the volume from its tasks. The next import names it.
void remove_staging(const Beneath& volume) { (void)volume.remove_tree(kStaging); }

Result<> unpack_whole(const Beneath& into, archive::ByteSource& archive) {
  VolumeSink sink(into);
  STEPPE_TRY_VOID(archive::read_tar(archive, sink, kVolumeLimits, archive::Dialect::kWhole));
  return sink.finish_directories();
}

}  // namespace

Result<bool> has_volume_data(const Beneath& volume) {
  constexpr size_t kMostOtherNames = 2;
  const auto entries = volume.list("", kMostOtherNames + 1);
  if (!entries.ok() && entries.error().code() == Code::kExhausted) return true;
  if (!entries.ok()) return entries.error();
  return std::ranges::any_of(*entries, is_volume_data, &kernel::DirectoryEntry::name);
}

Result<> stage_replacement(const Beneath& volume, archive::ByteSource& archive) {
  STEPPE_TRY_VOID(prepare_replacement(volume, [&](const Beneath& into) { return unpack_whole(into, archive); }));
  return commit_replacement(volume);
}

std::string unpacking_path() { return staged("unpacking"); }

Result<> prepare_replacement(const Beneath& volume, const std::function<Result<>(const Beneath&)>& fill) {
  STEPPE_TRY_VOID(volume.make_directories(staged("unpacking"), 0700));
  STEPPE_TRY(const Beneath unpacking, volume.sub(staged("unpacking")));
  STEPPE_TRY(const Attributes top, read_attributes(volume, "."));  // for an archive without an entry for its top
  STEPPE_TRY_VOID(write_attributes(unpacking, ".", top));
  STEPPE_TRY_VOID(fill(unpacking));
  STEPPE_TRY_VOID(bulk::sync_tree(volume));

  STEPPE_TRY_VOID(volume.make_directories(staged("old"), 0700));
  STEPPE_TRY(const Beneath old, volume.sub(staged("old")));
  STEPPE_TRY_VOID(write_attributes(old, ".", top));
  return move_data(volume, old);
}

Result<> commit_replacement(const Beneath& volume) {
  const Result<kernel::FileInfo> waiting = volume.stat(staged("unpacking"));
  if (!waiting.ok()) return waiting.error().code() == Code::kNotFound ? Result<>() : waiting.error();

  STEPPE_TRY_VOID(volume.move(staged("unpacking"), volume, staged("new")));
  return bulk::sync_names(volume);
}

Result<> settle_replacement(const Beneath& volume, const std::function<void(const std::string&)>& keep) {
  const Result<Beneath> fresh = volume.sub(staged("new"));
  if (!fresh.ok()) {
    if (fresh.error().code() != Code::kNotFound) return fresh.error();
    const Result<Beneath> old = volume.sub(staged("old"));
    if (old.ok()) STEPPE_TRY_VOID(move_data(*old, volume));
    if (!old.ok() && old.error().code() != Code::kNotFound) return old.error();
    remove_staging(volume);
    return {};
  }

  // `old` goes before `new`, or a crash in between would bring a part of it back.
  STEPPE_TRY(const Attributes top, read_attributes(*fresh, "."));
  STEPPE_TRY_VOID(write_attributes(volume, ".", top));
  if (volume.stat(staged("old")).ok()) STEPPE_TRY_VOID(volume.move(staged("old"), volume, staged("replaced")));
  STEPPE_TRY_VOID(move_data(*fresh, volume));

  // `new` goes before `replaced`, or a repeat would keep a part of that.
  const Result<Beneath> replaced = volume.sub(staged("replaced"));
  if (keep && replaced.ok() && has_volume_data(*replaced).value_or(true)) keep(staged("replaced"));
  STEPPE_TRY_VOID(volume.remove_tree(staged("new")));
  remove_staging(volume);

  STEPPE_TRY_VOID(write_attributes(volume, ".", top));  // again for its time
  return bulk::sync_names(volume);
}

}  // namespace steppe::volumes

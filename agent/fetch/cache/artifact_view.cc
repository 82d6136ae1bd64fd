#include "agent/fetch/cache/artifact_view.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <linux/mount.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <format>
#include <mutex>

#include "agent/fetch/cache/tree_copy.h"
#include "init/base/or_default.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/mounts.h"
#include "init/sys/kernel/tree_edit.h"

namespace steppe::client {
namespace {

using kernel::Beneath;
using kernel::FileType;

constexpr std::string_view kViewsDirectory = ".views";

// Keeps two overlays from being mounted on one directory.
std::mutex view_mounts;

std::string by_descriptor(int fd) { return std::format("/proc/self/fd/{}", fd); }

// The view allows what the file system below it allows.
Result<uint64_t> mount_attributes_of(const kernel::Fd& directory) {
  struct statvfs about{};
  if (::fstatvfs(directory.get(), &about) != 0) return Error::from_errno(errno, "statvfs");

  uint64_t attributes = 0;
  if ((about.f_flag & ST_NOSUID) != 0) attributes |= MOUNT_ATTR_NOSUID;
  if ((about.f_flag & ST_NODEV) != 0) attributes |= MOUNT_ATTR_NODEV;
  if ((about.f_flag & ST_NOEXEC) != 0) attributes |= MOUNT_ATTR_NOEXEC;
  return attributes;
}

void remove_overlay_attributes(const std::string& path) {
  for (const char* name : {"origin", "redirect", "opaque", "impure", "uuid"})
    (void)::lremovexattr(path.c_str(), std::format("trusted.overlay.{}", name).c_str());
}

// An upper layer has a device 0:0 for each deleted file, and a file of holes for each that was only renamed or given
// another owner or mode (Documentation/filesystems/overlayfs.rst).
Result<> remove_overlay_marks(const std::string&, const Beneath& directory,
                              const std::vector<kernel::DirectoryEntry>& entries) {
  const std::string place = by_descriptor(directory.fd()) + "/";
  remove_overlay_attributes(place + ".");

  for (const kernel::DirectoryEntry& entry : entries) {
    const std::string path = place + entry.name;
    struct stat info{};
    const bool is_whiteout =
        entry.type == FileType::kCharDevice && ::lstat(path.c_str(), &info) == 0 && info.st_rdev == 0;
    if (is_whiteout || ::lgetxattr(path.c_str(), "trusted.overlay.metacopy", nullptr, 0) >= 0) {
      STEPPE_TRY_VOID(kernel::remove_entry(directory, entry.name));
    } else {
      remove_overlay_attributes(path);
    }
  }
  return {};
}

// An overlay copies an entry up when its owner is set, and a file's content when it is opened for writing.
Result<> copy_up(const std::string&, const Beneath& directory, const std::vector<kernel::DirectoryEntry>& entries) {
  for (const kernel::DirectoryEntry& entry : entries) {
    if (entry.type == FileType::kFile) {
      STEPPE_TRY_VOID(directory.open(entry.name, O_WRONLY | O_NONBLOCK));
    } else {
      STEPPE_TRY(const kernel::FileInfo info, directory.stat(entry.name));
      STEPPE_TRY_VOID(directory.change_owner(entry.name, info.uid, info.gid));
    }
  }
  return {};
}

}  // namespace

std::string ArtifactView::id_of_local(std::string_view alloc_id, std::string_view task) {
  return std::format("{}/{}", alloc_id, task);
}

// No task has a name that begins with a dot.
std::string ArtifactView::id_of_shared(std::string_view alloc_id, std::string_view task) {
  return std::format("{}/.{}", alloc_id, task);
}

std::string ArtifactView::layers() const { return std::format("{}/{}", kViewsDirectory, id_); }

std::string ArtifactView::mount_point() const {
  return is_shared() ? id_.substr(0, id_.find('/')) + "/alloc" : id_ + "/local";
}

std::vector<ArtifactView> ArtifactView::all_of(const Beneath& allocs, std::string_view alloc_id) {
  std::vector<ArtifactView> views;
  for (const auto& entry : or_default(allocs.list(std::format("{}/{}", kViewsDirectory, alloc_id))))
    views.emplace_back(allocs, std::format("{}/{}", alloc_id, entry.name));
  return views;
}

Result<> ArtifactView::remove_all(const Beneath& allocs, std::string_view alloc_id) {
  for (const ArtifactView& view : all_of(allocs, alloc_id)) STEPPE_TRY_VOID(view.unmount());
  return allocs.remove_tree(std::format("{}/{}", kViewsDirectory, alloc_id));
}

Result<> ArtifactView::remove_orphans(const Beneath& allocs) {
  for (const kernel::DirectoryEntry& entry : or_default(allocs.list(kViewsDirectory))) {
    const Result<kernel::FileInfo> alloc = allocs.stat(entry.name);
    if (!alloc.ok() && alloc.error().code() == Code::kNotFound) STEPPE_TRY_VOID(remove_all(allocs, entry.name));
  }
  return {};
}

Result<Beneath> ArtifactView::look_beneath(const Beneath& allocs, std::string_view alloc_id) {
  if (!std::ranges::any_of(all_of(allocs, alloc_id), &ArtifactView::is_mounted)) return allocs.sub(".");

  using kernel::DetachedMount;
  STEPPE_TRY(DetachedMount alone, DetachedMount::clone(allocs.fd(), allocs.name(), DetachedMount::Depth::kOne));
  return Beneath(alone.release(), allocs.name());
}

Result<Beneath> ArtifactView::add(const kernel::Fd& record, std::string_view directory) const {
  STEPPE_TRY_VOID(allocs_->make_directories(layers(), 0700));
  STEPPE_TRY(const Beneath own, allocs_->sub(layers()));
  for (const char* name : {"lower", "uses", "work"}) STEPPE_TRY_VOID(own.make_directories(name, 0700));

  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(record, "the artifact's record"));
  STEPPE_TRY(const Beneath uses, own.sub("uses"));
  STEPPE_TRY_VOID(link_file(record, uses, std::to_string(info.inode), {}));

  if (!is_shared()) directory.remove_prefix(std::min(directory.size(), std::string_view("local/").size()));
  const std::string path = std::format("lower/{}", directory);
  STEPPE_TRY_VOID(own.make_directories(path, 0777));
  return own.sub(path);
}

bool ArtifactView::is_mounted() const {
  const Result<kernel::Fd> top = allocs_->open_directory(mount_point());
  struct statfs about{};
  if (!top.ok() || ::fstatfs(top->get(), &about) != 0 || about.f_type != OVERLAYFS_SUPER_MAGIC) return false;

  // The node's own directory may be on an overlay.
  return or_default(kernel::stat_fd(*top, id_)).device != or_default(allocs_->stat(".")).device;
}

// The source names the allocation, so that its deleted files are found (kernel::add_deleted).
Result<> ArtifactView::mount() const {
  if (!exists()) return {};
  const std::lock_guard lock(view_mounts);
  if (is_mounted()) return {};

  // A power cut may have taken one of them. The task's artifacts are then fetched again.
  for (const char* name : {"/lower", "/work"}) STEPPE_TRY_VOID(allocs_->make_directories(layers() + name, 0700));
  STEPPE_TRY(const kernel::Fd lower, allocs_->open_directory(layers() + "/lower"));
  STEPPE_TRY(const kernel::Fd work, allocs_->open_directory(layers() + "/work"));
  STEPPE_TRY(const kernel::Fd upper, allocs_->open_directory(mount_point()));
  STEPPE_TRY(const uint64_t attributes, mount_attributes_of(upper));

  STEPPE_TRY(const kernel::DetachedMount overlay, kernel::DetachedMount::make("overlay",
                                                                              {{"source", id_.substr(0, id_.find('/'))},
                                                                               {"lowerdir", by_descriptor(lower.get())},
                                                                               {"upperdir", by_descriptor(upper.get())},
                                                                               {"workdir", by_descriptor(work.get())},
                                                                               {"index", "off"},
                                                                               {"redirect_dir", "on"},
                                                                               {"metacopy", "on"}},
                                                                              attributes));
  return overlay.attach(upper.get(), "");
}

Result<> ArtifactView::show(const std::stop_token& stop) const {
  if (mount().ok()) return {};

  STEPPE_TRY(const Beneath lower, allocs_->sub(layers() + "/lower"));
  STEPPE_TRY(const Beneath directory, allocs_->sub(mount_point()));
  STEPPE_TRY_VOID(copy_tree(lower, directory, ExistingFiles::kKeep, stop));
  return allocs_->remove_tree(layers());
}

Result<> ArtifactView::unmount() const {
  if (is_mounted()) STEPPE_TRY_VOID(kernel::unmount(*allocs_, mount_point()));
  if (is_mounted()) return {Code::kDenied, std::format("the artifacts in {} cannot be unmounted", mount_point())};
  return {};
}

Result<> ArtifactView::discard() const {
  if (!exists()) return {};
  STEPPE_TRY_VOID(unmount());

  STEPPE_TRY(const Beneath directory, allocs_->sub(mount_point()));
  STEPPE_TRY_VOID(for_each_directory(directory, remove_overlay_marks));
  return allocs_->remove_tree(layers());
}

Result<> ArtifactView::dissolve() const {
  STEPPE_TRY_VOID(mount());
  STEPPE_TRY(const Beneath directory, allocs_->sub(mount_point()));
  STEPPE_TRY_VOID(for_each_directory(directory, copy_up));

  STEPPE_TRY(const kernel::Fd top, directory.open(".", O_RDONLY | O_DIRECTORY));
  if (::syncfs(top.get()) != 0) return Error::from_errno(errno, "sync " + mount_point());
  return discard();
}

}  // namespace steppe::client

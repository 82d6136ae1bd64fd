#include "agent/volumes/archive/listing.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <format>

#include "agent/volumes/archive/attributes.h"
#include "init/sys/tree/file_content.h"
#include "init/sys/tree/tree_walk.h"

namespace steppe::volumes {
namespace {

constexpr size_t kMaxDevicesNamed = 5;

int64_t change_time(const struct stat& status) {
  return status.st_ctim.tv_sec * std::nano::den + status.st_ctim.tv_nsec;
}

struct Lister {
  const kernel::Beneath& volume;
  StatusReader statuses{volume};
  kernel::TreeWalk walk{{"."}};
  Listing listing = {};
  std::map<std::pair<uint64_t, uint64_t>, size_t> first_names = {};  // The key is a device and an inode.

  Result<> add_next() {
    ListedFile file{.path = walk.next()};
    if (!is_volume_data(file.path)) return {};

    STEPPE_TRY(const struct stat status, statuses.of(file.path));
    file.type = status.st_mode & S_IFMT;
    file.changed_ns = change_time(status);
    file.info = kernel::file_info(status);
    if (is_skipped(status, file.path, listing.left_out)) return {};

    if (S_ISDIR(file.type)) STEPPE_TRY_VOID(walk.enter(volume, file.path, kMostFiles));
    if (S_ISLNK(file.type)) {
      STEPPE_TRY(file.link, kernel::link_target(volume, file.path));
    }
    if (!S_ISDIR(file.type) && status.st_nlink > 1) {
      const auto [first, added] = first_names.try_emplace({status.st_dev, status.st_ino}, listing.files.size());
      file.hard_link = !added;
      if (file.hard_link) file.link = listing.files[first->second].path;
    }

    if (S_ISREG(file.type) && !file.hard_link) file.content_size = static_cast<uint64_t>(status.st_size);
    if (!file.hard_link) listing.disk_bytes += file.info.disk.count;
    listing.content_bytes += file.content_size;
    if (listing.content_bytes > INT64_MAX / 4) return {Code::kExhausted, file.path + " is too large"};
    listing.files.push_back(std::move(file));
    return {};
  }
};

}  // namespace

Result<struct stat> StatusReader::of(const std::string& path) {
  const size_t slash = path.rfind('/');
  const std::string_view directory = slash == std::string::npos ? "." : std::string_view(path).substr(0, slash);
  if (!opened_ || directory != directory_) {
    STEPPE_TRY(opened_, tree_.open_directory(directory));
    directory_ = directory;
  }

  struct stat status{};
  const char* name = path.c_str() + (slash == std::string::npos ? 0 : slash + 1);
  if (::fstatat(opened_.get(), name, &status, AT_SYMLINK_NOFOLLOW) != 0)
    return Error::from_errno(errno, "stat " + path);
  return status;
}

bool is_skipped(const struct stat& status, const std::string& path, std::vector<std::string>& named) {
  const bool is_device = S_ISCHR(status.st_mode) || S_ISBLK(status.st_mode);
  if (is_device && named.size() < kMaxDevicesNamed) named.push_back(path);
  return is_device || S_ISSOCK(status.st_mode);
}

Error volume_changed() {
  return {Code::kExists, "the volume changed while it was read: stop the job that writes to it"};
}

bool was_replaced(const Error& error) {
  const bool forbidden = error.sys_errno() == EACCES || error.sys_errno() == EPERM;
  return error.code() == Code::kNotFound || error.sys_errno() == ELOOP || (error.code() == Code::kDenied && !forbidden);
}

Result<Listing> list_volume(const kernel::Beneath& volume, Writers writers) {
  Lister lister{volume};
  STEPPE_TRY_VOID(lister.add_next());

  while (lister.walk.waiting() > 0) {
    if (lister.listing.files.size() + lister.walk.waiting() > kMostFiles)
      return Error(Code::kExhausted, std::format("the volume has more than {} files", kMostFiles));

    const Result<> added = lister.add_next();
    if (!added.ok() && !was_replaced(added.error())) return added.error();
    if (!added.ok() && writers == Writers::kStopped) return volume_changed();
  }
  return std::move(lister.listing);
}

Result<> check_as_listed(StatusReader& volume, const ListedFile& file) {
  const Result<struct stat> status = volume.of(file.path);
  if (!status.ok() && !was_replaced(status.error())) return status.error();
  if (!status.ok() || change_time(*status) != file.changed_ns) return volume_changed();
  return {};
}

}  // namespace steppe::volumes

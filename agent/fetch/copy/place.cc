#include "agent/fetch/copy/place.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

namespace steppe::copy {
namespace {

Result<kernel::Beneath> open_directory(const std::string& path) {
  open_how how{.flags = O_PATH | O_DIRECTORY | O_CLOEXEC, .mode = 0, .resolve = RESOLVE_NO_MAGICLINKS};
  kernel::Fd fd(static_cast<int>(::syscall(SYS_openat2, AT_FDCWD, path.c_str(), &how, sizeof how)));
  if (!fd) return Error::from_errno(errno, path);
  return kernel::Beneath(std::move(fd), path == "/" ? "" : path);
}

Result<Place> in_parent(std::filesystem::path path) {
  std::error_code failed;
  if (std::filesystem::is_symlink(path, failed)) {
    const std::filesystem::path target = std::filesystem::canonical(path, failed);
    if (failed) return Error::from_errno(failed.value(), path.string());
    path = target;
  }

  STEPPE_TRY(kernel::Beneath parent, open_directory(path.has_parent_path() ? path.parent_path().string() : "."));
  return Place{std::move(parent), name_of(path.string())};
}

}  // namespace

std::string name_of(std::string_view path) {
  while (path.ends_with('/')) path.remove_suffix(1);
  const std::string_view name = path.substr(path.rfind('/') + 1);
  return name.empty() || name == ".." ? "." : std::string(name);
}

Result<Place> find_source(const std::string& path) {
  if (Result<kernel::Beneath> directory = open_directory(path); directory.ok())
    return Place{*std::move(directory), "."};

  STEPPE_TRY(Place place, in_parent(path));
  STEPPE_TRY(const kernel::FileInfo info, place.directory.stat(place.name));
  if (info.type != kernel::FileType::kFile) return {Code::kInvalid, path + " is neither a file nor a directory"};
  return place;
}

Result<Place> find_destination(const std::string& path, const std::string& name) {
  Result<kernel::Beneath> directory = open_directory(path);
  if (directory.ok()) return Place{*std::move(directory), name_of(name)};
  return in_parent(path);
}

}  // namespace steppe::copy

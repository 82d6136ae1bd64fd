#include "agent/fetch/local_source.h"

#include <grp.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <format>

#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::client {
namespace {

template <class Open>
Result<kernel::Fd> open_as_nobody(Open open) {
  constexpr uid_t kNobodysId = 65534;
  if (::geteuid() != 0) return open();

  if (::setgroups(0, nullptr) != 0 || ::setegid(kNobodysId) != 0 || ::seteuid(kNobodysId) != 0)
    return Error::from_errno(errno, "become nobody");
  Result<kernel::Fd> file = open();
  if (::seteuid(0) != 0 || ::setegid(0) != 0) return Error::from_errno(errno, "become ourselves again");
  return file;
}

Result<std::string> place_of_descriptor(int fd) {
  std::error_code failed;
  std::string place = std::filesystem::read_symlink(std::format("/proc/self/fd/{}", fd), failed).string();
  if (failed) return Error(Code::kIo, "find a file's place: " + failed.message());
  return place;
}

std::string without_links(const std::string& path) {
  std::error_code failed;
  std::string real = std::filesystem::weakly_canonical(path, failed).string();
  if (failed) return path;
  return real;
}

// Returns the entry of `directory` that `path` lies in; "" if it lies elsewhere.
std::string entry_holding(const std::string& directory, const std::string& path) {
  if (directory.empty() || !path.starts_with(directory + "/")) return "";
  return path.substr(0, path.find('/', directory.size() + 1));
}

Result<> check_host_source(const std::string& place, const std::string& allocs, const std::string& own,
                           const ArtifactOrder& order) {
  if (!entry_holding(own, place).empty()) return {};
  if (!entry_holding(allocs, place).empty()) return {Code::kDenied, "the file belongs to another allocation"};

  const auto holds_it = [&](const std::string& path) {
    return path == "/" || kernel::path_lies_in(place, without_links(path));
  };
  if (std::ranges::any_of(order.allowed_paths, holds_it)) return {};
  return {Code::kDenied,
          "files of the host are not allowed as artifacts on this node "
          "(client { artifact { allowed_paths = [\"DIRECTORY\"] } } allows them)"};
}

}  // namespace

Result<kernel::Fd> open_local_source(const std::string& path, const kernel::Beneath& task_dir,
                                     const ArtifactOrder& order) {
  const std::string allocs = order.alloc_dir.empty() ? "" : without_links(order.alloc_dir);
  const std::string wanted = without_links(path);
  STEPPE_TRY(const std::string task, place_of_descriptor(task_dir.fd()));

  // The allocation's own directory is closed to that user, so the search starts below it.
  const std::string own = entry_holding(allocs, task);
  if (const std::string part = entry_holding(own, wanted); !part.empty() && part != wanted) {
    STEPPE_TRY(const kernel::Beneath alloc, kernel::Beneath::at(own));
    STEPPE_TRY(const kernel::Beneath tree, alloc.sub(part.substr(own.size() + 1)));
    return open_as_nobody([&] { return tree.open_file(wanted.substr(part.size() + 1)); });
  }

  // The first check hides whether a forbidden file exists, and the second finds a link that was swapped in.
  STEPPE_TRY_VOID(check_host_source(wanted, allocs, own, order).wrap("file://" + path));
  STEPPE_TRY(kernel::Fd file, open_as_nobody([&] { return kernel::open_ordinary_file(path); }));
  STEPPE_TRY(const std::string opened, place_of_descriptor(file.get()));
  STEPPE_TRY_VOID(check_host_source(opened, allocs, own, order).wrap("file://" + path));
  return file;
}

}  // namespace steppe::client

#include "drivers/isolate/command_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <format>
#include <optional>
#include <string_view>

#include "drivers/isolate/script_faults.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::isolate {
namespace {

using drivers::TaskConfig;
using kernel::Fd;

constexpr mode_t kRunnable = 0555;

struct Place {
  const Fd* directory;
  std::string_view path;
};

std::optional<std::string_view> below(std::string_view path, std::string_view directory) {
  if (directory.empty() || !path.starts_with(directory) || path.size() <= directory.size() + 1) return std::nullopt;
  if (path[directory.size()] != '/') return std::nullopt;
  return path.substr(directory.size() + 1);
}

std::optional<Place> place_of(const TaskConfig& config, std::string_view path, PathsOf paths) {
  if (paths == PathsOf::kHost) {
    if (const auto rest = below(path, config.task_dir_path)) return Place{&config.task_dir, *rest};
    if (const auto rest = below(path, config.alloc_dir_path)) return Place{&config.alloc_dir, *rest};
    return std::nullopt;
  }
  const std::pair<std::string_view, const Fd*> own[] = {
      {"/local", &config.local_dir}, {"/alloc", &config.alloc_dir}, {"/tmp", &config.tmp_dir}};
  for (const auto& [name, directory] : own) {
    if (const auto rest = below(path, name); rest && directory->valid()) return Place{directory, *rest};
  }
  if (!path.starts_with('/') || path.size() < 2) return std::nullopt;
  return Place{&config.task_dir, path.substr(1)};
}

Result<Fd> find_script(const TaskConfig& config, const std::string& path, PathsOf paths) {
  if (paths == PathsOf::kHost)
    return kernel::open_host(path.starts_with('/') ? path : config.task_dir_path + "/" + path, O_PATH);

  const std::string absolute = path.starts_with('/') ? path : "/" + path;
  const auto place = place_of(config, absolute, paths);
  if (!place || !place->directory->valid()) return Error(Code::kNotFound, "it is not in the task's directories");

  STEPPE_TRY(Fd directory, place->directory->duplicate());
  return kernel::Beneath(std::move(directory), "the task's directory", kernel::Beneath::Links::kFollow)
      .open(place->path, O_PATH);
}

}  // namespace

Result<std::string> check_scripts(const TaskConfig& config, std::span<const std::string> candidates,
                                  const std::vector<std::string>& arguments, PathsOf paths,
                                  std::vector<std::string>& warnings) {
  for (const std::string& path : script_arguments(arguments)) {
    if (const Result<Fd> file = find_script(config, path, paths); file.ok())
      STEPPE_TRY_VOID(check_line_ends(*file, path, ScriptUse::kArgument, warnings));
  }

  for (const std::string& path : candidates) {
    const Result<Fd> file = find_script(config, path, paths);
    if (!file.ok()) continue;

    const std::string_view name = below(path, config.task_dir_path).value_or(path);
    STEPPE_TRY_VOID(check_line_ends(*file, name, ScriptUse::kCommand, warnings));
    return missing_interpreter(*file);
  }
  return std::string();
}

Result<> make_executable(const TaskConfig& config, std::span<const std::string> candidates, PathsOf paths) {
  for (const std::string& candidate : candidates) {
    const auto place = place_of(config, candidate, paths);
    if (!place || !place->directory->valid()) continue;
    STEPPE_TRY(Fd directory, place->directory->duplicate());
    const kernel::Beneath tree(std::move(directory), "the task's directory", kernel::Beneath::Links::kFollow);
    const auto file = tree.open_file(place->path);
    struct stat st;
    if (!file.ok() || ::fstat(file->get(), &st) != 0) continue;
    if ((st.st_mode & kRunnable) == kRunnable || st.st_nlink != 1) return {};
    if (::fchmod(file->get(), (st.st_mode & 07777) | kRunnable) != 0) {
      return Error::from_errno(errno, std::format("make {} executable", candidate));
    }
    return {};
  }
  return {};
}

}  // namespace steppe::isolate

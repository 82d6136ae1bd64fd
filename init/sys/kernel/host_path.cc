#include "init/sys/kernel/host_path.h"

#include <filesystem>
#include <optional>

namespace steppe::kernel {
namespace {

struct SystemPath {
  std::string_view path;
  std::string_view preferred = {};  // where a machine has it, if that is another place
};

constexpr SystemPath kSystemPaths[] = {
    {"/etc/ssl/certs", "/run/steppe/trust"},  // with the authorities of the `ca` block
    {"/etc/pki/tls/certs/ca-bundle.crt", "/run/steppe/trust/ca-certificates.crt"},
    {"/usr/share/ca-certificates"},
    {"/usr/share/zoneinfo"},
    {"/etc/machine-id"},
    {"/var/lib/dbus/machine-id", "/etc/machine-id"},
    {"/lib/modules"},
    {"/usr/lib/modules"},
    {"/lib/firmware"},
    {"/usr/lib/firmware"},
    {"/etc/os-release"},
    {"/usr/lib/os-release"},
    {"/etc/hostname"},
    {"/etc/hosts"},
    {"/etc/resolv.conf"},
    {"/etc/passwd"},
    {"/etc/group"},
};

bool path_exists(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

std::optional<HostPlace> system_place(const std::string& path) {
  using enum HostPlace::Kind;
  // A machine's time is UTC, as a container's is without these.
  if (path == "/etc/localtime" || path == "/etc/timezone") return HostPlace{kAbsent, path};
  if (path == "/etc/ssl") return HostPlace{path_exists(path) ? kSystem : kAbsent, path};

  for (const SystemPath& system : kSystemPaths) {
    if (!path_lies_in(path, system.path)) continue;

    const std::string preferred = std::string(system.preferred) + path.substr(system.path.size());
    if (!system.preferred.empty() && path_exists(preferred)) return HostPlace{kSystem, preferred};
    if (path_exists(path)) return HostPlace{kSystem, path};
    // Something of the job's own, such as /etc/ssl/certs/shop, is data.
    if (path == system.path) return HostPlace{kAbsent, path};
  }
  return std::nullopt;
}

}  // namespace

bool holds_data(const std::string& path) {
  constexpr int kMostDirectories = 64;
  std::error_code failed;
  if (!std::filesystem::is_directory(path, failed)) return path_exists(path);

  int seen = 0;
  for (std::filesystem::recursive_directory_iterator at(path, failed), end; !failed && at != end;
       at.increment(failed)) {
    if (at->is_symlink(failed) || !at->is_directory(failed) || ++seen > kMostDirectories) return true;
  }
  return static_cast<bool>(failed);
}

bool path_lies_in(std::string_view path, std::string_view directory) {
  return path.starts_with(directory) && (path.size() == directory.size() || path[directory.size()] == '/');
}

HostPlace place_host_path(const std::string& root, const std::string& written, NamedBy named_by) {
  std::string path = std::filesystem::path(written).lexically_normal();
  if (path.size() > 1 && path.ends_with('/')) path.pop_back();
  HostPlace mapped{HostPlace::Kind::kData, root + path};

  if (const std::optional<HostPlace> system = system_place(path)) return holds_data(mapped.path) ? mapped : *system;
  if (named_by == NamedBy::kJob) return mapped;

  const bool stays = path_lies_in(path, root) || (path_exists(path) && (holds_data(path) || !holds_data(mapped.path)));
  return stays ? HostPlace{HostPlace::Kind::kData, path} : mapped;
}

}  // namespace steppe::kernel

#include "agent/main/host_file_settings.h"

#include <sys/stat.h>

#include <format>

#include "drivers/isolate/account.h"
#include "init/base/ids.h"
#include "init/base/or_default.h"
#include "init/sys/access/directory_users.h"

namespace steppe::agent {

Result<> read_host_file_settings(const config::AgentConfig& config, Settings& settings) {
  if (!config.client.enabled) return {};

  const auto& paths = config.client.artifact.allowed_paths;
  for (const std::string& path : paths) {
    if (!path.starts_with('/'))
      return {Code::kInvalid, std::format("client.artifact.allowed_paths: \"{}\" is not an absolute path", path)};
  }
  if (config.acl.enabled || !paths.empty()) settings.artifact.allowed_paths.assign(paths.begin(), paths.end());

  const bool allowed = settings.exec_plugin.allow_protected_files.value_or(!config.acl.enabled);
  settings.exec_plugin.allow_protected_files = allowed;
  settings.java_plugin.allow_protected_files = allowed;

  for (const std::string& user : config.client.alloc_dir_users) {
    STEPPE_TRY(const kernel::Beneath etc, kernel::Beneath::at("/etc", kernel::Beneath::Links::kFollow));
    STEPPE_TRY(const isolate::Account account, isolate::resolve_account(etc, user).wrap("client.alloc_dir_users"));
    settings.alloc_dir_users.push_back(account.uid);
  }
  return {};
}

Result<> restrict_data_directories(const Settings& settings) {
  for (const std::string& path : {settings.data_dir, settings.alloc_dir}) {
    struct stat found{};
    if (::stat(path.c_str(), &found) != 0 || ::chmod(path.c_str(), found.st_mode & 0711) != 0)
      return Error::from_errno(errno, "chmod " + path);
  }

  // A log shipper has to list the allocations.
  STEPPE_TRY_VOID(kernel::admit_users(settings.alloc_dir, settings.alloc_dir_users).wrap("client.alloc_dir_users"));
  STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at(settings.alloc_dir));
  STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, root.list("", SIZE_MAX));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (entry.type != kernel::FileType::kDirectory || !Uuid::parse(entry.name).ok()) continue;
    if ((or_default(root.stat(entry.name)).mode & S_IRWXO) == 0)
      STEPPE_TRY_VOID(kernel::admit_users(settings.alloc_dir + "/" + entry.name, settings.alloc_dir_users));
  }
  return {};
}

}  // namespace steppe::agent

#include "drivers/api/plugin_options.h"

#include <algorithm>

#include "init/base/text.h"
#include "init/sys/kernel/capabilities.h"

namespace steppe::drivers {

Result<ExecOptions> ExecOptions::parse(const ConfigMap& config) {
  ConfigReader read(config, "exec plugin");
  ExecOptions out;
  out.default_pid_mode = read.choice("default_pid_mode", {"private", "host"}, "private");
  out.default_ipc_mode = read.choice("default_ipc_mode", {"private", "host"}, "private");
  out.allow_host_modes = read.boolean("allow_host_modes", false);
  const bool protected_files = read.boolean("allow_protected_files", false);
  if (config.contains("allow_protected_files")) out.allow_protected_files = protected_files;
  out.allow_caps = read.text_list("allow_caps");
  out.denied_host_uids = read.text("denied_host_uids");
  out.denied_host_gids = read.text("denied_host_gids");
  out.task_root = read.text("task_root");
  out.task_root_directory = read.text("task_root_directory");
  out.task_roots = read.text("task_roots");
  if (!out.task_root.empty() && !out.task_root.starts_with('/')) read.reject("task_root", "must be the absolute path of a squashfs or erofs image or of a directory");
  if (!out.task_roots.empty() && !out.task_roots.starts_with('/')) read.reject("task_roots", "must be the absolute path of a directory");
  const bool leaves = out.task_root_directory.starts_with('/') || std::ranges::contains(split(out.task_root_directory, '/'), std::string_view(".."));
  if (leaves) read.reject("task_root_directory", "must be the path of a directory in the image");
  if (read.boolean("no_pivot_root", false)) read.reject("no_pivot_root", "is not offered: a chroot can be left (mount the root with pivot_root instead)");
  for (const std::string& name : out.allow_caps) {
    if (const auto known = kernel::capability_from_name(name); !known.ok()) read.reject("allow_caps", known.error().message());
  }
  STEPPE_TRY_VOID(read.finish());
  return out;
}

Result<RawExecOptions> RawExecOptions::parse(const ConfigMap& config) {
  ConfigReader read(config, "raw_exec plugin");
  RawExecOptions out;
  out.enabled = read.boolean("enabled", false);
  out.denied_host_uids = read.text("denied_host_uids");
  out.denied_host_gids = read.text("denied_host_gids");
  out.denied_envvars = read.text_list("denied_envvars");
  read.ignore("no_cgroups");
  STEPPE_TRY_VOID(read.finish());
  return out;
}

Result<ExecOptions> java_options(const ConfigMap& config, ExecOptions of_exec) {
  ConfigReader read(config, "java plugin");
  of_exec.default_pid_mode = read.choice("default_pid_mode", {"private", "host"}, of_exec.default_pid_mode);
  of_exec.default_ipc_mode = read.choice("default_ipc_mode", {"private", "host"}, of_exec.default_ipc_mode);
  if (auto caps = read.text_list("allow_caps"); !caps.empty()) of_exec.allow_caps = std::move(caps);
  for (const std::string& name : of_exec.allow_caps) {
    if (const auto known = kernel::capability_from_name(name); !known.ok()) read.reject("allow_caps", known.error().message());
  }
  STEPPE_TRY_VOID(read.finish());
  return of_exec;
}

Result<QemuOptions> QemuOptions::parse(const ConfigMap& config) {
  ConfigReader read(config, "qemu plugin");
  const QemuOptions out{read.text_list("image_paths"), read.text_list("args_allowlist"), read.text_list("emulators_allowlist")};
  STEPPE_TRY_VOID(read.finish());
  return out;
}

}  // namespace steppe::drivers

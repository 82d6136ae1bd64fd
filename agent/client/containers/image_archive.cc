#include "agent/client/containers/image_archive.h"

#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {

Result<kernel::Fd> open_image_archive(const drivers::ContainerOptions& options, const std::string& task_dir,
                                      const std::string& path) {
  const auto beneath = [&](const std::string& directory) -> Result<kernel::Fd> {
    STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory, kernel::Beneath::Links::kFollow));
    return tree.open_file(path.substr(path.starts_with('/') ? 1 : 0));
  };
  if (!path.starts_with('/') || path.starts_with("/local/") || path.starts_with("/secrets/")) return beneath(task_dir);
  if (path.starts_with("/alloc/")) return beneath(task_dir + "/..");

  if (!options.allow_host_paths) {
    return {Code::kDenied,
            path + " is outside the allocation: that needs volumes { enabled = true } in the node's plugin"};
  }
  return options.host_path_root.empty() ? kernel::open_ordinary_file(path) : beneath(options.host_path_root);
}

}  // namespace steppe::client

#pragma once

#include <map>
#include <string>
#include <vector>

#include "drivers/isolate/task_root.h"

namespace steppe::isolate {

// Shows a directory of the host as its user nobody may read it, whatever the user and the capabilities of the task.
//
// An overlayfs reaches its layers with the credentials of whoever mounted it (Documentation/filesystems/overlayfs.rst,
// "Permission model"), so it is mounted as nobody. It caches names, so each task gets a new one.
struct PublicView {
  kernel::DetachedMount top;
  // Holds the mounts below it that this user can reach. That of a file is not valid: the template's own is used.
  std::map<std::string, kernel::DetachedMount> below = {};
};
using PublicViews = std::map<std::string, PublicView, std::less<>>;  // by the entry's destination

// Makes a view of each entry that default_chroot_env() has. Other entries were named by the node's owner.
Result<PublicViews> make_public_views(const TemplateRoot& base);

}  // namespace steppe::isolate

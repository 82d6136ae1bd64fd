#include "drivers/oci/tool_image.h"

#include <stdlib.h>
#include <sys/mount.h>

#include <cerrno>

#include "drivers/oci/file_systems.h"

namespace steppe::oci {
namespace {

struct ToolImage {
  ToolImage(kernel::Beneath in, std::string directory) : scratch(std::move(in)), name(std::move(directory)) {}
  ~ToolImage() {
    mount.reset();
    (void)scratch.remove_tree(name);  // what stays goes with the attempt
  }

  kernel::Beneath scratch;
  std::string name;
  kernel::Fd mount;
};

}  // namespace

Result<std::shared_ptr<const kernel::Fd>> mount_tool_image(const std::vector<std::string>& layers,
                                                           const std::string& scratch) {
  STEPPE_TRY(kernel::Beneath parent, kernel::Beneath::at(scratch));
  std::string path = scratch + "/debug-XXXXXX";
  if (::mkdtemp(path.data()) == nullptr) return Error::from_errno(errno, "make a layer for the debug image");
  const auto image = std::make_shared<ToolImage>(std::move(parent), path.substr(scratch.size() + 1));

  STEPPE_TRY(const kernel::Beneath directory, image->scratch.sub(image->name));
  STEPPE_TRY(kernel::DetachedMount mount, make_overlay(layers, directory, MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV));

  image->mount = mount.release();
  return std::shared_ptr<const kernel::Fd>(image, &image->mount);
}

}  // namespace steppe::oci

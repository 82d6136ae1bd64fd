#include "agent/client/fingerprint/device_listing.h"

#include <set>
#include <utility>

#include "agent/model/devices/device_files.h"
#include "agent/schema/node.pb.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

bool note_device_files(schema::Node& node) {
  const Result<kernel::Beneath> dev = kernel::Beneath::at("/dev");
  if (!dev.ok()) return false;

  std::set<std::string> names;
  for (const kernel::DirectoryEntry& entry : or_default(dev->list("")))
    names.insert(model::listed_device_file("/dev/" + entry.name));
  names.erase("");
  if (names.empty()) return node.mutable_attributes()->erase(model::kDeviceFilesAttribute) != 0;

  const std::string listed = join({names.begin(), names.end()}, ",");
  return std::exchange((*node.mutable_attributes())[model::kDeviceFilesAttribute], listed) != listed;
}

}  // namespace steppe::client

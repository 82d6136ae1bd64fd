#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/lib/resolver/resolver.h"
#include "init/base/secret.h"

namespace steppe::client {

// A `mount` block of the client's configuration: a further disk, or a share.
struct MountSettings {
  std::string device, serial, label;  // of a disk. Beside one of the others, `label` names what `format` makes
  std::string nfs, smb;  // "host:/export", "//host/share"
  std::string username;
  Secret password;
  std::vector<std::string> options;
  std::string path;  // that containers bind; "": none
  bool format = false, read_only = false;
};

struct VolumeSettings {
  // Absolute. They are made when they are first needed.
  std::string volumes_dir, plugin_dir, records_dir, csi_dir;
  std::string named_dir;  // It holds the named volumes of containers as NAMESPACE/NAME.
  std::string host_path_root;  // beneath which containers' host paths lie; "": the host's own
  bool allow_host_paths = false;  // containers may bind them
  std::vector<std::string> own_dirs = {};  // They hold the agent's state, and are nobody's host path.
  std::map<std::string, MountSettings> mounts;
  resolver::CatalogLookup catalog = {};  // for the names of file servers
};

}  // namespace steppe::client

#pragma once

#include <set>
#include <string>
#include <vector>

#include "agent/compose/interpolation.h"
#include "agent/compose/yaml_tree.h"
#include "init/base/bytes.h"

namespace steppe::compose {

inline constexpr Bytes kMaxFileSize = Bytes::mib(1);

// The user's files, by absolute paths.
class Files {
 public:
  // A folder counts as empty if it has only files such as .gitkeep.
  enum class Kind : uint8_t { kMissing, kFile, kEmptyFolder, kFolder };

  virtual ~Files() = default;
  virtual Result<std::string> read(const std::string& path) = 0;
  virtual Kind kind(const std::string& path) = 0;

  struct Access {
    uint32_t mode = 0444, uid = 0, gid = 0;
  };
  virtual Access access(const std::string&) { return {}; }

  bool is_file(const std::string& path) { return kind(path) == Kind::kFile; }
};

struct LoadOptions {
  std::string working_directory;
  std::vector<std::string> files;  // none: compose.yaml or its kin, here or above, and its override
  std::vector<std::string> env_files;  // none: .env
  std::vector<std::string> profiles;
  std::string name;
  std::string project_directory;
  Variables environment;
  std::vector<std::string> services;  // whose profiles are active too
  std::set<std::string> deployed_tasks = {};  // Their services stay in the project, whatever their profiles.
};

// What `docker compose config` would print: one tree in the long forms, with the services of the active profiles. Each
// service's env_file and label_file are in its environment and labels.
struct Project {
  std::string name;
  std::string directory;
  Node root;
  Variables variables;  // of the environment and .env
  std::vector<std::string> notes;
  bool is_named_by_folder = false;
  std::vector<std::string> files;  // the paths of those that were merged
  // The entries of .env that the project has looked up, each once and with its last value, in the order of the file.
  std::vector<EnvEntry> looked_up;
  std::set<std::string> inactive_tasks = {};  // of the services that were left out for their profiles
  LoadOptions loaded_with = {};
};

// kNotFound if there is no Compose file. Other errors begin with a file and a line.
Result<Project> load_project(const LoadOptions& options, Files& files);

}  // namespace steppe::compose

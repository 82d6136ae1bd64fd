#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/isolate/plan_builder.h"
#include "init/sys/kernel/fd.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::oci {

// A container's mounts while they are still detached, and the steps of the plan that attach them. Targets are resolved
// here as they will be in the container, with symbolic links followed inside its root. The plan names the resulting
// path and follows no link, so a link that is swapped in meanwhile fails the start (CVE-2021-30465).
class MountTree {
 public:
  // `root` is attached in the executor's template namespace. The plan and `keep` outlive this.
  MountTree(isolate::PlanBuilder& plan, std::vector<kernel::Fd>& keep, kernel::DetachedMount root);

  int root() const { return mounts_.at(""); }
  // Mounts at `target`, which is made if it is missing.
  Result<> attach(kernel::DetachedMount mount, std::string_view target);
  // Mounts a new file system in the container's own namespaces. Nothing can be made below it.
  Result<> mount_inside(const char* type, std::string_view target, uint64_t attributes, const char* options = "");
  // Moves a mount of the template, by its path there, over something that exists.
  void move_from_template(const std::string& from, const std::string& target);

  // What `path` leads to, as O_PATH. With `create`, missing directories are made.
  enum class Missing : uint8_t { kFail, kMakeDirectory, kMakeFile };
  struct Found {
    std::string path;  // without links and leading slash
    kernel::Fd fd;     // invalid below a mount_inside()
  };
  Result<Found> resolve(std::string_view path, Missing missing) const;
  bool is_mount_point(const Found& place) const { return mounts_.contains(place.path); }
  // A regular file's content; "" when there is none.
  Result<std::string> read(std::string_view path) const;

 private:
  void cover(const std::string& path, int fd);

  isolate::PlanBuilder& plan_;
  std::vector<kernel::Fd>& keep_;
  std::map<std::string, int> mounts_;  // by path; -1: made inside the container
};

}  // namespace steppe::oci

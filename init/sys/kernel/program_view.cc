#include "init/sys/kernel/program_view.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <format>
#include <map>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/image_mount.h"
#include "init/sys/kernel/own_thread.h"

namespace steppe::kernel {
namespace {

using ViewTrees = std::map<std::string, DetachedMount>;  // by their name in the root

// Covered by a tmpfs in the new namespace alone. No source lies below it.
constexpr const char* kViewStage = "/sys";

constexpr std::string_view kHostTrees[] = {"dev", "proc", "sys", "run", "tmp", "data", "state", "efi"};
constexpr std::string_view kProgramTrees[] = {"bin", "sbin", "lib", "lib64", "usr", "etc"};
constexpr std::string_view kUsualDataTrees[] = {"home", "media", "mnt", "opt", "root", "srv", "var"};

Result<DetachedMount> clone_tree(const std::string& path, DetachedMount::Depth depth) {
  STEPPE_TRY(const Fd directory, open_host(path, O_PATH | O_DIRECTORY));
  return DetachedMount::clone(directory.get(), path, depth);
}

Result<ViewTrees> clone_host_trees(const std::string& host_paths) {
  std::map<std::string, std::string> sources;
  std::error_code ignored;  // a full disk leaves the view without these
  for (const std::string_view name : kUsualDataTrees)
    std::filesystem::create_directories(std::format("{}/{}", host_paths, name), ignored);
  if (const Result<Beneath> data = Beneath::at(host_paths); data.ok()) {
    for (const auto& [name, type] : or_default(data->list(""))) {
      if (type == FileType::kDirectory && !std::ranges::contains(kProgramTrees, name))
        sources[name] = std::format("{}/{}", host_paths, name);
    }
  }
  for (const std::string_view name : kHostTrees) sources[std::string(name)] = std::format("/{}", name);

  ViewTrees trees;
  for (const auto& [name, path] : sources) {
    if (::access(path.c_str(), F_OK) != 0) continue;
    STEPPE_TRY(trees[name], clone_tree(path, DetachedMount::Depth::kRecursive));
  }
  return trees;
}

// Mounts the overlay at kViewStage/root. With `trees`, the host's root is the lowest layer and they get mount points.
Result<Fd> stage_program_root(const ProgramSources& sources, const ViewTrees& trees) {
  STEPPE_TRY_VOID(make_private());
  Result<DetachedMount> image = clone_tree(sources.image, DetachedMount::Depth::kOne);
  if (!image.ok()) image = mount_image(sources.image, MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV);
  if (!image.ok()) return std::move(image).error();

  if (::mount("stage", kViewStage, "tmpfs", 0, "mode=755") != 0) return Error::from_errno(errno, "mount a tmpfs");
  STEPPE_TRY(const Beneath stage, Beneath::at(kViewStage));
  for (const char* name : {"image", "points", "root"}) STEPPE_TRY_VOID(stage.make_directories(name, 0755));
  for (const auto& [name, tree] : trees) STEPPE_TRY_VOID(stage.make_directories("points/" + name, 0755));
  STEPPE_TRY_VOID(image->attach(stage.fd(), "image"));

  std::vector<std::string> layers = program_layers(sources.extensions);
  layers.push_back(std::format("{}/image/{}", kViewStage, sources.directory));
  STEPPE_TRY_VOID(open_host(layers.back() + "/usr", O_PATH).wrap("the image has no task root"));
  if (!trees.empty()) layers.insert(layers.end(), {std::format("{}/points", kViewStage), "/"});

  const std::string root = std::format("{}/root", kViewStage), options = "lowerdir=" + join(layers, ":");
  if (::mount("programs", root.c_str(), "overlay", MS_RDONLY | MS_NOSUID | MS_NODEV, options.c_str()) != 0)
    return Error::from_errno(errno, "mount the task root with " + options);
  return open_host(root, O_PATH | O_DIRECTORY);
}

Result<> unshare_mounts() {
  return ::unshare(CLONE_NEWNS | CLONE_FS) == 0 ? Result<>() : Error::from_errno(errno, "make a mount namespace");
}

}  // namespace

std::optional<ProgramSources> machine_programs() {
  ProgramSources sources{"/run/steppe/image", "tasks", "/run/steppe/extensions", "/data/host"};
  return ::access(sources.image.c_str(), F_OK) == 0 ? std::optional(std::move(sources)) : std::nullopt;
}

std::vector<std::string> program_layers(const std::string& extensions) {
  const Result<Beneath> all = Beneath::at(extensions);
  if (!all.ok()) return {};

  std::vector<std::string> layers;
  for (const DirectoryEntry& entry : or_default(all->list(""))) {
    if (all->stat(entry.name + "/tasks/usr").ok()) layers.push_back(std::format("{}/{}/tasks", extensions, entry.name));
  }
  return layers;
}

Result<DetachedMount> mount_program_root(const ProgramSources& sources) {
  const auto make = [&]() -> Result<DetachedMount> {
    STEPPE_TRY_VOID(unshare_mounts());
    STEPPE_TRY(const Fd root, stage_program_root(sources, {}));
    return DetachedMount::clone(root.get(), "the task root", DetachedMount::Depth::kOne);
  };

  return on_own_thread(make);
}

Result<> enter_program_view(const ProgramSources& sources) {
  // Cloned while they are still shared, the trees stay peers of the host's.
  STEPPE_TRY(const ViewTrees trees, clone_host_trees(sources.host_paths));
  STEPPE_TRY_VOID(unshare_mounts());
  STEPPE_TRY(const Fd root, stage_program_root(sources, trees));

  for (const auto& [name, tree] : trees) STEPPE_TRY_VOID(tree.attach(root.get(), name));
  return pivot_into(root);
}

Result<> in_program_view(const ProgramSources& sources, const std::function<void()>& work) {
  return on_own_thread([&] {
    Result<> entered = enter_program_view(sources);
    if (entered.ok()) work();
    return entered;
  });
}

Result<Fd> make_program_view(const ProgramSources& sources) {
  Result<Fd> view = Fd();
  STEPPE_TRY_VOID(in_program_view(sources, [&] { view = open_host("/proc/thread-self/ns/mnt", O_RDONLY); }));
  return view;
}

}  // namespace steppe::kernel

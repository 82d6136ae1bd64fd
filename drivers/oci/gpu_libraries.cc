#include "drivers/oci/gpu_libraries.h"

#include "drivers/oci/loader_cache.h"

namespace steppe::oci {
namespace {

#if defined(__aarch64__)
constexpr const char* kMultiarchLibraries = "/usr/lib/aarch64-linux-gnu";
#else
constexpr const char* kMultiarchLibraries = "/usr/lib/x86_64-linux-gnu";
#endif

using GpuFiles = std::map<std::string, std::string>;  // name -> path in the container

GpuFiles gpu_files_in(const Start& start, const std::string& directory) {
  const std::string prefix = "/usr/local/nvidia/" + directory + "/";
  GpuFiles files;
  for (const drivers::Mount& mount : start.task.mounts) {
    if (mount.destination.starts_with(prefix)) files[mount.destination.substr(prefix.size())] = mount.destination;
  }
  return files;
}

Result<kernel::Beneath> image_directory(const MountTree& tree, const std::string& path) {
  STEPPE_TRY(MountTree::Found found, tree.resolve(path, MountTree::Missing::kMakeDirectory).wrap(path));
  return kernel::Beneath(std::move(found.fd), path);
}

Result<> link_gpu_files(const MountTree& tree, const std::string& path, const GpuFiles& files) {
  if (files.empty()) return {};

  STEPPE_TRY(const kernel::Beneath directory, image_directory(tree, path));
  for (const auto& [name, target] : files) {
    STEPPE_TRY_VOID(directory.remove_tree(name));  // the image's own is of another driver
    STEPPE_TRY_VOID(directory.symlink(target, name));
  }
  return {};
}

// Debian's, Red Hat's, or what every other loader searches.
std::string library_directory(const MountTree& tree) {
  if (tree.resolve(kMultiarchLibraries, MountTree::Missing::kFail).ok()) return kMultiarchLibraries;
  return tree.resolve("/usr/lib64/libc.so.6", MountTree::Missing::kFail).ok() ? "/usr/lib64" : "/usr/lib";
}

Result<> write_image_file(const MountTree& tree, const std::string& path, std::string_view name,
                          std::string_view content) {
  STEPPE_TRY(const kernel::Beneath directory, image_directory(tree, path));
  return directory.write(name, as_bytes(content), 0644);
}

}  // namespace

Result<> announce_gpu_libraries(const Start& start, const MountTree& tree) {
  const GpuFiles libraries = gpu_files_in(start, "lib64");
  if (libraries.empty()) return {};

  STEPPE_TRY_VOID(link_gpu_files(tree, library_directory(tree), libraries));
  STEPPE_TRY_VOID(link_gpu_files(tree, "/usr/bin", gpu_files_in(start, "bin")));
  STEPPE_TRY_VOID(link_gpu_files(tree, "/etc/vulkan/icd.d", gpu_files_in(start, "vulkan")));
  if (libraries.contains("libnvidia-opencl.so.1"))
    STEPPE_TRY_VOID(write_image_file(tree, "/etc/OpenCL/vendors", "nvidia.icd", "libnvidia-opencl.so.1\n"));

  const std::string cache = add_to_loader_cache(tree.read("/etc/ld.so.cache").value_or(""), libraries);
  return cache.empty() ? Result<>() : write_image_file(tree, "/etc", "ld.so.cache", cache);
}

}  // namespace steppe::oci

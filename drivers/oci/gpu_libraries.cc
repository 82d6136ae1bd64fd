#include "drivers/oci/gpu_libraries.h"

#include <algorithm>
#include <format>

#include "drivers/api/cuda_requirements.h"
#include "drivers/oci/loader_cache.h"

namespace steppe::oci {
namespace {

#if defined(__aarch64__)
constexpr const char* kMultiarchLibraries = "/usr/lib/aarch64-linux-gnu";
#else
constexpr const char* kMultiarchLibraries = "/usr/lib/x86_64-linux-gnu";
#endif

constexpr const char* kImageCompatibility = "/usr/local/cuda/compat";
constexpr std::string_view kEglVendor =
    R"({"file_format_version": "1.0.0", "ICD": {"library_path": "libEGL_nvidia.so.0"}})";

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

// Returns the image's own libraries of the driver, if they are newer than the node's and the cards take them.
Result<GpuFiles> newer_libraries(const Start& start, const MountTree& tree) {
  const std::string key = std::format("{}=", cuda::kCompatibilityVariable);
  const auto entry = std::ranges::find_if(start.task.env, [&](const std::string& one) { return one.starts_with(key); });
  Result<MountTree::Found> found = tree.resolve(kImageCompatibility, MountTree::Missing::kFail);
  if (entry == start.task.env.end() || !found.ok()) return GpuFiles();

  STEPPE_TRY(const auto listed, kernel::Beneath(std::move(found->fd), kImageCompatibility).list(".", 1000));
  GpuFiles files;
  bool is_newer = false;
  for (const kernel::DirectoryEntry& file : listed) {
    if (file.name.starts_with("lib") && file.name.contains(".so"))
      files[file.name] = std::format("{}/{}", kImageCompatibility, file.name);
    is_newer = is_newer || cuda::is_newer_library(file.name, std::string_view(*entry).substr(key.size()));
  }
  return is_newer ? files : GpuFiles();
}

Result<> link_compatibility_folder(const MountTree& tree) {
  const std::string_view link = cuda::kCompatibilityLink;
  const size_t slash = link.rfind('/');
  return link_gpu_files(tree, std::string(link.substr(0, slash)),
                        {{std::string(link.substr(slash + 1)), kImageCompatibility}});
}

}  // namespace

Result<> announce_gpu_libraries(const Start& start, const MountTree& tree) {
  GpuFiles of_node = gpu_files_in(start, "lib64");
  if (of_node.empty()) return {};

  STEPPE_TRY(GpuFiles libraries, newer_libraries(start, tree));
  if (!libraries.empty()) STEPPE_TRY_VOID(link_compatibility_folder(tree));
  libraries.merge(of_node);

  STEPPE_TRY_VOID(link_gpu_files(tree, library_directory(tree), libraries));
  STEPPE_TRY_VOID(link_gpu_files(tree, "/usr/bin", gpu_files_in(start, "bin")));
  STEPPE_TRY_VOID(link_gpu_files(tree, "/etc/vulkan/icd.d", gpu_files_in(start, "vulkan")));
  STEPPE_TRY_VOID(link_gpu_files(tree, "/usr/share/nvidia", gpu_files_in(start, "share")));
  if (libraries.contains("libEGL_nvidia.so.0"))
    STEPPE_TRY_VOID(write_image_file(tree, "/usr/share/glvnd/egl_vendor.d", "10_nvidia.json", kEglVendor));
  if (libraries.contains("libnvidia-opencl.so.1"))
    STEPPE_TRY_VOID(write_image_file(tree, "/etc/OpenCL/vendors", "nvidia.icd", "libnvidia-opencl.so.1\n"));

  const std::string cache = add_to_loader_cache(tree.read("/etc/ld.so.cache").value_or(""), libraries);
  return cache.empty() ? Result<>() : write_image_file(tree, "/etc", "ld.so.cache", cache);
}

}  // namespace steppe::oci

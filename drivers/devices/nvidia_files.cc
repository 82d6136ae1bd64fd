#include "drivers/devices/nvidia_files.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <format>

#include "drivers/devices/pci_cards.h"
#include "drivers/devices/sysfs.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::devices {
namespace {

#if defined(__aarch64__)
constexpr std::string_view kMultiarchDirectory = "/usr/lib/aarch64-linux-gnu";
#else
constexpr std::string_view kMultiarchDirectory = "/usr/lib/x86_64-linux-gnu";
#endif

// For CUDA, OpenCL, video, EGL, Vulkan and OptiX. Tasks get each as NAME.so, NAME.so.1 and NAME.so.VERSION.
constexpr std::string_view kDriverLibraries[] = {"libcuda",
                                                 "libcudadebugger",
                                                 "libnvidia-ml",
                                                 "libnvidia-cfg",
                                                 "libnvidia-allocator",
                                                 "libnvidia-ptxjitcompiler",
                                                 "libnvidia-nvvm",
                                                 "libnvidia-nvvm70",
                                                 "libnvidia-opencl",
                                                 "libnvcuvid",
                                                 "libnvidia-encode",
                                                 "libnvidia-opticalflow",
                                                 "libnvidia-gpucomp",
                                                 "libnvidia-compiler",
                                                 "libnvidia-pkcs11-openssl3",
                                                 "libGLX_nvidia",
                                                 "libEGL_nvidia",
                                                 "libnvidia-glcore",
                                                 "libnvidia-eglcore",
                                                 "libnvidia-glsi",
                                                 "libnvidia-tls",
                                                 "libnvidia-glvkspirv",
                                                 "libGLESv1_CM_nvidia",
                                                 "libGLESv2_nvidia",
                                                 "libnvidia-rtcore",
                                                 "libnvoptix",
                                                 "libnvidia-ngx",
                                                 "libnvidia-fbc"};

void add_libraries(const std::string& directory, NvidiaFiles& files) {
  for (const std::string& name : names_in(directory)) {
    const bool wanted =
        name.contains(".so") && std::ranges::contains(kDriverLibraries, name.substr(0, name.find(".so")));
    const std::string path = std::format("{}/{}", directory, name);
    if (wanted && exists(path)) files.for_tasks.emplace("lib64/" + name, path);
  }
}

// From /proc/devices; negative when the driver is not loaded.
int64_t character_major(const std::string& root, std::string_view driver) {
  const std::string list = or_default(kernel::read_host_file(root + "/proc/devices"));
  for (const std::string_view line : split(list, '\n')) {
    const std::vector<std::string_view> words = words_of(line);
    if (words.size() == 2 && words[1] == driver) return parse_int(words[0]).value_or(-1);
  }
  return -1;
}

}  // namespace

NvidiaFiles find_nvidia_files(const drivers::DeviceOptions& options) {
  NvidiaFiles files;
  for (const std::string& directory : options.nvidia_library_dirs) add_libraries(options.host_root + directory, files);
  for (const std::string& root : usr_roots(options.host_root)) {
    const std::string multiarch = root + std::string(kMultiarchDirectory);
    for (const std::string& directory :
         {multiarch, multiarch + "/nvidia/current", root + "/usr/lib64", root + "/usr/lib"}) {
      add_libraries(directory, files);
    }

    const auto add = [&](std::string_view kind, std::string_view directory, std::string_view name) {
      const std::string path = std::format("{}{}/{}", root, directory, name);
      if (exists(path)) files.for_tasks.emplace(std::format("{}/{}", kind, name), path);
    };
    for (const char* program : {"nvidia-smi", "nvidia-cuda-mps-control", "nvidia-cuda-mps-server"}) {
      for (const char* directory : {"/usr/bin", "/usr/sbin", "/usr/lib/nvidia/current"}) add("bin", directory, program);
    }
    for (const char* directory : {"/etc/vulkan/icd.d", "/usr/share/vulkan/icd.d"})
      add("vulkan", directory, "nvidia_icd.json");
    add("share", "/usr/share/nvidia", "nvoptix.bin");
  }
  if (const auto nvml = files.for_tasks.find("lib64/libnvidia-ml.so.1"); nvml != files.for_tasks.end())
    files.nvml = nvml->second;
  return files;
}

bool has_nvidia_uvm(const std::string& root) { return character_major(root, "nvidia-uvm") >= 0; }

std::vector<std::string> make_nvidia_nodes(const std::string& root, int64_t minor) {
  constexpr int64_t kNvidiaMajor = 195, kControlMinor = 255;
  std::vector<std::string> paths;
  const auto make = [&](const std::string& path, int64_t major, int64_t number) {
    if (major < 0 || number < 0) return;
    // For root alone: each task gets nodes of its own.
    const dev_t device = makedev(static_cast<unsigned>(major), static_cast<unsigned>(number));
    if (exists(root + path) || ::mknod((root + path).c_str(), S_IFCHR | 0600, device) == 0) paths.push_back(path);
  };
  const int64_t uvm = character_major(root, "nvidia-uvm");
  make("/dev/nvidiactl", kNvidiaMajor, kControlMinor);
  make("/dev/nvidia-uvm", uvm, 0);
  make("/dev/nvidia-uvm-tools", uvm, 1);
  make(std::format("/dev/nvidia{}", minor), kNvidiaMajor, minor);
  return paths;
}

}  // namespace steppe::devices

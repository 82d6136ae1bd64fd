#include "image/build/nvidia_compile.h"

#include <algorithm>
#include <array>
#include <format>

#include "image/fs/tar.h"
#include "image/sign/key.h"
#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::build {
namespace {

constexpr Bytes kMaxDriverBytes = Bytes::gib(1);
constexpr size_t kChecksumSize = 32;
constexpr std::array<const char*, 2> kDriverModules = {"nvidia.ko", "nvidia-uvm.ko"};
// The other modules are for displays and InfiniBand. Type information would need pahole, and is stripped anyway.
constexpr std::array<const char*, 4> kMakeArguments = {"modules", "NV_KERNEL_MODULES=nvidia nvidia-uvm",
                                                       "CONFIG_DEBUG_INFO=", "CONFIG_DEBUG_INFO_BTF_MODULES="};

Result<fs::Tree> driver_sources(const spec::NvidiaDriver& driver, Packages& packages) {
  constexpr std::string_view kLandmark = "/nvidia-uvm/nvidia-uvm.Kbuild";
  const auto locked = spec::locked_nvidia_packages(packages.lock(), driver.packages);
  if (locked.empty())
    return Error(Code::kNotFound, std::format("{}: not in the lock; run steppe-image lock", driver.packages.front()));

  const spec::LockedPackage& package = *locked.front();
  STEPPE_TRY(const fs::Tree* tree, packages.open(package));
  for (const auto& [path, node] : tree->nodes()) {
    if (path.ends_with(kLandmark)) return tree->below(path.substr(0, path.size() - kLandmark.size()));
  }
  return Error(Code::kNotFound, std::format("{} does not hold the sources of NVIDIA's modules", package.name));
}

// The version of the compiler that the kernel's configuration names. The headers use no other.
Result<std::string> compiler_version(const std::string& release, Packages& packages, Workbench& bench) {
  constexpr std::string_view kKey = "\nCONFIG_CC_VERSION_TEXT=\"";
  STEPPE_TRY(const fs::Tree* kernel, packages.kernel());
  STEPPE_TRY(const fs::Node* config, kernel->resolve("boot/config-" + release));
  const size_t at = config->bytes().find(kKey);
  if (at == std::string_view::npos) return Error(Code::kNotFound, "the kernel's configuration names no compiler");
  const std::string_view text = config->bytes().substr(at + kKey.size());
  const std::string compiler(text.substr(0, text.find_first_of(" \"")));
  return bench.run({.program = compiler, .arguments = {"--version"}}).wrap("the kernel's compiler");
}

std::string inputs_digest(const fs::Tree& sources, const spec::Lock& lock, std::string inputs) {
  for (const char* argument : kMakeArguments) inputs += std::format("{}\n", argument);
  for (const spec::LockedPackage& one : lock.packages) {
    if (one.role == spec::Role::kHeaders) inputs += one.digest + "\n";
  }
  for (const auto& [path, node] : sources.nodes())
    inputs += std::format("{} {} {}\n", sign::sha256_hex(as_bytes(node.bytes())), path, node.target);
  return sign::sha256_hex(as_bytes(inputs));
}

// A kept file is the SHA-256 of a tar archive, and that archive.
Result<fs::Tree> read_kept(const kernel::Beneath& directory, const std::string& name) {
  STEPPE_TRY(const std::string file, directory.read(name, kMaxDriverBytes));
  const ByteView archive = as_bytes(file).subspan(std::min(file.size(), kChecksumSize));
  if (!file.starts_with(sign::sha256(archive))) return Error(Code::kCorrupt, "its checksum is wrong");
  return fs::read_tar(archive, kMaxDriverBytes);
}

Result<> write_kept(const kernel::Beneath& directory, const std::string& name, const fs::Tree& modules) {
  STEPPE_TRY(const std::string archive, fs::write_tar(modules, 0));
  return directory.write(name, as_bytes(sign::sha256(as_bytes(archive)) + archive), 0644);
}

// Files get a fixed time, so that make keeps what an earlier attempt compiled.
Result<> unpack_into(const std::string& directory, const fs::Tree& tree, Workbench& bench) {
  STEPPE_TRY_VOID(open_directory(directory));
  STEPPE_TRY(const std::string archive, fs::write_tar(tree, 1));
  STEPPE_TRY_VOID(bench.run({.program = "tar", .arguments = {"-x", "-f", "-", "-C", directory}, .input = archive}));
  return {};
}

// Linux has added an argument to pci_resize_resource(), also in its stable series. Debian's open modules of version 550
// lack it. NVIDIA's later versions test for it, and pass 0.
Result<fs::Tree> adapt_to_kernel(fs::Tree sources, const std::vector<const fs::Tree*>& headers) {
  constexpr std::string_view kFile = "nvidia/nv-pci.c";
  constexpr std::string_view kCall = "pci_resize_resource(pci_dev, NV_GPU_BAR1, requested_size";
  const auto has_argument = [](const fs::Tree* tree) {
    return std::ranges::any_of(tree->nodes(), [](const auto& entry) {
      return entry.first.ends_with("/include/linux/pci.h") && entry.second.bytes().contains("int exclude_bars");
    });
  };
  const fs::Node* file = sources.find(kFile);
  if (file == nullptr || std::ranges::none_of(headers, has_argument)) return sources;

  std::string text(file->bytes());
  const size_t call = text.find(kCall);
  if (call == std::string::npos || text.contains("HAS_EXCLUDE_BARS_ARG")) return sources;
  text.insert(call + kCall.size(), ", 0");
  STEPPE_TRY_VOID(sources.replace(kFile, fs::Node{.content = fs::make_content(std::move(text))}));
  return sources;
}

Result<fs::Tree> run_make(const std::string& work, const std::string& release, const fs::Tree& sources,
                          Packages& packages, Workbench& bench) {
  STEPPE_TRY(const auto headers, packages.all(spec::Role::kHeaders));
  for (const fs::Tree* tree : headers) STEPPE_TRY_VOID(unpack_into(work, *tree, bench));
  STEPPE_TRY(const fs::Tree adapted, adapt_to_kernel(sources, headers));
  STEPPE_TRY_VOID(unpack_into(work + "/driver", adapted, bench));
  STEPPE_TRY(const std::string processors, bench.run({.program = "nproc", .arguments = {}}));
  const std::string links = std::format("{}/usr/lib/modules/{}", work, release);
  std::vector<std::string> arguments = {"-s",
                                        "-C",
                                        work + "/driver",
                                        std::format("-j{}", trim(processors)),
                                        std::format("SYSSRC={}/source", links),
                                        std::format("SYSOUT={}/build", links),
                                        std::format("KCFLAGS=-ffile-prefix-map={}=.", work)};
  arguments.insert(arguments.end(), kMakeArguments.begin(), kMakeArguments.end());
  STEPPE_TRY_VOID(bench.run({.program = "make", .arguments = std::move(arguments)}));
  STEPPE_TRY(const kernel::Beneath directory, open_directory(work));
  fs::Tree modules;
  for (const char* name : kDriverModules) {
    const std::string from = std::format("{}/driver/{}", work, name), to = std::format("{}/{}", work, name);
    STEPPE_TRY_VOID(bench.run({.program = "strip", .arguments = {"--strip-debug", "-o", to, from}}));
    STEPPE_TRY(std::string module, directory.read(name, kMaxDriverBytes));
    STEPPE_TRY_VOID(modules.add_file(name, std::move(module)));
  }
  return modules;
}

}  // namespace

Result<fs::Tree> compile_nvidia_modules(const spec::NvidiaDriver& driver, const std::string& release,
                                        Packages& packages, Workbench& bench, const Report& report) {
  STEPPE_TRY(const fs::Tree sources, driver_sources(driver, packages));
  STEPPE_TRY(std::string compiler, compiler_version(release, packages, bench));
  const std::string digest = inputs_digest(sources, packages.lock(), std::move(compiler));
  const std::string path = packages.store_directory() + "/modules", name = digest + ".modules";
  STEPPE_TRY(const kernel::Beneath directory, open_directory(path));
  Result<fs::Tree> kept = read_kept(directory, name);
  if (kept.ok()) {
    report.step(std::format("NVIDIA's modules for {} are kept from an earlier build", release));
    return kept;
  }
  if (kept.error().code() != Code::kNotFound)
    report.warning(std::format("{}/{}: {}", path, name, kept.error().message()));
  if (path.find_first_of(" \t\n:#$%,;='\"`&|<>()*?\\") != std::string::npos)
    return Error(Code::kInvalid, std::format("the kernel's makefiles cannot work in \"{}\": give -store a path "
                                             "without spaces and punctuation",
                                             path));
  const std::string work = std::format("{}/{}", path, digest);
  STEPPE_TRY_VOID(directory.make_directories(digest, 0755));
  STEPPE_TRY(const kernel::Fd alone, kernel::lock_file(work + "/lock").wrap("another build compiles these modules"));
  report.step(std::format("compiling NVIDIA's modules for {}, which takes minutes", release));
  STEPPE_TRY(fs::Tree modules,
             run_make(work, release, sources, packages, bench).wrap(std::format("compile in {}/driver", work)));
  STEPPE_TRY_VOID(write_kept(directory, name, modules));
  STEPPE_TRY_VOID(directory.remove_tree(digest));
  return modules;
}

}  // namespace steppe::build

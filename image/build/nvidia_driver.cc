#include "image/build/nvidia_driver.h"

#include <format>

#include "image/build/nvidia_compile.h"
#include "image/sign/authenticode.h"
#include "init/base/text.h"
#include "init/boot/module_file.h"

namespace steppe::build {
namespace {

// These are named after their package, and so after its program.
bool is_about_package(std::string_view path) {
  return path.starts_with("usr/share/lintian/") || path.starts_with("usr/share/bug/") ||
         path.starts_with("usr/share/doc/") || path.starts_with("usr/share/bash-completion/");
}

// Packages differ in where they put these. The result is where the kernel and the agent look.
std::string usual_place(const std::string& path) {
  if (path.ends_with("/nvidia-smi")) return "usr/lib/nvidia/current/nvidia-smi";
  if (path.ends_with("/nvoptix.bin")) return "usr/share/nvidia/nvoptix.bin";
  return path;
}

Result<> add_files_like(const std::string& pattern, const std::vector<const fs::Tree*>& trees, fs::Tree& root) {
  bool is_found = false;
  for (const fs::Tree* tree : trees) {
    for (const auto& [path, node] : tree->nodes()) {
      const std::string merged = path.starts_with("lib/") ? "usr/" + path : path;
      if (node.kind == fs::NodeKind::kDirectory || !glob_match(pattern, "/" + merged)) continue;
      if (is_about_package(merged)) continue;

      is_found = true;
      const std::string place = usual_place(merged);
      if (place != merged && node.kind == fs::NodeKind::kSymlink) continue;
      if (root.find(place) == nullptr) STEPPE_TRY_VOID(root.add(place, node));
    }
  }
  if (!is_found) return {Code::kNotFound, std::format("nvidia_files: no locked package has a file like {}", pattern)};
  return {};
}

Result<> add_nvidia_files(const spec::NvidiaFiles& wanted, Packages& packages, fs::Tree& root) {
  std::vector<const fs::Tree*> trees;
  for (const spec::LockedPackage* package : spec::locked_nvidia_packages(packages.lock(), wanted.packages)) {
    STEPPE_TRY(const fs::Tree* tree, packages.open(*package));
    trees.push_back(tree);
  }

  for (const std::string& pattern : wanted.files) STEPPE_TRY_VOID(add_files_like(pattern, trees, root));
  return {};
}

// Adds the modules to the kernel's list for the extension. Returns the files that name their key.
Result<fs::Tree> add_nvidia_modules(const spec::Extension& extension, const fs::Tree& compiled, const Signer* signer,
                                    Packages& packages, Kernel& kernel) {
  const std::string directory = "usr/lib/modules/" + kernel.release;
  STEPPE_TRY(const fs::Tree* package, packages.kernel());
  STEPPE_TRY(rootfs::ModuleSet set, rootfs::ModuleSet::open(*package, directory));

  fs::Tree key_files;
  for (const auto& [name, node] : compiled.nodes()) {
    const std::string path = std::format("{}{}", boot::kCompiledModules, name);
    std::string module(node.bytes());
    if (signer != nullptr) {
      STEPPE_TRY(module, sign::sign_module(std::move(module), signer->key, signer->certificate));
      STEPPE_TRY_VOID(key_files.add_file(
          std::format("{}/{}{}", directory, path, boot::kSignerSuffix),
          std::format("{} (SHA-256 {})", signer->certificate.subject(), signer->certificate.fingerprint())));
    }
    STEPPE_TRY_VOID(set.add(path, fs::make_content(std::move(module))));
  }

  STEPPE_TRY(auto modules, set.select({"nvidia", "nvidia_uvm"}));
  // CUDA needs nvidia_uvm, which no device asks for. With these aliases, whatever loads nvidia loads it too.
  modules.at("nvidia_uvm").aliases = modules.at("nvidia").aliases;
  kernel.extensions[extension.name].merge(modules);
  return key_files;
}

}  // namespace

Result<fs::Tree> nvidia_root(const spec::Extension& extension, Kernel kernel, Packages& packages, const Shop& shop,
                             const Signer* signer, const Report& report) {
  fs::Tree key_files;
  if (extension.nvidia_driver) {
    STEPPE_TRY(const fs::Tree compiled,
               compile_nvidia_modules(*extension.nvidia_driver, kernel.release, packages, shop.bench, report));
    STEPPE_TRY(key_files, add_nvidia_modules(extension, compiled, signer, packages, kernel));
  }

  STEPPE_TRY(fs::Tree root, extension_root(extension, kernel, packages, shop));
  for (const auto& [path, node] : key_files.nodes()) {
    if (node.kind == fs::NodeKind::kFile) STEPPE_TRY_VOID(root.add(path, node));
  }
  if (extension.nvidia_files) STEPPE_TRY_VOID(add_nvidia_files(*extension.nvidia_files, packages, root));
  return root;
}

}  // namespace steppe::build

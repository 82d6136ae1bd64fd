#include "image/build/nvidia_driver.h"

#include <algorithm>
#include <format>

#include "image/build/nvidia_compile.h"
#include "image/sign/authenticode.h"
#include "init/boot/module_file.h"

namespace steppe::build {
namespace {

// Either argument alone makes the kernel refuse a module whose key it does not know.
bool loads_unsigned_modules(const spec::Spec& spec) {
  const auto waives = [&](const char* row) { return std::ranges::contains(spec.waivers, row, &spec::Waiver::row); };
  return waives("argument module.sig_enforce") && waives("argument lockdown");
}

Result<> add_compiled(const std::string& name, std::string module, const Signer* signer, rootfs::ModuleSet& set) {
  if (signer != nullptr) {
    STEPPE_TRY(module, sign::sign_module(std::move(module), signer->key, signer->certificate));
  }
  return set.add(std::format("{}{}", boot::kCompiledModules, name), fs::make_content(std::move(module)));
}

}  // namespace

Result<fs::Tree> nvidia_root(const spec::Spec& spec, const spec::Extension& extension, Kernel kernel,
                             Packages& packages, const Shop& shop, const Signer* signer, const Report& report) {
  if (!extension.nvidia_driver) return Error(Code::kInvalid, "it has no nvidia_driver block");
  if (signer == nullptr && !loads_unsigned_modules(spec)) {
    return Error(Code::kInvalid,
                 "NVIDIA's modules would be unsigned, and this image's kernel would refuse them: say "
                 "-sign KEYS, or waive \"argument module.sig_enforce\" and \"argument lockdown\"");
  }
  STEPPE_TRY(const fs::Tree compiled,
             compile_nvidia_modules(*extension.nvidia_driver, kernel.release, packages, shop.bench, report));
  const std::string directory = "usr/lib/modules/" + kernel.release;
  STEPPE_TRY(const fs::Tree* package, packages.kernel());
  STEPPE_TRY(rootfs::ModuleSet set, rootfs::ModuleSet::open(*package, directory));
  for (const auto& [name, node] : compiled.nodes())
    STEPPE_TRY_VOID(add_compiled(name, std::string(node.bytes()), signer, set));
  STEPPE_TRY(auto modules, set.select({"nvidia", "nvidia_uvm"}));
  // CUDA needs nvidia_uvm, which no device asks for. With these aliases, whatever loads nvidia loads it too.
  modules.at("nvidia_uvm").aliases = modules.at("nvidia").aliases;
  kernel.extensions[extension.name].merge(modules);
  STEPPE_TRY(fs::Tree root, extension_root(extension, kernel, packages, shop));
  if (signer == nullptr) return root;
  const std::string key =
      std::format("{} (SHA-256 {})", signer->certificate.subject(), signer->certificate.fingerprint());
  for (const auto& [name, node] : compiled.nodes()) {
    STEPPE_TRY_VOID(
        root.add_file(std::format("{}/{}{}{}", directory, boot::kCompiledModules, name, boot::kSignerSuffix), key));
  }
  return root;
}

}  // namespace steppe::build

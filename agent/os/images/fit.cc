#include "agent/os/images/fit.h"

#include <fcntl.h>

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/verify/fitness.h"
#include "init/upgrade/version.h"

namespace steppe::images {
namespace {

constexpr uint16_t kArm64Machine = 0xaa64;  // of the PE header

class FileBytes final : public verify::ImageBytes {
 public:
  FileBytes(const kernel::Fd& file, uint64_t size) : file_(file), size_(size) {}
  uint64_t size() const override { return size_; }
  Result<> read(uint64_t offset, ByteSpan into) override {
    STEPPE_TRY(const size_t got, kernel::read_at(file_, offset, into));
    if (got != into.size()) return {Code::kCorrupt, "the file became shorter while it was read"};
    return {};
  }

 private:
  const kernel::Fd& file_;
  uint64_t size_;
};

std::string unpublished(const std::string& name) {
  return std::format(
      "it lacks the extension {0}: publish the image with {0}.ext in its .extensions folder, or use "
      "`steppe machine extension add {0}.ext`",
      name);
}

std::string lost_extensions(const schema::Image& image, const schema::MachineReport& machine,
                            const std::vector<std::string>* use) {
  // An older agent reports neither the names of its extensions nor which of them it uses.
  if (!machine.has_extension_use() && !machine.extensions().empty() && image.extensions().empty())
    return "it would lose its extensions, because the image has none: build the image with them, as `tools/image` does";

  const auto is_in_image = [&](const std::string& name) {
    return std::ranges::contains(image.extensions(), name, &schema::ImageExtension::name);
  };
  if (use != nullptr) {
    const auto absent = std::ranges::find_if_not(*use, is_in_image);
    if (absent != use->end()) return std::format("the image has no extension {}", *absent);
  }

  std::vector<std::string> lost;
  for (const std::string& name : machine.extension_use().offered()) {
    // `use` adds to the machine's own list, if it has one.
    const bool stays = use == nullptr || !machine.extension_use().all();
    if (stays && uses_extension(machine, name) && !is_in_image(name)) lost.push_back(name);
  }
  if (lost.empty()) return {};
  return std::format(
      "it would lose the extension{} {}: build an image that has what it uses, or first change "
      "`extensions {{ use = [...] }}` in its configuration",
      lost.size() > 1 ? "s" : "", join(lost, ", "));
}

}  // namespace

Result<schema::Image> describe_file(const std::string& path) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_RDONLY));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, path));
  FileBytes bytes(file, info.size.count);
  STEPPE_TRY(const verify::PeImage program, verify::read_pe(bytes).wrap("it is cut short, or no image (NAME.efi)"));
  if (program.certificates == 0) {
    return Error(Code::kDenied, "the image is not signed, and machines take only signed ones");
  }
  const char* arch = program.machine == kArm64Machine ? "arm64" : "x86-64";
  STEPPE_TRY(const verify::Fit fit, verify::describe_image(bytes, {.arch = arch}));
  STEPPE_TRY(const std::vector<std::string> signatures, verify::read_signatures(bytes, program));
  schema::Image image;
  image.set_version(fit.manifest.version);
  image.set_arch(fit.manifest.arch);
  image.set_kernel(fit.manifest.kernel);
  image.set_security_version(fit.manifest.security_version);
  image.set_size(info.size.count);
  image.set_authenticode(std::string(as_text(fit.authenticode)));
  image.mutable_signatures()->Assign(signatures.begin(), signatures.end());
  for (const upgrade::Extension& needed : fit.manifest.extensions) {
    schema::ImageExtension& extension = *image.add_extensions();
    extension.set_name(needed.name);
    extension.set_digest(hex(needed.digest));
  }
  return image;
}

Result<std::vector<upgrade::Extension>> extensions_of_file(const std::string& path, const char* arch) {
  STEPPE_TRY(const kernel::Fd file, kernel::open_host(path, O_RDONLY));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, path));
  FileBytes bytes(file, info.size.count);
  STEPPE_TRY(verify::Fit fit, verify::describe_image(bytes, {.arch = arch}));
  return std::move(fit.manifest.extensions);
}

Result<std::string> trusted_signer(const schema::Image& image, std::vector<std::string> certificates) {
  Result<std::string> signer(Code::kDenied, "the image has no signature");
  verify::Digest signed_digest{};
  if (image.authenticode().size() != signed_digest.size()) return signer;
  std::ranges::copy(as_bytes(image.authenticode()), signed_digest.begin());
  const verify::MachineKeys keys{.trusted = std::move(certificates)};
  for (const std::string& signature : image.signatures()) {
    signer = verify::check_signature(as_bytes(signature), signed_digest, keys);
    if (signer.ok()) break;
  }
  return signer;
}

bool uses_extension(const schema::MachineReport& machine, const std::string& name) {
  const schema::ExtensionUse& use = machine.extension_use();
  if (!machine.has_extension_use()) return true;
  return use.all() ? !std::ranges::contains(use.chosen(), "!" + name) : std::ranges::contains(use.chosen(), name);
}

std::string refusal_of(const schema::Image& image, const schema::MachineReport& machine, upgrade::Downgrade downgrade,
                       const std::vector<std::string>* use) {
  if (image.arch() != machine.arch()) {
    return std::format("the image is for {}, the machine is {}", image.arch(), machine.arch());
  }
  if (!machine.has_slots() && machine.boot_macs().empty())
    return "it has no slots, and does not say that it has its image from this cluster's network boot";
  if (std::ranges::contains(machine.refused(), image.digest())) {
    return "it refuses this image, by its configuration or after a failed trial (`steppe machine forgive`)";
  }
  if (image.security_version() < machine.security_floor()) {
    return std::format("the image has security version {}, the machine takes nothing below {}",
                       image.security_version(), machine.security_floor());
  }
  const auto order = upgrade::compare_versions(image.version(), machine.version());
  if (std::is_eq(order)) {
    return std::format("it runs another image of version {}: build this one with a new version", machine.version());
  }
  if (std::is_lt(order) && downgrade == upgrade::Downgrade::kRefuse) {
    return std::format("it runs {}, which is newer, and no downgrade was allowed", machine.version());
  }
  if (std::string loss = lost_extensions(image, machine, use); !loss.empty()) return loss;

  for (const schema::ImageExtension& extension : image.extensions()) {
    const bool wanted =
        uses_extension(machine, extension.name()) || (use != nullptr && std::ranges::contains(*use, extension.name()));
    if (wanted && extension.size() == 0 && !std::ranges::contains(machine.extensions(), extension.digest()))
      return unpublished(extension.name());
  }
  return {};
}

std::string extension_refusal(const schema::Image* running, const schema::MachineReport& machine,
                              const std::vector<std::string>& use) {
  if (!machine.has_extension_use()) return {};

  for (const std::string& name : use) {
    if (!std::ranges::contains(machine.extension_use().offered(), name))
      return std::format("its image {} has no extension {}", machine.version(), name);

    const auto has_file = [&](const schema::ImageExtension& one) { return one.name() == name && one.size() > 0; };
    const bool published = running != nullptr && std::ranges::any_of(running->extensions(), has_file);
    if (!published && std::ranges::contains(machine.extension_use().absent(), name)) return unpublished(name);
  }
  return {};
}

}  // namespace steppe::images

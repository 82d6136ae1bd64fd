#include "agent/cli/rented/image_root.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include <format>

#include "init/boot/first_root.h"
#include "init/boot/module_roots.h"
#include "init/machine/applied_document.h"
#include "init/machine/layout.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/file_system.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/loop_device.h"
#include "init/sys/kernel/mounts.h"
#include "init/sys/kernel/process.h"
#include "init/upgrade/extension/record.h"
#include "init/upgrade/grub_slots.h"
#include "init/upgrade/verify/fitness.h"

namespace steppe::rented {
namespace {

#if defined(__aarch64__)
constexpr std::string_view kOwnArch = "arm64", kOwnLoader = machine::kLoaderArm64;
#else
constexpr std::string_view kOwnArch = "x86-64", kOwnLoader = machine::kLoaderX64;
#endif

constexpr const char* kImageMount = "/run/steppe-install/image";
constexpr const char* kExtensionMount = "/run/steppe-install/extension";
constexpr const char* kStagedImage = "/run/steppe/image.efi";  // These two are paths inside the image's root.
constexpr const char* kStagedLoader = "/run/steppe/loader.efi";

class BytesInMemory final : public verify::ImageBytes {
 public:
  explicit BytesInMemory(std::string_view bytes) : bytes_(bytes) {}
  uint64_t size() const override { return bytes_.size(); }

  Result<> read(uint64_t offset, ByteSpan into) override {
    std::ranges::copy(as_bytes(bytes_.substr(offset, into.size())), into.begin());
    return {};
  }

 private:
  std::string_view bytes_;
};

std::string in_root(std::string_view path) { return std::format("{}/{}{}", kImageMount, boot::kHostSide, path); }

Result<> make_path(const std::string& directory) {
  STEPPE_TRY(const kernel::Beneath run, kernel::Beneath::at("/run"));
  return run.make_directories(directory.substr(std::string_view("/run/").size()), 0700);
}

Result<> put_into_root(std::string_view path, std::string_view bytes) {
  STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at(in_root("")));
  STEPPE_TRY_VOID(root.make_directories(path.substr(1, path.rfind('/') - 1), 0700));
  return root.write(path.substr(1), as_bytes(bytes), 0600);
}

Result<> mount_squashfs(std::string_view bytes, const std::string& target) {
  STEPPE_TRY_VOID(make_path(target));
  STEPPE_TRY(const kernel::Fd file, kernel::sealed_memfd("squashfs", as_bytes(bytes), kernel::Executable::kNo));
  STEPPE_TRY(const kernel::LoopDevice loop, kernel::attach_loop(file, "steppe"));
  return kernel::mount_device({loop.path, target, "squashfs", MS_RDONLY | MS_NOSUID | MS_NODEV, ""})
      .wrap("this kernel must read squashfs with zstd");
}

Result<> mount_root(std::string_view squashfs) {
  if (::unshare(CLONE_NEWNS) != 0) return Error::from_errno(errno, "make a mount namespace");
  STEPPE_TRY_VOID(kernel::make_private());
  STEPPE_TRY_VOID(mount_squashfs(squashfs, kImageMount));

  for (const char* path : {"/efi", "/run", "/state"})
    STEPPE_TRY_VOID(kernel::mount_device({"tmpfs", in_root(path), "tmpfs", MS_NOSUID | MS_NODEV, "mode=700"}));
  for (const char* path : {"/dev", "/proc", "/sys"}) {
    if (::mount(path, in_root(path).c_str(), nullptr, MS_BIND | MS_REC, nullptr) != 0)
      return Error::from_errno(errno, std::format("mount {} into the image's root", path));
  }
  return {};
}

Result<std::string_view> section_of(std::string_view image, std::string_view name) {
  BytesInMemory bytes(image);
  STEPPE_TRY(const verify::PeImage parts, verify::read_pe(bytes));
  const verify::PeSection* section = parts.find(name);
  if (section == nullptr) return Error(Code::kCorrupt, std::format("the image has no section {}", name));
  return image.substr(section->offset, section->used);
}

}  // namespace

Result<ImageRoot> ImageRoot::open(const std::string& disk_image, const std::string& certificate) {
  STEPPE_TRY(const std::string trusted, verify::certificate_der(as_bytes(certificate)).wrap("the file of -key"));
  STEPPE_TRY(DiskImage source, DiskImage::open(disk_image));
  STEPPE_TRY(const std::string image, source.read_os_image().wrap(disk_image));

  const verify::Requirements wanted{.keys = {.trusted = {trusted}}, .arch = std::string(kOwnArch)};
  BytesInMemory image_bytes(image);
  STEPPE_TRY(verify::Fit fit, verify::check_image(image_bytes, wanted).wrap("the image is refused"));
  STEPPE_TRY(const std::string loader, source.read(kOwnLoader));
  BytesInMemory loader_bytes(loader);
  STEPPE_TRY_VOID(verify::check_program(loader_bytes, wanted).wrap("the boot loader is refused"));

  STEPPE_TRY(const std::string_view initrd, section_of(image, ".initrd"));
  STEPPE_TRY(const std::string_view squashfs, find_root_file_system(initrd));
  STEPPE_TRY_VOID(mount_root(squashfs));

  STEPPE_TRY(const std::string_view manifest, section_of(image, upgrade::kManifestSection));
  STEPPE_TRY_VOID(put_into_root("/run/steppe/manifest", manifest));
  STEPPE_TRY_VOID(put_into_root("/run/steppe/keys/given.der", trusted));
  STEPPE_TRY_VOID(put_into_root(kStagedImage, image));
  STEPPE_TRY_VOID(put_into_root(kStagedLoader, loader));

  const std::string bios_path = std::format("{}/{}", upgrade::grub::kDirectory, upgrade::grub::kBootCodeFile);
  const Result<std::string> bios_loader = source.read(bios_path);
  if (bios_loader.ok()) STEPPE_TRY_VOID(put_into_root("/efi/" + bios_path, *bios_loader));

  ImageRoot root(std::move(source));
  root.manifest_ = std::move(fit.manifest);
  root.signer_ = std::move(fit.signer);
  root.has_bios_loader_ = bios_loader.ok();
  return root;
}

std::string ImageRoot::modules_below(std::string_view root) const {
  return std::format("{}/usr/lib/modules/{}", root, manifest_.kernel);
}

Result<boot::ModuleIndex> ImageRoot::modules() const {
  STEPPE_TRY(boot::ModuleRoot modules, boot::open_module_root(modules_below(in_root(""))));
  return std::move(modules.index);
}

Result<std::vector<std::string>> ImageRoot::add_extensions_for(std::vector<DrivenDevice>& devices) {
  std::vector<std::string> added;
  for (const upgrade::Extension& named : manifest_.extensions) {
    if (devices.empty()) break;

    const std::string path = std::format("{}/{}.ext", machine::kExtensionDirectory, hex(named.digest));
    const Result<std::string> file = disk_image_.read(path);
    if (!file.ok() || file->size() <= extension::kHeaderSize) continue;
    if (upgrade::sha256(as_bytes(*file)) != named.digest)
      return Error(Code::kCorrupt, std::format("the extension {} is not the one that the image names", named.name));

    STEPPE_TRY_VOID(mount_squashfs(std::string_view(*file).substr(extension::kHeaderSize), kExtensionMount));
    const Result<boot::ModuleRoot> modules = boot::open_module_root(modules_below(kExtensionMount));
    (void)::umount2(kExtensionMount, MNT_DETACH);
    if (!modules.ok() || without_driver(devices, modules->index) == devices) continue;

    devices = without_driver(devices, modules->index);
    STEPPE_TRY_VOID(put_into_root("/efi/" + path, *file));
    added.push_back(named.name);
  }
  return added;
}

Result<std::unique_ptr<io::Child>> ImageRoot::start_installer(io::Processes& processes, const Documents& documents,
                                                              std::vector<std::string> words) {
  // The installer copies these two as it does a running machine's.
  STEPPE_TRY_VOID(put_into_root(std::format("/state/config/{}", machine::kInstalledConfigFile), documents.on_esp));
  STEPPE_TRY_VOID(put_into_root(std::format("/state/config/{}", machine::kAppliedName), documents.on_state));
  words.insert(words.begin(), {"install", "-image", kStagedImage, "-loader", kStagedLoader});

  // This fails under a BIOS, and if the rescue system has mounted them already.
  (void)::mount("efivarfs", in_root("/sys/firmware/efi/efivars").c_str(), "efivarfs", 0, nullptr);

  STEPPE_TRY(const kernel::Fd own_root, kernel::open_host("/", O_RDONLY | O_DIRECTORY));
  if (::chdir(in_root("").c_str()) != 0 || ::chroot(".") != 0)
    return Error::from_errno(errno, "enter the image's root");
  auto child = processes.spawn({"/usr/bin/steppe-node", std::move(words), {}, {{1, 1}, {2, 2}}});
  if (::fchdir(own_root.get()) != 0 || ::chroot(".") != 0) return Error::from_errno(errno, "leave the image's root");
  return child;
}

}  // namespace steppe::rented

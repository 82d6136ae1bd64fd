#include "image/build/bios_boot.h"

#include <algorithm>
#include <format>

#include "image/fs/cpio.h"
#include "image/fs/tar.h"
#include "image/uki/pe.h"
#include "init/base/text.h"
#include "init/upgrade/grub_slots.h"

namespace steppe::build {
namespace {

namespace grub = upgrade::grub;

// GRUB cannot read a PE header, so `.bios` ends in an environment block at one of the places that the script tries.
constexpr size_t kBiosBlock = 4096;
constexpr size_t kBiosBlockEnds[] = {128 << 10, 256 << 10, 512 << 10, 1024 << 10};

// It is part of the core, which no upgrade replaces. It takes the newest image that is good or has tries left, and
// without one whatever starts. Only one name is counted, or two would reset each other's count. GRUB has no
// arithmetic. init/upgrade/arguments/loader_files.h describes KEPT.ENV and ONCE.ENV.
constexpr std::string_view kGrubScript = R"grub(
if serial --unit=0 --speed=115200; then terminal_output --append serial; fi

function start {
  loopback -d image
  if ! loopback image "$1"; then return; fi
  set kernel=
  for block in 248 504 1016 2040; do
    if [ -z "$kernel" ]; then load_env -f "(image)$block+8" kernel initrd microcode arguments; fi
  done
  if [ -z "$kernel" ]; then echo "steppe: $1 cannot be started by a BIOS"; return; fi
  echo "steppe: starting $1"
  if linux "(image)$kernel" $arguments $steppe_extra $partition $2; then
    if initrd $microcode "(image)$initrd"; then boot; fi
  fi
}

function try {
  regexp --set=1:name --set=2:left '/(steppe-[^/]*\+([0-9]+)(-[0-9]+)?\.efi)$' "$1"
  if [ "$left" = 0 -o -n "$tried" ]; then return; fi
  set tried=yes
  if [ "$counted" != "$name" ]; then set used=0; fi
  if [ "$used" -ge "$left" -o "$used" -ge 3 ]; then return; fi
  if [ "$used" = 0 ]; then set used=1; elif [ "$used" = 1 ]; then set used=2; else set used=3; fi
  set counted="$name"
  save_env -f "$esp/EFI/steppe/bios/tries.env" counted used
  start "$1" "steppe.boot_counted=$name"
}

regexp --set=1:drive '^([^,]*)' "$root"
loopback image (memdisk)/grub.cfg
if [ -f "($drive)/esp.img" ]; then
  loopback disc "($drive)/esp.img"
  start (disc)/EFI/BOOT/BOOTX64.EFI
else
  set esp="($drive,gpt1)"
  probe --set=uuid --part-uuid "$esp"
  set partition="steppe.boot_partition=$uuid loader.takes_arguments"
  set extras="$esp/EFI/steppe/arguments"
  if [ -f "$extras/KEPT.ENV" ]; then load_env -f "$extras/KEPT.ENV" steppe_extra; fi
  if [ -f "$extras/ONCE.ENV" ]; then load_env -f "$extras/ONCE.ENV" armed; fi
  if [ -n "$armed" ]; then
    set armed=
    if save_env -f "$extras/ONCE.ENV" armed; then load_env -f "$extras/ONCE.ENV" steppe_extra; fi
  fi
  load_env -f "$esp/EFI/steppe/bios/order.env" order
  load_env -f "$esp/EFI/steppe/bios/tries.env" counted used
  for version in $order; do
    for file in $esp/EFI/Linux/steppe-*.efi; do
      set found=
      regexp --set=1:found '/steppe-([^/+]*)(\+.*)?\.efi$' "$file"
      if [ "$found" = "$version" ]; then
        if regexp '\+' "$file"; then try "$file"; else start "$file"; fi
      fi
    done
  done
  for file in $esp/EFI/Linux/steppe-*.efi; do
    if ! regexp '\+' "$file"; then start "$file"; fi
  done
  for file in $esp/EFI/Linux/steppe-*.efi; do
    if regexp '\+0-0\.efi$' "$file"; then start "$file"; fi
  done
  for file in $esp/EFI/Linux/steppe-*.efi; do start "$file"; done
fi
echo "steppe: no image on this disk starts. Rebooting in 30 seconds."
sleep 30
reboot
)grub";

constexpr std::string_view kGrubModules =
    "biosdisk part_gpt fat iso9660 memdisk tar normal linux loopback loadenv test regexp probe echo serial terminal "
    "sleep reboot boot";

// "FIRST+COUNT", in sectors. The kernel skips the zeros that fill an initrd's last one.
std::string sectors_of(const uki::Section& section) {
  return std::format("{}+{}", section.offset / grub::kSector, section.raw_size / grub::kSector);
}

std::optional<std::string> bios_block(const uki::Pe& image, const std::string& arguments) {
  // GRUB splits a variable at spaces, and escapes these characters.
  if (arguments.find_first_of("\"'\\*") != std::string::npos || image.file_alignment % grub::kSector != 0)
    return std::nullopt;
  const uki::Section* microcode = image.find(".ucode");
  return grub::write_environment({{"kernel", sectors_of(*image.find(".linux"))},
                                  {"initrd", sectors_of(*image.find(".initrd"))},
                                  {"microcode", microcode == nullptr ? "" : "(image)" + sectors_of(*microcode)},
                                  {"arguments", arguments}},
                                 kBiosBlock);
}

// The build root has no GRUB: its tool runs from the locked packages.
Result<> unpack_grub(Packages& packages, const kernel::Beneath& directory) {
  for (const std::string_view name : spec::kBiosPackages) {
    STEPPE_TRY(const fs::Tree* tree, packages.open(spec::Role::kBoot, std::string(name)));
    for (const auto& [path, node] : tree->nodes()) {
      const bool wanted = path.starts_with("usr/lib/grub/i386-pc/") || path == "usr/bin/grub-mkimage" ||
                          path.contains("/libdevmapper.so.");
      if (wanted && node.kind == fs::NodeKind::kFile)
        STEPPE_TRY_VOID(directory.write(path.substr(path.rfind('/') + 1), as_bytes(node.bytes()), 0755));
    }
  }
  return {};
}

// What grub-install does to boot.img and to the core's first sector (GRUB's include/grub/i386/pc/boot.h).
std::string place_on_disk(std::string sector, std::string core) {
  constexpr size_t kCoreAddress = 0x5c, kDriveCheck = 0x66, kSecondSector = 0x1f4;
  store_le<uint64_t>(sector.data() + kCoreAddress, grub::kCoreSector);
  sector.replace(kDriveCheck, 2, "\x90\x90");  // some BIOSes name the wrong drive for a hard disk
  store_le<uint64_t>(core.data() + kSecondSector, grub::kCoreSector + 1);
  core.resize((core.size() + grub::kSector - 1) / grub::kSector * grub::kSector);
  return sector + core;
}

}  // namespace

Result<std::string> assemble_for_bios(const spec::Spec& spec, std::string_view stub, std::vector<uki::Part> sections) {
  if (spec.image.architecture != spec::Architecture::kAmd64) return uki::assemble(as_bytes(stub), std::move(sections));
  const std::string arguments = std::ranges::find(sections, ".cmdline", &uki::Part::name)->content;
  // The first section begins where the stub ends. Its size decides where the others lie, and its content does not.
  STEPPE_TRY(const std::string bare, uki::assemble(as_bytes(stub), {{".bios", "#"}}));
  STEPPE_TRY(const uki::Pe begun, uki::read_pe(as_bytes(bare)));
  const size_t begin = begun.find(".bios")->offset;
  const auto* end = std::ranges::find_if(kBiosBlockEnds, [&](size_t at) { return at >= begin + kBiosBlock; });
  if (end != std::end(kBiosBlockEnds)) {
    sections.insert(sections.begin(), {".bios", std::string(*end - begin, '#')});
    STEPPE_TRY(const std::string draft, uki::assemble(as_bytes(stub), sections));
    STEPPE_TRY(const uki::Pe image, uki::read_pe(as_bytes(draft)));
    const std::optional<std::string> block = bios_block(image, arguments);
    if (block && image.find(".bios")->offset == begin) {
      sections.front().content.replace(*end - begin - kBiosBlock, kBiosBlock, *block);
      return uki::assemble(as_bytes(stub), std::move(sections));
    }
    sections.erase(sections.begin());
  }
  if (!spec.boot.bios) return uki::assemble(as_bytes(stub), std::move(sections));
  return Error(Code::kInvalid,
               "boot.bios: GRUB takes kernel arguments of less than 4,000 bytes without quotes, "
               "backslashes and *, and a boot stub of less than 1 MiB");
}

Result<BiosLoader> make_bios_loader(const spec::Spec& spec, Packages& packages, const Shop& shop) {
  if (!spec.boot.bios) return BiosLoader();
  const std::string path = shop.scratch + "/grub";
  STEPPE_TRY(const kernel::Beneath directory, open_directory(path));
  STEPPE_TRY_VOID(unpack_grub(packages, directory));
  fs::Tree memdisk;
  STEPPE_TRY_VOID(memdisk.add_file("grub.cfg", std::string(kGrubScript)));
  STEPPE_TRY(const std::string tar, fs::write_tar(memdisk, 0));
  STEPPE_TRY_VOID(directory.write("memdisk.tar", as_bytes(tar), 0644));
  // With a prefix that names no device, GRUB sets `root` to the drive that it was started from.
  STEPPE_TRY_VOID(directory.write("early.cfg", as_bytes(std::string_view("set prefix=(memdisk)\n")), 0644));
  std::vector<std::string> words = {"LD_LIBRARY_PATH=" + path,
                                    "./grub-mkimage",
                                    "-d",
                                    ".",
                                    "-O",
                                    "i386-pc",
                                    "-m",
                                    "memdisk.tar",
                                    "-p",
                                    "/",
                                    "-c",
                                    "early.cfg"};
  words.insert(words.begin(), {"-C", path});
  for (const std::string_view module : split(kGrubModules, ' ')) words.emplace_back(module);
  STEPPE_TRY(const std::string core, shop.bench.run({.program = "env", .arguments = words}).wrap("grub-mkimage"));
  STEPPE_TRY(std::string sector, directory.read("boot.img", Bytes{grub::kSector}));
  STEPPE_TRY(const std::string disc_start, directory.read("cdboot.img", Bytes::kib(2)));
  STEPPE_TRY(std::string disc_mbr, directory.read("boot_hybrid.img", Bytes{grub::kSector}));
  if (sector.size() != grub::kSector || core.size() < 2 * grub::kSector || core.size() > Bytes::kib(448).count)
    return Error(Code::kCorrupt, std::format("grub-mkimage has made a core of {} bytes", core.size()));
  return BiosLoader{place_on_disk(std::move(sector), core), disc_start + core, std::move(disc_mbr)};
}

// The names are those of the kernel's Documentation/arch/x86/microcode.rst.
Result<std::string> make_microcode(const spec::Spec& spec, Packages& packages) {
  std::map<std::string, std::string> by_vendor;
  for (const spec::PackageFiles& wanted : spec.boot.microcode) {
    STEPPE_TRY(const fs::Tree* tree, packages.open(spec::Role::kBoot, wanted.package));
    for (const std::string& pattern : wanted.files) {
      size_t found = 0;
      for (const auto& [path, node] : tree->nodes()) {
        if (node.kind != fs::NodeKind::kFile || !glob_match(pattern, "/" + path)) continue;
        by_vendor[path.contains("amd-ucode/") ? "AuthenticAMD" : "GenuineIntel"] += node.bytes();
        ++found;
      }
      if (found == 0)
        return Error(Code::kNotFound, std::format("microcode \"{}\": no file like {}", wanted.package, pattern));
    }
  }
  if (by_vendor.empty()) return std::string();
  fs::Tree archive;
  for (auto& [vendor, bytes] : by_vendor)
    STEPPE_TRY_VOID(archive.add_file(std::format("kernel/x86/microcode/{}.bin", vendor), std::move(bytes)));
  return fs::write_cpio(archive, static_cast<uint32_t>(spec.image.date_s));
}

}  // namespace steppe::build

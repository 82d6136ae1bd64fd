#include "image/build/pi_card.h"

#include <algorithm>
#include <array>
#include <format>
#include <utility>

#include "image/build/first_arguments.h"
#include "image/build/pi_script.h"
#include "image/disk/layout.h"
#include "image/sign/key.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/machine/layout.h"
#include "init/upgrade/tryboot.h"

namespace steppe::build {
namespace {

namespace tryboot = upgrade::tryboot;

// Microsoft's "basic data", which the Pi 4's boot loader takes. On an ESP U-Boot would write its UEFI variables.
constexpr std::string_view kTypeBasicData = "EBD0A0A2-B9E5-4433-87C0-68B6B72699C7";
constexpr uint64_t kSectorsPerMib = (1 << 20) / disk::kSector, kFirstMib = 64, kLeastSideMib = 256;

struct CardPartition {
  std::string_view label;
  uint64_t mib = 0;
  std::map<std::string, std::string_view> files;
  uint64_t first_sector = 0;
  uint64_t sectors() const { return mib * kSectorsPerMib; }
};
using CardPartitions = std::array<CardPartition, 3>;

// The four entries of the MBR. The ROM wants FAT in the first; one of type EE from sector 1 tells others of the GPT.
std::string hybrid_entries(const CardPartitions& partitions) {
  std::string entries;
  const auto add = [&entries](char type, uint64_t first, uint64_t sectors) {
    std::string entry("\x00\xfe\xff\xff\x00\xfe\xff\xff", 8);  // no cylinders, heads and sectors
    entry[4] = type;
    entry.resize(16);
    store_le(entry.data() + 8, static_cast<uint32_t>(first));
    store_le(entry.data() + 12, static_cast<uint32_t>(sectors));
    entries += entry;
  };
  for (const CardPartition& partition : partitions) add('\x0c', partition.first_sector, partition.sectors());
  add('\xee', 1, kSectorsPerMib - 1);
  return entries;
}

Result<std::string_view> package_file(Packages& packages, std::string_view package, const std::string& path) {
  STEPPE_TRY(const fs::Tree* tree, packages.open(spec::Role::kBoot, std::string(package)));
  STEPPE_TRY(const fs::Node* file, tree->resolve(path).wrap(std::format("package \"{}\"", package)));
  return file->bytes();
}

// What the firmware reads of the partition that it starts from.
Result<std::map<std::string, std::string_view>> board_files(Packages& packages, std::string_view loader) {
  std::map<std::string, std::string_view> files;
  STEPPE_TRY(const fs::Tree* kernel, packages.kernel());
  for (const auto& [path, node] : kernel->nodes()) {
    const bool wanted = glob_match("*/bcm2837-rpi-*.dtb", path) || glob_match("*/bcm2711-rpi-*.dtb", path) ||
                        glob_match("*/bcm2712-*rpi-5*.dtb", path);
    if (wanted && node.kind == fs::NodeKind::kFile) files[path.substr(path.rfind('/') + 1)] = node.bytes();
  }
  if (files.empty()) return Error(Code::kNotFound, "the kernel's package has no device tree of a Raspberry Pi 3 or 4");
  for (const std::string name : {"start.elf", "fixup.dat", "start4.elf", "fixup4.dat"}) {
    STEPPE_TRY(files[name], package_file(packages, spec::kPiFirmwarePackage, "usr/lib/raspi-firmware/" + name));
  }
  files[std::string(tryboot::kLoader)] = loader;
  files[std::string(tryboot::kConfig)] = tryboot::kConfigText;
  return files;
}

Result<> write_card(const spec::Spec& spec, CardPartitions partitions, std::string_view seed, uint32_t mode,
                    const Shop& shop, const std::string& path) {
  STEPPE_TRY(const kernel::Beneath work, open_directory(shop.scratch));
  const std::string raw = shop.scratch + "/card.raw";
  const auto run = [&](std::string program, std::vector<std::string> words, std::string_view input = {}) {
    return shop.bench.run({.program = std::move(program),
                           .arguments = std::move(words),
                           .input = input,
                           .environment = {std::format("SOURCE_DATE_EPOCH={}", spec.image.date_s),
                                           "MTOOLS_SKIP_CHECK=1", "MTOOLS_NO_VFAT=0"}});
  };
  const auto id_of = [seed](std::string_view what) { return sign::sha256(as_bytes(std::format("{}{}", seed, what))); };
  std::string table =
      std::format("label: gpt\nlabel-id: {}\nunit: sectors\nfirst-lba: 2048\n", disk::guid_of(id_of("card")));
  uint64_t end = kSectorsPerMib;
  for (CardPartition& one : partitions) {
    one.first_sector = std::exchange(end, end + one.sectors());
    table += std::format("start={}, size={}, type={}, uuid={}, name=\"{}\"\n", one.first_sector, one.sectors(),
                         kTypeBasicData, disk::guid_of(id_of(one.label)), one.label);
  }
  STEPPE_TRY_VOID(work.remove_tree("card.raw"));
  STEPPE_TRY_VOID(work.write("card.raw", {}, mode));
  STEPPE_TRY_VOID(run("truncate", {"-s", std::to_string((end + kSectorsPerMib) * disk::kSector), raw}));
  STEPPE_TRY_VOID(run("sfdisk", {"--quiet", "--no-reread", "--no-tell-kernel", raw}, table));
  STEPPE_TRY_VOID(run("dd", {"of=" + raw, "conv=notrunc", "bs=1", "seek=446"}, hybrid_entries(partitions)));
  for (const CardPartition& one : partitions) {
    const std::string fat = std::format("{}@@{}", raw, one.first_sector * disk::kSector);
    STEPPE_TRY_VOID(run("mformat", {"-i", fat, "-F", "-v", std::string(one.label), "-N",
                                    hex(as_bytes(id_of(one.label))).substr(0, 8), "-T", std::to_string(one.sectors()),
                                    "-h", "64", "-s", "32", "-H", std::to_string(one.first_sector), "::"}));
    for (const std::string& directory : directories_of(one.files)) STEPPE_TRY_VOID(run("mmd", {"-i", fat, directory}));
    for (const auto& [name, bytes] : one.files) {
      STEPPE_TRY_VOID(work.write("card.part", as_bytes(bytes), 0600));
      STEPPE_TRY_VOID(run("mcopy", {"-i", fat, shop.scratch + "/card.part", "::/" + name}));
    }
  }
  STEPPE_TRY_VOID(run("mv", {"-f", raw, path}));
  return {};
}

}  // namespace

std::string_view models_left_out(const spec::Spec& spec) {
  if (!spec.archive.backports) return "the card starts no Raspberry Pi 5, which needs the kernel of Debian's backports";
  return "the card does not start a Raspberry Pi 5 with the D0 chip (2 GB, 16 GB, or revision 1.1), which Debian's "
         "firmware and U-Boot do not support";
}

Result<> make_pi_card(const spec::Spec& spec, const CardContent& content, Packages& packages, const Shop& shop,
                      const std::string& path) {
  constexpr size_t kMagicAt = 56;  // Linux, Documentation/arch/arm64/booting.rst
  if (content.kernel.size() < kMagicAt || !content.kernel.substr(kMagicAt).starts_with("ARM\x64"))
    return {Code::kInvalid, "the kernel is compressed, or not for arm64: U-Boot cannot start it"};
  // A side holds an image twice. It has room for one of about twice this size.
  const uint64_t side_mib = std::max<uint64_t>(kLeastSideMib, 4 * ((content.image.size() >> 20) + 1));
  CardPartitions partitions = {
      {{machine::kLabelEsp, kFirstMib, {}}, {"STEPPE-A", side_mib, {}}, {"STEPPE-B", side_mib, {}}}};
  auto &first = partitions[0].files, &side = partitions[1].files;
  STEPPE_TRY(const std::string_view uboot,
             package_file(packages, spec::kPiLoaderPackage, "usr/lib/u-boot/rpi_arm64/u-boot.bin"));
  STEPPE_TRY(const std::string loader, unattended_loader(uboot));
  STEPPE_TRY(first, board_files(packages, loader));
  side = first;
  STEPPE_TRY(const std::string arguments, tryboot::format_arguments(content.arguments));
  side[std::string(tryboot::kImage)] = content.image;
  side[std::string(tryboot::kUnpacked[0])] = content.kernel;
  side[std::string(tryboot::kUnpacked[1])] = content.initrd;
  side[std::string(tryboot::kUnpacked[2])] = arguments;
  const std::string autoboot = tryboot::format_autoboot({.always = tryboot::kSides[0], .once = tryboot::kSides[1]});
  const std::string script = pi_boot_script();
  first[std::string(tryboot::kAutoboot)] = autoboot;
  first["boot.scr"] = script;
  STEPPE_TRY(first["bootcode.bin"],
             package_file(packages, spec::kPiFirmwarePackage, "usr/lib/raspi-firmware/bootcode.bin"));
  for (const std::string_view package : {spec::kPiFirmwarePackage, spec::kPiLoaderPackage}) {
    STEPPE_TRY(first[std::format("{}.copyright", package)],
               package_file(packages, package, std::format("usr/share/doc/{}/copyright", package)));
  }
  if (!content.config.empty()) first[std::string(machine::kConfigFile)] = content.config;
  const ::steppe::arguments::LoaderFiles own_arguments = first_card_arguments(content.config);
  first.insert(own_arguments.begin(), own_arguments.end());
  std::map<std::string, std::string> extensions;
  for (const auto& [digest, file] : content.extensions) {
    STEPPE_TRY(extensions[digest], io::read_path(file, Bytes::gib(1)));
    first[std::format("{}/{}.ext", machine::kExtensionDirectory, digest)] = extensions[digest];
    partitions[0].mib += (extensions[digest].size() >> 20) * 21 / 20 + 1;
  }
  return write_card(spec, std::move(partitions), sign::sha256(as_bytes(content.image)),
                    content.config.empty() ? 0644 : 0600, shop, path);
}

}  // namespace steppe::build

#include "image/build/disk_image.h"

#include <algorithm>
#include <format>
#include <functional>
#include <map>
#include <optional>

#include "image/build/extension.h"
#include "image/build/first_arguments.h"
#include "image/disk/layout.h"
#include "image/sign/authenticode.h"
#include "image/sign/key_variables.h"
#include "init/io/path_file.h"
#include "init/machine/layout.h"
#include "init/upgrade/grub_slots.h"
#include "init/upgrade/slot_name.h"

namespace steppe::build {
namespace {

// secure-boot-enroll of loader.conf(5), in the order of Signing::Enroll. It looks for the keys of the two last ones in this directory alone.
constexpr std::string_view kEnroll[] = {"off", "manual", "if-safe", "force"};
constexpr std::string_view kKeys = "loader/keys/auto";

// The files of the boot loader, by their places on the ESP.
Result<std::map<std::string, std::string>> loader_files(const spec::Spec& spec, std::string_view loader) {
  const std::string place(spec.image.architecture == spec::Architecture::kArm64 ? machine::kLoaderArm64 : machine::kLoaderX64);
  const bool has_menu = place == machine::kLoaderX64 || spec.signing.enroll == spec::Signing::Enroll::kManual;
  std::map<std::string, std::string> out = {{"loader/loader.conf", std::format("{}{}", has_menu ? machine::kMenuOnKey : machine::kNoMenu, machine::kLoaderSettings)}};
  STEPPE_TRY(out[place], finish_loader(spec, loader));
  STEPPE_TRY(const std::optional<Signer> signer, read_signer(spec.signing));
  if (!signer || spec.signing.enroll == spec::Signing::Enroll::kOff) return out;
  out["loader/loader.conf"] += std::format("secure-boot-enroll {}\n", kEnroll[static_cast<size_t>(spec.signing.enroll)]);
  STEPPE_TRY(const auto variables, sign::key_variables(signer->key, signer->certificate, spec.image.date_s));
  for (const auto& [name, bytes] : variables) out[std::format("{}/{}.auth", kKeys, name)] = bytes;
  return out;
}

// GRUB's files on the ESP, and its code in the first sector and before the first partition.
Result<> add_bios_loader(const spec::Spec& spec, std::string_view loader, const std::string& raw, const std::string& fat, const std::string& scratch,
                         const std::function<Result<std::string>(std::string, std::vector<std::string>)>& run) {
  namespace grub = upgrade::grub;
  STEPPE_TRY(const kernel::Beneath work, open_directory(scratch));
  const std::string part = scratch + "/bios.part", directory = std::format("::/{}", grub::kDirectory);
  const std::string order = grub::order_of({upgrade::slot_file_name({.version = spec.image.version, .counter = {}})});
  STEPPE_TRY_VOID(run("mmd", {"-i", fat, directory}));
  using File = std::pair<const char*, std::string>;
  for (const auto& [name, bytes] : {File{grub::kOrderFile, order}, File{grub::kTriesFile, grub::write_environment({}).value_or("")}, File{grub::kBootCodeFile, loader}}) {
    STEPPE_TRY_VOID(work.write("bios.part", as_bytes(bytes), 0644));
    STEPPE_TRY_VOID(run("mcopy", {"-i", fat, part, std::format("{}/{}", directory, name)}));
  }
  STEPPE_TRY_VOID(run("dd", {"if=" + part, "of=" + raw, "conv=notrunc", std::format("bs={}", grub::kMbrCodeBytes), "count=1"}));
  STEPPE_TRY_VOID(run("dd", {"if=" + part, "of=" + raw, "conv=notrunc", "bs=512", "skip=1", std::format("seek={}", grub::kCoreSector)}));
  return {};
}

// Requires EFI/Linux and EFI/steppe.
Result<> add_own_arguments(const arguments::LoaderFiles& files, const std::string& fat, const std::string& scratch,
                           const std::function<Result<std::string>(std::string, std::vector<std::string>)>& run) {
  STEPPE_TRY(const kernel::Beneath work, open_directory(scratch));
  for (const std::string& directory : directories_of(files)) {
    if (std::ranges::count(directory, '/') > 2) STEPPE_TRY_VOID(run("mmd", {"-i", fat, directory}));
  }
  for (const auto& [path, bytes] : files) {
    STEPPE_TRY_VOID(work.write("arguments.part", as_bytes(bytes), 0644));
    STEPPE_TRY_VOID(run("mcopy", {"-i", fat, scratch + "/arguments.part", "::/" + path}));
  }
  return {};
}

}  // namespace

Result<std::string> finish_loader(const spec::Spec& spec, std::string_view loader) {
  STEPPE_TRY(const std::optional<Signer> signer, read_signer(spec.signing));
  if (!signer) return std::string(loader);
  return sign::sign_program(as_bytes(loader), signer->key, signer->certificate);
}

Result<> make_disk_image(const spec::Spec& spec, const DiskContent& content, Bytes size, const std::string& path, const std::string& scratch,
                         Workbench& bench, const Report& report) {
  Bytes all{content.image.size()};
  for (const auto& [digest, file] : content.extensions) {
    STEPPE_TRY(const std::string bytes, io::read_path(file, Bytes::gib(1)));
    all.count += bytes.size();
  }
  STEPPE_TRY(const disk::Layout layout, disk::make_layout(size, all, sign::sha256(as_bytes(content.image))));
  if (const uint64_t has = layout.esp_size.count >> 20, wants = machine::esp_mib_for(content.image.size(), all.count - content.image.size()); has < wants)
    report.warning(std::format("the disk has {} MiB for images, {} MiB are needed so that a machine can replace this one by the next: -disk {}MiB is the least that will do",
                               has, wants, wants + ((layout.size.count - layout.esp_size.count) >> 20)));
  STEPPE_TRY(const kernel::Beneath work, open_directory(scratch));
  STEPPE_TRY(const auto loader, loader_files(spec, content.loader));
  STEPPE_TRY_VOID(work.remove_tree("disk.raw"));
  const std::string raw = scratch + "/disk.raw", fat = std::format("{}@@{}", raw, layout.esp_start.count);
  const std::vector<std::string> fixed = {std::format("SOURCE_DATE_EPOCH={}", spec.image.date_s), "MTOOLS_SKIP_CHECK=1",
                                          "MTOOLS_NO_VFAT=0"};
  const auto run = [&](std::string program, std::vector<std::string> words, std::string_view input = {}) {
    return bench.run(
        {.program = std::move(program), .arguments = std::move(words), .input = input, .environment = fixed});
  };
  if (!content.config.empty()) STEPPE_TRY_VOID(work.write("disk.raw", {}, 0600));
  STEPPE_TRY_VOID(run("truncate", {"-s", std::to_string(layout.size.count), raw}));
  STEPPE_TRY_VOID(run("sfdisk", {"--quiet", "--no-reread", "--no-tell-kernel", raw}, disk::sfdisk_script(layout)));
  STEPPE_TRY_VOID(
      run("mformat", {"-i", fat, "-F", "-v", std::string(machine::kLabelEsp), "-N",
                      std::format("{:08x}", layout.serial), "-T", std::to_string(layout.esp_size.count / disk::kSector),
                      "-h", "255", "-s", "63", "-H", std::to_string(layout.esp_start.count / disk::kSector), "::"}));
  STEPPE_TRY_VOID(run("mmd", {"-i", fat, "::/EFI", "::/EFI/BOOT", "::/EFI/Linux", "::/loader"}));
  if (spec.signing.enroll != spec::Signing::Enroll::kOff) STEPPE_TRY_VOID(run("mmd", {"-i", fat, "::/loader/keys", std::format("::/{}", kKeys)}));
  for (const auto& [place, bytes] : loader) {
    STEPPE_TRY_VOID(work.write("loader.part", as_bytes(bytes), 0644));
    STEPPE_TRY_VOID(run("mcopy", {"-i", fat, scratch + "/loader.part", "::/" + place}));
  }
  STEPPE_TRY_VOID(
      run("mcopy", {"-i", fat, content.image_path,
                    "::/EFI/Linux/" + upgrade::slot_file_name({.version = spec.image.version, .counter = {}})}));
  STEPPE_TRY(const arguments::LoaderFiles own_arguments, first_arguments(spec, content.config));
  if (!content.extensions.empty() || !content.bios_loader.empty() || !own_arguments.empty())
    STEPPE_TRY_VOID(run("mmd", {"-i", fat, "::/EFI/steppe"}));
  STEPPE_TRY_VOID(add_own_arguments(own_arguments, fat, scratch, run));
  if (!content.bios_loader.empty()) STEPPE_TRY_VOID(add_bios_loader(spec, content.bios_loader, raw, fat, scratch, run));
  if (!content.extensions.empty()) STEPPE_TRY_VOID(run("mmd", {"-i", fat, "::/EFI/steppe/extensions"}));
  for (const auto& [digest, file] : content.extensions)
    STEPPE_TRY_VOID(run("mcopy", {"-i", fat, file, std::format("::/EFI/steppe/extensions/{}.ext", digest)}));
  if (!content.config.empty()) {
    STEPPE_TRY_VOID(work.write("config.part", as_bytes(content.config), 0600));
    STEPPE_TRY_VOID(run("mcopy", {"-i", fat, scratch + "/config.part", "::/steppe.hcl"}));
    STEPPE_TRY_VOID(work.remove_tree("config.part"));
  }
  STEPPE_TRY_VOID(run("mv", {"-f", raw, path}));
  return {};
}

Result<> make_qcow2(const std::string& raw, const std::string& path, Compress compress, const std::string& scratch,
                    Workbench& bench) {
  const std::string made = scratch + "/disk.qcow2";
  // One coroutine: clusters are allocated in the order of the disk, whatever the host is busy with.
  std::vector<std::string> words = {"convert", "-f", "raw", "-O", "qcow2", "-m", "1", "-o", "compat=1.1"};
  if (compress == Compress::kYes) words.emplace_back("-c");
  words.insert(words.end(), {raw, made});
  // With the disk image's permissions from the start: it may hold a cluster's key.
  STEPPE_TRY_VOID(bench.run({.program = "cp", .arguments = {"--attributes-only", "--preserve=mode", raw, made}}));
  STEPPE_TRY_VOID(bench.run({.program = "qemu-img", .arguments = words, .input = {}, .environment = {}}));
  STEPPE_TRY_VOID(bench.run({.program = "mv", .arguments = {"-f", made, path}, .input = {}, .environment = {}}));
  return {};
}

}  // namespace steppe::build

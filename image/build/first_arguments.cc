#include "image/build/first_arguments.h"

#include <format>

#include "image/build/extension.h"
#include "image/sign/authenticode.h"
#include "init/machine/machine_config.h"

namespace steppe::build {
namespace {

machine::BootSettings boot_settings_of(std::string_view config) {
  hcl::Diagnostics ignored;  // The command has checked the document.
  return machine::read_machine_config("steppe.hcl", std::string(config), ignored).boot;
}

}  // namespace

arguments::LoaderFiles first_card_arguments(std::string_view config) {
  const machine::BootSettings boot = boot_settings_of(config);
  if (boot.empty()) return {};

  const machine::OverlayFiles overlays = machine::overlay_files(boot.overlays);
  const arguments::EnvFile kept{.words = arguments::with_overlays(boot.words, overlays.id)};
  arguments::LoaderFiles files{{std::string(arguments::kKeptFile), kept.encode()}};
  for (const auto& [name, bytes] : overlays.by_name)
    files[std::format("{}/{}", arguments::kOverlayDirectory, name)] = bytes;
  return files;
}

Result<arguments::LoaderFiles> first_arguments(const spec::Spec& spec, std::string_view config) {
  const machine::BootSettings boot = boot_settings_of(config);
  if (boot.words.empty()) return arguments::LoaderFiles();

  const char* arch = spec.image.architecture == spec::Architecture::kArm64 ? "arm64" : "x86-64";
  STEPPE_TRY(auto add_ons, arguments::choose_add_ons(boot.words, arch, boot.signatures, std::nullopt));
  STEPPE_TRY(const std::optional<Signer> signer, read_signer(spec.signing));
  if (signer) {
    add_ons.assign(1, arguments::make_add_on(boot.words, arch));
    STEPPE_TRY(add_ons[0], sign::sign_program(as_bytes(add_ons[0]), signer->key, signer->certificate));
  }
  return arguments::files_for_new_disk(boot.words, add_ons, spec.image.version);
}

}  // namespace steppe::build

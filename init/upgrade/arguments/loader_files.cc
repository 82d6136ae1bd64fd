#include "init/upgrade/arguments/loader_files.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/upgrade/grub_slots.h"
#include "init/upgrade/sha256.h"
#include "init/upgrade/slot_name.h"

namespace steppe::arguments {

std::string value_among(const Words& words, std::string_view prefix) {
  const auto found =
      std::ranges::find_if(words, [prefix](const std::string& word) { return word.starts_with(prefix); });
  return found == words.end() ? "" : found->substr(prefix.size());
}

Words with_overlays(Words words, const std::string& id) {
  if (!id.empty()) words.push_back(std::string(kChosenOverlays) + id);
  std::ranges::sort(words);
  return words;
}

EnvFile EnvFile::decode(std::string_view block) {
  upgrade::grub::Variables variables = upgrade::grub::read_environment(block);
  return {words_of(variables["steppe_extra"]), variables["armed"]};
}

std::string EnvFile::encode() const {
  upgrade::grub::Variables variables{{"armed", armed}, {"steppe_extra", join(words, " ")}};
  if (std::string id = value_among(words, kChosenOverlays); !id.empty()) variables["overlays"] = std::move(id);
  return upgrade::grub::write_environment(variables).value_or("");
}

std::string add_on_name(std::string_view add_on) {
  return std::format("steppe-{:.16}.addon.efi", hex(upgrade::sha256(as_bytes(add_on))));
}

bool is_add_on_name(std::string_view name) { return glob_match("steppe-*.addon.efi", name); }

// The stub leaves the counter out of the image's name.
std::string add_on_directory(std::string_view version) {
  return std::format("EFI/Linux/{}{}", upgrade::slot_file_name({.version = std::string(version)}), kAddOnSuffix);
}

LoaderFiles files_for_new_disk(const Words& words, const std::vector<std::string>& add_ons, std::string_view version) {
  LoaderFiles files;
  if (words.empty()) return files;

  files[std::string(kKeptFile)] = EnvFile{.words = words}.encode();
  for (const std::string& add_on : add_ons) {
    files[std::format("{}/{}", kKeptAddOns, add_on_name(add_on))] = add_on;
    files[std::format("{}/{}", add_on_directory(version), add_on_name(add_on))] = add_on;
  }
  return files;
}

}  // namespace steppe::arguments

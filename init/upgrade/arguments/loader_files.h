#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "init/upgrade/arguments/add_on.h"

// Names the files on the ESP that hold a machine's own kernel arguments. Pure.
//
//   file                                   read by        holds
//   EFI/steppe/arguments/KEPT.ENV          GRUB, U-Boot   the words that have passed their trial
//   EFI/steppe/arguments/kept/             the machine    their add-ons, for images that come later
//   EFI/Linux/IMAGE.efi.extra.d/           the boot stub  those add-ons, for each image
//   EFI/steppe/arguments/ONCE.ENV          GRUB, U-Boot   words for one start. GRUB empties `armed`; U-Boot removes the file
//   loader/entries/arguments+1.conf        systemd-boot   an entry with one try, for trial.efi
//   EFI/steppe/arguments/trial.efi         systemd-boot   a copy of the image, since the stub finds add-ons by its path
//   EFI/steppe/arguments/TRIED.ENV         the machine    the words of the last trial, and the boot that arranged it
//   EFI/steppe/arguments/overlays/         U-Boot         the files of init/machine/overlays.h that an ENV file names
//
// An ENV file is a GRUB environment block of one sector, which U-Boot can import too. It is overwritten in place.
namespace steppe::arguments {

inline constexpr std::string_view kDirectory = "EFI/steppe/arguments";
inline constexpr std::string_view kKeptFile = "EFI/steppe/arguments/KEPT.ENV";
inline constexpr std::string_view kKeptAddOns = "EFI/steppe/arguments/kept";
inline constexpr std::string_view kOnceFile = "EFI/steppe/arguments/ONCE.ENV";
inline constexpr std::string_view kTriedFile = "EFI/steppe/arguments/TRIED.ENV";
inline constexpr std::string_view kTrialImage = "EFI/steppe/arguments/trial.efi";
inline constexpr std::string_view kOverlayDirectory = "EFI/steppe/arguments/overlays";
inline constexpr std::string_view kAddOnSuffix = ".extra.d";
inline constexpr std::string_view kEntryDirectory = "loader/entries", kEntryPrefix = "arguments+";
// The sort key puts it before the images, until its try is used.
inline constexpr std::string_view kTrialEntry =
    "title Trial of kernel arguments\nsort-key 0\nefi /EFI/steppe/arguments/trial.efi\n";
// For a firmware that cannot count (init/upgrade/esp/uboot_trial.h). Without a sort key it is behind the images.
inline constexpr std::string_view kUncountedEntryName = "arguments+once.conf";
inline constexpr std::string_view kUncountedEntry =
    "title Trial of kernel arguments\nefi /EFI/steppe/arguments/trial.efi\n";

// The scripts of GRUB and U-Boot pass this word if they read the ENV files. No upgrade replaces those scripts.
inline constexpr std::string_view kScriptMarker = "loader.takes_arguments";
// A card's script passes the first word if it takes overlays, and the second with the name of one that it has failed to
// apply. The third is among the machine's own words, with the id of its overlays.
inline constexpr std::string_view kOverlayMarker = "loader.takes_overlays",
                                  kFailedOverlay = "loader.failed_overlay=", kChosenOverlays = "loader.overlays=";

// Returns what follows `prefix` in the first word that begins with it, or "".
std::string value_among(const Words& words, std::string_view prefix);
// Returns `words` and the word that chooses the overlays with this id. An empty id adds nothing.
Words with_overlays(Words words, const std::string& id);

struct EnvFile {
  Words words;
  std::string armed;  // the boot id of the start that wrote it, except in KEPT.ENV

  static EnvFile decode(std::string_view block);  // of any bytes
  std::string encode() const;
  bool operator==(const EnvFile&) const = default;
};

// The name follows from the bytes, so that a new add-on is whole before the old one goes.
std::string add_on_name(std::string_view add_on);
bool is_add_on_name(std::string_view name);
std::string add_on_directory(std::string_view version);

// Returns the files, by their paths, with which a new disk starts the image `version` with these arguments.
using LoaderFiles = std::map<std::string, std::string>;
LoaderFiles files_for_new_disk(const Words& words, const std::vector<std::string>& add_ons, std::string_view version);

}  // namespace steppe::arguments

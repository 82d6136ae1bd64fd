#pragma once

#include <map>
#include <string>
#include <string_view>

#include "image/build/root.h"

// The SD card of a Raspberry Pi 3, 4 or Zero 2. init/upgrade/tryboot.h says how its slots change.
//
//   partition 1   autoboot.txt, U-Boot's script, steppe.hcl, extensions; the machine mounts it as /efi
//   partition 2   the first side: the image, and its kernel, initrd and arguments as files
//   partition 3   the second side, empty
//
// The first two both have the firmware, device trees and U-Boot, so the card also starts with firmware that ignores
// autoboot.txt. The table is a GPT, to which the machine adds state and data, and an MBR for the Pi 3's ROM.
namespace steppe::build {

struct CardContent {
  std::string_view image, kernel, initrd, arguments;
  std::map<std::string, std::string> extensions;  // as in DiskContent
  std::string_view config;                        // likewise
};
// Returns a sentence on the models that the card cannot start.
std::string_view models_left_out(const spec::Spec& spec);
// Writes the card to `path` (sparse). Every id and time follows from spec and image.
Result<> make_pi_card(const spec::Spec& spec, const CardContent& content, Packages& packages, const Shop& shop,
                      const std::string& path);

}  // namespace steppe::build

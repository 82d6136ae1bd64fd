#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "init/base/result.h"

// Changes to a Raspberry Pi's device tree, which U-Boot makes before it starts the kernel. Pure.
//
// The card's script (image/build/pi_script.cc) only runs a file of commands, so a later image can bring more overlays.
// The files are named by their content, and one word among the kernel's arguments chooses them. So they are on trial,
// kept and dropped together with that word (init/upgrade/arguments/loader_files.h).
namespace steppe::machine {

// By name: a compiled overlay of the owner's, or nothing for a built-in one.
using Overlays = std::map<std::string, std::string>;

// Reads one item of `boot.overlays`: "true", "false" (nullopt), or a .dtbo file in base64, which may have line breaks.
Result<std::optional<std::string>> read_overlay(std::string_view name, std::string_view value);

struct OverlayFiles {
  std::string id;  // begins each file's name
  std::map<std::string, std::string> by_name;
};
// The built-in overlays come first, so that the owner's can change what those add. Both members are empty for none.
OverlayFiles overlay_files(const Overlays& overlays);

}  // namespace steppe::machine

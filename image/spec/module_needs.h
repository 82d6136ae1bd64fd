#pragma once

#include <span>
#include <string_view>

// What a kernel module needs, where that differs from what its section .modinfo says.
namespace steppe::spec {

// Modules that `module` needs and does not declare. The kernel or a device asks for them, so they have no load order.
// Those that a kernel does not have as modules are left out.
struct Companions {
  std::string_view module;
  std::string_view companions;  // names, separated by spaces
};
std::span<const Companions> module_companions();

// Firmware that modules name and that any image may lack. Patterns are over paths below /usr/lib/firmware.
struct OptionalFirmware {
  std::string_view files;
  std::string_view given;  // the row holds only for an image with such a file; empty: for every image
  std::string_view reason;
};
std::span<const OptionalFirmware> optional_firmware();

}  // namespace steppe::spec

#pragma once

#include <string>
#include <string_view>

#include "image/build/root.h"
#include "image/uki/assemble.h"

// Legacy BIOS: Debian's GRUB starts the same file as UEFI firmware does. init/upgrade/grub_slots.h says how it counts.
namespace steppe::build {

// As uki::assemble(), with the section `.bios`, which tells GRUB where the kernel and the initrd lie in the file. An image
// whose arguments GRUB cannot pass on gets none: kInvalid if the spec asks for boot.bios.
Result<std::string> assemble_for_bios(const spec::Spec& spec, std::string_view stub, std::vector<uki::Part> sections);

// GRUB with its script built in. Empty without boot.bios.
struct BiosLoader {
  std::string disk;  // a boot sector and the core, which goes to grub::kCoreSector
  std::string disc;  // El Torito's boot image
  std::string disc_mbr;  // for a disc that is copied to a stick
};
Result<BiosLoader> make_bios_loader(const spec::Spec& spec, Packages& packages, const Shop& shop);

// The section `.ucode`: the processors' microcode as an archive that the kernel reads first. Empty: the spec has none.
Result<std::string> make_microcode(const spec::Spec& spec, Packages& packages);

}  // namespace steppe::build

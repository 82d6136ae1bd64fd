#include "init/boot/module_arguments.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::boot {
namespace {

TEST(ModuleArguments, ReachTheirModuleAlone) {
  constexpr std::string_view kLine =
      "quiet usb-storage.quirks=1:2:u modprobe.blacklist=uas,snd-hda usb_storage.option=\"a b\" pci=usb_storage.x "
      "modprobe.blacklist=xe -- usb_storage.late=1\n";
  EXPECT_EQ(module_of_file("kernel/usb/usb-storage.ko"), "usb_storage");
  EXPECT_EQ(module_arguments(kLine, "usb_storage").parameters, "quirks=1:2:u option=\"a b\" ");
  EXPECT_EQ(module_arguments(kLine, "usb").parameters, "");

  for (const char* module : {"uas", "snd_hda", "xe"})
    EXPECT_TRUE(module_arguments(kLine, module).blacklisted) << module;
  for (const char* module : {"ua", "snd", "usb_storage"})
    EXPECT_FALSE(module_arguments(kLine, module).blacklisted) << module;
}

TEST(ModuleArguments, AnyLineEndsAndGivesNoMoreThanItHas) {
  constexpr std::string_view kBytes = "m.=\" -\n";
  SeededRng rng(3);
  for (int round = 0; round < 5000; ++round) {
    std::string line;
    for (uint64_t left = rng.below(12); left > 0; --left) line += kBytes[rng.below(kBytes.size())];
    ASSERT_LE(module_arguments(line, "m").parameters.size(), line.size()) << line;
  }
}

}  // namespace
}  // namespace steppe::boot

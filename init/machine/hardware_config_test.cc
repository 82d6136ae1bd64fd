#include "init/machine/hardware_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "init/base/rng.h"
#include "init/base/text.h"
#include "init/boot/serial_consoles.h"
#include "init/machine/config_trial.h"
#include "init/machine/hardware_lists.h"
#include "init/machine/profile_merge.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::machine {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Result<MachineConfig> with_block(const std::string& type, const std::string& body) {
  return validate_machine_config("steppe.hcl", "version = 1\n" + type + " {\n" + body + "\n}\n", nullptr);
}

std::string fault_in(const std::string& type, const std::string& body) {
  const Result<MachineConfig> config = with_block(type, body);
  return config.ok() ? "" : config.error().message();
}

TEST(BootBlock, BecomesSortedWords) {
  const auto config = with_block("boot", R"(
    arguments = { pci = "noaer,nomsi", nomodeset = true, noapic = false, "usb-storage.quirks" = "152d:0578:u",
                  "nvme_core.default_ps_max_latency_us" = 0, "amdgpu.dc" = false }
    blacklist = ["uas", "r8169", "uas"])");
  EXPECT_THAT(
      config.value().boot.words,
      ElementsAre("amdgpu.dc=0", "modprobe.blacklist=r8169", "modprobe.blacklist=uas", "nomodeset",
                  "nvme_core.default_ps_max_latency_us=0", "pci=noaer,nomsi", "usb_storage.quirks=152d:0578:u"));
}

TEST(BootBlock, TakesOverlaysAsPeoplePasteThem) {
  std::string tree("\xd0\x0d\xfe\xed\0\0\0\x64", 8);
  tree.resize(100);
  EXPECT_THAT(fault_in("boot", "overlays = { hat = \"" + base64(as_bytes(tree)) + "\" }"), HasSubstr("whole compiled"));

  tree.replace(60, 11, "__overlay__");
  const std::string text = base64(as_bytes(tree));
  const std::string wrapped = text.substr(0, 76) + "\r\n  " + text.substr(76);

  const auto config = with_block("boot", "overlays = {\ni2c = true\nspi = false\nhat = <<EOT\n" + wrapped + "\nEOT\n}");
  EXPECT_EQ(config.value().boot.overlays, (Overlays{{"hat", tree}, {"i2c", ""}}));

  EXPECT_THAT(fault_in("boot", "overlays = { can0 = true }"), HasSubstr("not built in, as i2c, one_wire"));
  EXPECT_THAT(fault_in("boot", R"(overlays = { hat = "/dts-v1/;" })"), HasSubstr("dtc -@"));
  EXPECT_THAT(fault_in("boot", "overlays = { hat = \"" + text.substr(0, 76) + "\" }"), HasSubstr("whole compiled"));
  EXPECT_THAT(fault_in("boot", "overlays = { \"a;reset\" = \"" + text + "\" }"), HasSubstr("is no name"));
}

TEST(BootBlock, OtherOverlaysHaveOtherFiles) {
  std::set<std::string> ids;
  for (const Overlays& overlays : {Overlays{{"i2c", ""}}, {{"spi", ""}}, {{"a", "1"}}, {{"a", "2"}}, {{"b", "1"}}})
    EXPECT_TRUE(ids.insert(overlay_files(overlays).id).second);
}

TEST(BootBlock, FreesTheSerialPort) {
  const auto config = with_block("boot", R"(arguments = { console = "screen" })");
  const kernel::TestTree tree;
  tree.write("sys/class/tty/console/active", "tty0 ttyS1\n");
  tree.write("sys/class/tty/ttyS1/console", "Y");

  tree.write("proc/cmdline", "console=tty0 console=ttyS1\n");
  EXPECT_FALSE(boot::free_serial_ports(tree.at()));
  EXPECT_EQ(tree.read("sys/class/tty/ttyS1/console"), "Y");

  tree.write("proc/cmdline", "console=tty0 console=ttyS1 " + join(config.value().boot.words, " ") + "\n");
  EXPECT_TRUE(boot::free_serial_ports(tree.at()));
  EXPECT_EQ(tree.read("sys/class/tty/ttyS1/console"), "N");
}

TEST(BootBlock, RefusesWhatIsNotAboutHardware) {
  for (const std::string name : {"init",
                                 "rdinit",
                                 "steppe.agent",
                                 "steppe.boot_counted",
                                 "lockdown",
                                 "module.sig_enforce",
                                 "lsm",
                                 "mitigations",
                                 "sysctl.kernel.modprobe",
                                 "dm_verity.require_signatures",
                                 "panic",
                                 "memmap",
                                 "earlycon",
                                 "acpi_rsdp",
                                 "efi",
                                 "modprobe.blacklist",
                                 "loader.takes_arguments",
                                 "nvme.a.b",
                                 "nvme.",
                                 "--",
                                 "pci init",
                                 "nvme.a init"}) {
    EXPECT_THAT(fault_in("boot", "arguments = { \"" + name + "\" = 1 }"), HasSubstr("is not on the list")) << name;
  }
  for (const std::string value : {"noaer init=/x", "a\\\"b", "a;b", "a$b", "*", "a\\nb", ""})
    EXPECT_THAT(fault_in("boot", "arguments = { pci = \"" + value + "\" }"), HasSubstr("without spaces")) << value;

  EXPECT_THAT(fault_in("boot", R"(arguments = { console = "uart,mmio,0x1000" })"), HasSubstr("takes a device"));
  EXPECT_THAT(fault_in("boot", R"(blacklist = ["uas init=x"])"), HasSubstr("is no module's name"));
  EXPECT_THAT(fault_in("boot", R"(signatures = ["text"])"), HasSubstr("sign-arguments"));
  const std::string wide(250, 'x');
  EXPECT_THAT(fault_in("boot", "arguments = { pci = \"" + wide + "\", video = \"" + wide + "\" }"),
              HasSubstr("at most 400"));
}

TEST(BootBlock, NoValueAddsAWordOfItsOwn) {
  constexpr std::string_view kBytes = "ab=,. \t\"'\\$;#-";
  SeededRng rng(7);
  for (int round = 0; round < 2000; ++round) {
    std::string value;
    for (uint64_t left = rng.below(5); left > 0; --left) value += kBytes[rng.below(kBytes.size())];

    const auto config = with_block("boot", "arguments = { pci = " + hcl_text(value) + " }");
    if (!config.ok()) continue;
    ASSERT_THAT(config->boot.words, ElementsAre("pci=" + value));
    ASSERT_EQ(value.find_first_of(" \t\"'\\$;#"), std::string::npos) << value;
  }
}

TEST(BootBlock, MergesByArgumentAndNeedsAReboot) {
  const std::string own = "version = 1\nboot {\narguments = { pci = false, nosmt = true }\nblacklist = [\"uas\"]\n}\n";
  const std::string profile =
      "version = 1\nboot {\narguments = { pci = \"noaer\", tsc = \"x\" }\nblacklist = [\"xe\"]\n}\n";
  MachineConfig config;
  ASSERT_TRUE(add_profile(own, profile, config).ok());

  EXPECT_THAT(config.boot.words, ElementsAre("modprobe.blacklist=uas", "modprobe.blacklist=xe", "nosmt", "tsc=x"));
  EXPECT_FALSE(counts_at_once(Section::kBoot));
  EXPECT_TRUE(counts_at_once(Section::kHardware));
  EXPECT_FALSE(may_set(Trust::kRemote, Section::kBoot) || may_set(Trust::kRemote, Section::kHardware));
}

TEST(HardwareBlock, IsRead) {
  const HardwareSettings hardware = with_block("hardware", R"(
    transparent_hugepages = "never"
    sysfs = { "/sys/block/sd*/queue/rotational" = false }
    card "a" {
      mac      = "02:00:5E:*"
      offloads = { tso = false }
      eee      = false
    }
    zram { size = "2GiB" })")
                                        .value()
                                        .hardware;

  EXPECT_EQ(hardware.sysfs,
            (TextMap{{"block/sd*/queue/rotational", "0"}, {"kernel/mm/transparent_hugepage/enabled", "never"}}));
  EXPECT_EQ(hardware.cards.at("a"), (CardSettings{.mac = "02:00:5e:*", .offloads = {{"tso", false}}, .eee = false}));
  EXPECT_EQ(hardware.zram, ZramSettings{.bytes = Bytes::gib(2).count});
}

TEST(HardwareBlock, NamesWhatIsWrong) {
  for (const char* path :
       {"kernel/uevent_helper", "kernel/security/lockdown", "module/module/parameters/sig_enforce",
        "module/*/parameters/policy", "block/*/queue/../../../kernel/uevent_helper", "block/../queue/a",
        "block/.*/queue/a", "block/*/*/scheduler", "bus/pci/devices/*/config", "block/a/queue/", "*"})
    EXPECT_FALSE(is_hardware_file(path)) << path;

  EXPECT_THAT(fault_in("hardware", R"(sysfs = { "power/state" = "mem" })"), HasSubstr("is not on the list"));
  EXPECT_THAT(fault_in("hardware", R"(cpu_governor = "fast")"), HasSubstr("expected one of: performance"));
  EXPECT_THAT(fault_in("hardware", "card \"a\" { offloads = { tcp = false } }"), HasSubstr("expected one of: rx"));
  EXPECT_THAT(fault_in("hardware", "card \"a\" { offloads = { tso = \"off\" } }"), HasSubstr("true or false"));
  for (const std::string size : {"0%", "500%", "half", "1", "%"})
    EXPECT_THAT(fault_in("hardware", "zram { size = \"" + size + "\" }"), HasSubstr("of the memory")) << size;
}

}  // namespace
}  // namespace steppe::machine

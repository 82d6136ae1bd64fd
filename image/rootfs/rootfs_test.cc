#include <gtest/gtest.h>

#include <format>

#include "image/rootfs/firmware.h"
#include "image/rootfs/modinfo.h"
#include "image/rootfs/modules.h"
#include "image/rootfs/scan.h"
#include "init/boot/module_index.h"

namespace steppe::rootfs {
namespace {

// A module as the reader sees it: ELF header, a section table of three, names, .modinfo.
std::string module(std::string_view modinfo) {
  const std::string names("\0.shstrtab\0.modinfo\0", 20);
  std::string file(64 + 3 * 64, '\0');
  std::memcpy(file.data(),
              "\x7f"
              "ELF\x02\x01",
              6);
  store_le<uint64_t>(file.data() + 40, 64);
  store_le<uint16_t>(file.data() + 58, 64);
  store_le<uint16_t>(file.data() + 60, 3);
  store_le<uint16_t>(file.data() + 62, 1);
  const auto section = [&](size_t index, uint32_t name, std::string_view content) {
    char* row = file.data() + 64 + index * 64;
    store_le<uint32_t>(row, name);
    store_le<uint32_t>(row + 4, 1);
    store_le<uint64_t>(row + 24, file.size());
    store_le<uint64_t>(row + 32, content.size());
    file += content;
  };
  section(1, 1, names);
  section(2, 11, modinfo);
  return file;
}

std::string info(std::string_view name, std::string_view depends, std::string_view more = "") {
  return std::format("name={}", name) + '\0' + std::format("depends={}", depends) + '\0' + std::string(more) +
         "vermagic=6.12 SMP" + '\0';
}

fs::Tree kernel_tree() {
  using namespace std::string_literals;
  fs::Tree tree;
  const std::string base = "lib/modules/6.12/kernel/";
  EXPECT_TRUE(tree.add_file(base + "fs/top.ko",
                            module(info("top", "mid,low", "alias=fs-top\0softdep=pre: crypto-crc32c post: after\0"s)) +
                                "~Module signature appended~\n")
                  .ok());
  EXPECT_TRUE(
      tree.add_file(base + "fs/mid.ko", module(info("mid", "low-er", "alias=pci:v*d*\0alias=has space\0"s))).ok());
  EXPECT_TRUE(tree.add_file(base + "fs/low.ko", module(info("low", "", "alias=acpi*:X:*\0"s))).ok());
  EXPECT_TRUE(tree.add_file(base + "lib/low-er.ko", module(info("low_er", "base"))).ok());
  EXPECT_TRUE(tree.add_file(base + "lib/crc32c_generic.ko", module(info("crc32c_generic", ""))).ok());
  EXPECT_TRUE(tree.add_file("lib/modules/6.12/modules.builtin", "kernel/base.ko\n").ok());
  return tree;
}

TEST(Modinfo, ReadsWhatAModuleSays) {
  const fs::Tree tree = kernel_tree();
  auto read = read_modinfo(as_bytes(tree.find("lib/modules/6.12/kernel/fs/top.ko")->bytes()));
  ASSERT_TRUE(read.ok()) << read.error().message();
  EXPECT_EQ(read->name, "top");
  EXPECT_EQ(read->depends, (std::vector<std::string>{"mid", "low"}));
  EXPECT_EQ(read->wishes_first, std::vector<std::string>{"crypto-crc32c"});
  EXPECT_EQ(read->aliases, std::vector<std::string>{"fs-top"});
  EXPECT_TRUE(read->is_signed);
}

TEST(Modinfo, CutOrChangedIsRefusedOrSafe) {
  const std::string good = module(info("m", "a,b"));
  for (size_t size = 0; size < good.size(); ++size) {
    std::string cut = good.substr(0, size);
    cut.shrink_to_fit();
    EXPECT_FALSE(read_modinfo(as_bytes(cut)).ok()) << size;
  }
  for (size_t at = 0; at < 256; ++at) {
    std::string bad = good;
    bad[at] = '\xff';
    static_cast<void>(read_modinfo(as_bytes(bad)));
  }
}

TEST(Modules, BringWhatTheyNeedInLoadOrder) {
  const fs::Tree tree = kernel_tree();
  auto set = ModuleSet::open(tree, "lib/modules/6.12");
  ASSERT_TRUE(set.ok());
  EXPECT_EQ(set->match("low*"), (std::vector<std::string>{"low", "low_er"}));
  EXPECT_EQ(set->match("kernel/fs/*"), (std::vector<std::string>{"low", "mid", "top"}));
  EXPECT_TRUE(set->is_builtin("base"));
  auto chosen = set->select({"top"});
  ASSERT_TRUE(chosen.ok()) << chosen.error().message();
  EXPECT_EQ(chosen->size(), 5u);
  EXPECT_EQ(chosen->at("top").needs, (std::vector<std::string>{"low_er", "mid", "low", "crc32c_generic"}));
  EXPECT_EQ(chosen->at("top").path, "kernel/fs/top.ko");
  EXPECT_EQ(set->select({"none"}).error().code(), Code::kNotFound);
  EXPECT_FALSE(ModuleSet::open(tree, "lib/modules/6.13").ok());
}

TEST(Modules, BringTheCompanionsThatTheKernelHas) {
  fs::Tree tree;
  for (const auto& [name, depends] : {std::pair("i915", ""), {"mei", ""}, {"mei_gsc", "mei"}, {"broadcom", ""}})
    ASSERT_TRUE(tree.add_file(std::format("modules/{}.ko", name), module(info(name, depends))).ok());

  const auto chosen = ModuleSet::open(tree, "modules")->select({"i915"});
  ASSERT_TRUE(chosen.ok()) << chosen.error().message();
  EXPECT_EQ(chosen->size(), 3u);
  EXPECT_TRUE(chosen->contains("mei_gsc") && chosen->contains("mei"));
  EXPECT_TRUE(chosen->at("i915").needs.empty()) << "a companion loads when its device appears";
}

// A root or an extension with these firmware files, and with a module that names `named` unless that is empty.
fs::Tree with_firmware(const std::vector<std::string>& named, const std::vector<std::string>& files) {
  fs::Tree tree;
  std::string lines;
  for (const std::string& name : named) lines += "firmware=" + name + '\0';
  if (!named.empty()) EXPECT_TRUE(tree.add_file("usr/lib/modules/6.12/card.ko", module(info("card", "", lines))).ok());
  for (const std::string& name : files) EXPECT_TRUE(tree.add_file("usr/lib/firmware/" + name, "").ok());
  return tree;
}

TEST(Firmware, IsThereOptionalOrWaived) {
  const struct {
    std::vector<std::string> named, files, waived;
    bool passes;
  } cases[] = {
      {{"qed/2.bin"}, {"qed/2.bin"}, {}, true},
      {{"qed/2.bin"}, {"qed/2.bin.zst"}, {}, true},
      {{"qed/*"}, {"qed/2.bin"}, {}, true},
      {{"qed/2.bin"}, {"qed/1.bin"}, {}, false},
      {{"qed/2.bin"}, {}, {"qed/*"}, true},
      {{"qed/2.bin"}, {}, {"tigon/*"}, false},
      {{"ql2500_fw.bin"}, {}, {}, true},
      {{"amdgpu/old.bin", "amdgpu/new.bin"}, {"amdgpu/old.bin"}, {}, true},
      {{"amdgpu/old.bin", "amdgpu/new.bin"}, {}, {}, false},
  };
  for (const auto& one : cases)
    EXPECT_EQ(check_firmware(with_firmware(one.named, one.files), {}, one.waived).ok(), one.passes) << &one - cases;
}

TEST(Firmware, ALinkNeedsItsTarget) {
  fs::Tree root = with_firmware({"t4fw.bin"}, {});
  ASSERT_TRUE(root.add_symlink("usr/lib/firmware/t4fw.bin", "t4fw-1.bin").ok());
  EXPECT_FALSE(check_firmware(root, {}, {}).ok());

  ASSERT_TRUE(root.add_file("usr/lib/firmware/t4fw-1.bin", "").ok());
  EXPECT_TRUE(check_firmware(root, {}, {}).ok());
}

TEST(Firmware, OfAnotherDriversExtensionDoesNotCount) {
  const fs::Tree driver = with_firmware({"a.bin"}, {}), files = with_firmware({}, {"a.bin"}),
                 both = with_firmware({"a.bin"}, {"a.bin"});
  EXPECT_TRUE(check_firmware({}, {&both}, {}).ok());
  EXPECT_TRUE(check_firmware(files, {&driver}, {}).ok());
  EXPECT_TRUE(check_firmware(driver, {&files}, {}).ok());
  EXPECT_FALSE(check_firmware({}, {&driver, &both}, {}).ok());
}

TEST(Firmware, TheErrorHasTheLineThatWaivesIt) {
  const fs::Tree root = with_firmware({"qed/1.bin", "qed/2.bin", "rt-1.bin", "x.fw"}, {});
  const std::string message = check_firmware(root, {}, {}).error().message();
  EXPECT_TRUE(message.contains("\n  card: qed/1.bin and 3 more\n")) << message;

  const std::string kernel = "kernel {\npackage = \"k\"" + message.substr(message.rfind('\n')) + "\n}\n";
  const auto cured = spec::parse_spec("image { version = \"1\" }\nboot { init = \"i\" }\n" + kernel, "a.hcl", {});
  ASSERT_TRUE(cured.ok()) << cured.error().message();
  EXPECT_EQ(cured->kernel.waived_firmware, (spec::TextList{"qed/*", "rt-*", "x.fw"}));
  EXPECT_TRUE(check_firmware(root, {}, cured->kernel.waived_firmware).ok());
}

TEST(Modules, OneFromOutsideTheTreeBringsWhatItNeeds) {
  const fs::Tree tree = kernel_tree();
  auto set = ModuleSet::open(tree, "lib/modules/6.12");
  ASSERT_TRUE(set->add("extra/out-side.ko", fs::make_content(module(info("out_side", "mid")))).ok());
  const auto chosen = set->select({"out_side"});
  ASSERT_TRUE(chosen.ok()) << chosen.error().message();
  EXPECT_EQ(chosen->at("out_side").path, "extra/out-side.ko");
  EXPECT_EQ(chosen->at("out_side").needs, (std::vector<std::string>{"low_er", "mid"}));
  EXPECT_EQ(set->add("extra/mid.ko", fs::make_content(module(info("mid", "")))).error().code(), Code::kExists);
  EXPECT_FALSE(set->add("extra/text.ko", fs::make_content("text")).ok());
}

TEST(Modules, OneThatIsWishedAfterAnotherLoadsForTheSameDevices) {
  using namespace std::string_literals;
  const fs::Tree tree = kernel_tree();
  auto set = ModuleSet::open(tree, "lib/modules/6.12");
  ASSERT_TRUE(set->add("extra/after.ko", fs::make_content(module(info("after", "")))).ok());
  ASSERT_TRUE(set->add("extra/card.ko", fs::make_content(module(info("card", "top", "alias=usb:v1*\0"s)))).ok());

  EXPECT_FALSE(set->select({"card"})->contains("after"));
  EXPECT_EQ(set->select({"card", "after"})->at("after").aliases, (std::vector<std::string>{"usb:v1*", "fs-top"}));
}

TEST(Modules, TheIndexIsWhatProcess1Reads) {
  const fs::Tree tree = kernel_tree();
  auto set = ModuleSet::open(tree, "lib/modules/6.12");
  const std::string text = write_module_index(*set->select({"top"}));
  EXPECT_EQ(text,
            "steppe-modules 1\n"
            "file crc32c_generic kernel/lib/crc32c_generic.ko\n"
            "file low kernel/fs/low.ko\n"
            "file low_er kernel/lib/low-er.ko\n"
            "file mid kernel/fs/mid.ko low_er\n"
            "file top kernel/fs/top.ko low_er,mid,low,crc32c_generic\n"
            "alias acpi*:X:* low\n"
            "alias fs-top top\n"
            "alias pci:v*d* mid\n");
  auto index = boot::ModuleIndex::parse(text);
  ASSERT_TRUE(index.ok()) << index.error().message();
  EXPECT_EQ(index->find("pci:v8086d1"), std::vector<std::string_view>{"mid"});
  EXPECT_EQ(index->files("top"),
            (std::vector<std::string_view>{"kernel/lib/low-er.ko", "kernel/fs/mid.ko", "kernel/fs/low.ko",
                                           "kernel/lib/crc32c_generic.ko", "kernel/fs/top.ko"}));
}

TEST(Modules, ACircleOfNeedsEnds) {
  fs::Tree tree;
  ASSERT_TRUE(tree.add_file("m/a.ko", module(info("a", "b"))).ok());
  ASSERT_TRUE(tree.add_file("m/b.ko", module(info("b", "a"))).ok());
  auto chosen = ModuleSet::open(tree, "m")->select({"a"});
  ASSERT_TRUE(chosen.ok());
  EXPECT_EQ(chosen->at("a").needs, std::vector<std::string>{"b"});
}

fs::Tree clean_root() {
  fs::Tree tree;
  EXPECT_TRUE(tree.add_file("usr/bin/steppe",
                            "\x7f"
                            "ELF…",
                            0755)
                  .ok());
  EXPECT_TRUE(tree.add_file("etc/passwd", "root").ok());
  EXPECT_TRUE(tree.add_file("usr/share/steppe/task-root.sqfs", "hsqs BusyBox v1").ok());
  EXPECT_TRUE(tree.add_symlink("lib", "usr/lib").ok());
  EXPECT_TRUE(tree.add_symlink("sbin/reboot", "../proc/1/exe").ok());
  EXPECT_TRUE(tree.add_directory("tmp", 01777).ok());
  return tree;
}

TEST(Scan, ACleanRootHasNoFindings) { EXPECT_TRUE(scan_root(clean_root()).empty()); }

TEST(Scan, FindsWhatIsPlanted) {
  using Kind = Finding::Kind;
  const std::string elf =
      "\x7f"
      "ELF";
  const struct {
    std::string path;
    fs::Node node;
    Kind kind;
  } cases[] = {
      {"usr/bin/sh", {.mode = 0755, .content = fs::make_content(elf)}, Kind::kShell},
      {"usr/bin/zsh-5.9", {.mode = 0755, .content = fs::make_content(elf)}, Kind::kShell},
      {"opt/tool", {.mode = 0644, .content = fs::make_content(elf + " BusyBox v1.37")}, Kind::kShell},
      {"usr/bin/sh", {.kind = fs::NodeKind::kSymlink, .target = "steppe"}, Kind::kShell},
      {"usr/bin/tool", {.kind = fs::NodeKind::kSymlink, .target = "../../opt/bin/python3.13"}, Kind::kInterpreter},
      {"usr/bin/python3.13", {.mode = 0755, .content = fs::make_content(elf)}, Kind::kInterpreter},
      {"usr/lib/x.so", {.mode = 0644, .content = fs::make_content(elf + "PERL5LIB")}, Kind::kInterpreter},
      {"usr/bin/start", {.mode = 0755, .content = fs::make_content("#!/usr/bin/steppe\n")}, Kind::kScript},
      {"usr/bin/up", {.mode = 04755, .content = fs::make_content(elf)}, Kind::kSetuid},
      {"var/box", {.kind = fs::NodeKind::kDirectory, .mode = 02755}, Kind::kSetgid},
      {"usr/bin/raw",
       {.mode = 0755, .content = fs::make_content(elf), .attributes = {"security.capability"}},
       Kind::kCapability},
      {"dev/sda", {.kind = fs::NodeKind::kOther}, Kind::kDevice},
      {"etc/loose", {.mode = 0666}, Kind::kWritable},
  };
  for (const auto& one : cases) {
    fs::Tree tree = clean_root();
    ASSERT_TRUE(tree.add(one.path, one.node).ok());
    const auto findings = scan_root(tree);
    ASSERT_EQ(findings.size(), 1u) << one.path;
    EXPECT_EQ(findings[0].kind, one.kind) << one.path << ": " << findings[0].detail;
    EXPECT_EQ(findings[0].path, one.path);
  }
}

}  // namespace
}  // namespace steppe::rootfs

#include "init/machine/hardware/boot_arguments.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "init/base/text.h"
#include "init/sys/kernel/test_tree.h"
#include "init/upgrade/esp/machine_slots.h"
#include "init/upgrade/esp/uboot_variables.h"
#include "init/upgrade/grub_slots.h"

namespace steppe::hardware {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using Verdict = BootArguments::Verdict;
namespace files = std::filesystem;

// The parameter says whether the loader is a script, as GRUB's is, or systemd-boot.
class Arguments : public testing::TestWithParam<bool> {
 protected:
  void SetUp() override {
    tree_.write("efi/EFI/Linux/steppe-1.efi", "first image");
    tree_.write("run/steppe/cmdline.default", "quiet\n");
    if (!GetParam()) tree_.make_directory("sys/firmware/efi");
    boot();
  }

  std::string add_ons_of(const std::string& image) const {
    std::string line;
    std::error_code absent;
    for (const auto& file : files::directory_iterator(tree_.at("efi/" + image + ".extra.d"), absent))
      line += join(arguments::read_add_on(kernel::read_host_file(file.path()).value(), esp::kArch).value(), " ");
    return line;
  }

  std::string start_by_script() const {
    const std::string once = "efi/" + std::string(arguments::kOnceFile);
    const std::string used = files::exists(tree_.at(once)) ? once : "efi/" + std::string(arguments::kKeptFile);
    const arguments::Words words = arguments::EnvFile::decode(tree_.read(used)).words;
    files::remove(tree_.at(once));
    return join(words, " ");
  }

  std::string start_by_entry(const std::string& image) const {
    std::error_code absent;
    files::rename(tree_.at("efi/loader/entries/arguments+1.conf"), tree_.at("efi/loader/entries/arguments+0-1.conf"),
                  absent);
    if (absent) return add_ons_of("EFI/Linux/" + image);

    EXPECT_EQ(tree_.read("efi/EFI/steppe/arguments/trial.efi"), tree_.read("efi/EFI/Linux/" + image));
    return add_ons_of("EFI/steppe/arguments/trial.efi");
  }

  // Does what the loader does, and returns the words that it adds.
  std::string boot(const std::string& image = "steppe-1.efi") {
    const std::string added = GetParam() ? start_by_script() : start_by_entry(image);
    tree_.write("proc/cmdline", "quiet " + added + (GetParam() ? " loader.takes_arguments\n" : "\n"));
    tree_.write("proc/sys/kernel/random/boot_id", std::to_string(++boots_));
    return added;
  }

  void take(const machine::BootSettings& wanted) {
    ASSERT_TRUE(arguments_.before_reboot(wanted).ok());
    ASSERT_EQ(boot(), join(wanted.words, " "));
    ASSERT_EQ(arguments_.at_start(wanted).value(), Verdict::kOnTrial);
    ASSERT_TRUE(arguments_.keep(wanted).ok());
  }

  const machine::BootSettings good_{.words = {"pci=noaer"}}, bad_{.words = {"mem=1M"}}, none_;
  kernel::TestTree tree_;
  BootArguments arguments_{tree_.at()};
  int boots_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Loaders, Arguments, testing::Bool());

TEST_P(Arguments, AMachineWithoutAnyIsLeftAlone) {
  EXPECT_EQ(arguments_.at_start(none_).value(), Verdict::kNothing);
  EXPECT_TRUE(arguments_.before_reboot(none_).ok());
  EXPECT_FALSE(files::exists(tree_.at("efi/EFI/steppe")));
}

TEST_P(Arguments, ThoseThatAreKeptStayAndCanBeRemoved) {
  take(good_);
  EXPECT_EQ(boot(), "pci=noaer");
  EXPECT_EQ(arguments_.at_start(good_).value(), Verdict::kNothing);
  EXPECT_FALSE(files::exists(tree_.at("efi/EFI/steppe/arguments/trial.efi")));
  EXPECT_EQ(arguments_.files_for_installation("1").size(), 3U);

  take(none_);
  EXPECT_EQ(boot(), "");
}

TEST_P(Arguments, AfterAPanicTheKeptOnesAreBackAndTheTrialIsNotRepeated) {
  take(good_);
  ASSERT_TRUE(arguments_.before_reboot(bad_).ok());
  EXPECT_EQ(boot(), "mem=1M");
  EXPECT_EQ(boot(), "pci=noaer");
  EXPECT_EQ(arguments_.at_start(bad_).value(), Verdict::kFailed);
  EXPECT_THAT(arguments_.problems(bad_),
              ElementsAre(HasSubstr("did not come up with the kernel arguments \"mem=1M\"")));

  ASSERT_TRUE(arguments_.before_reboot(bad_).ok());
  EXPECT_EQ(boot(), "pci=noaer");

  // Once the configuration has gone back, the owner can ask for them again.
  EXPECT_EQ(arguments_.at_start(good_).value(), Verdict::kNothing);
  ASSERT_TRUE(arguments_.before_reboot(bad_).ok());
  EXPECT_EQ(boot(), "mem=1M");
}

TEST_P(Arguments, ARemovalIsOnTrialToo) {
  take(good_);
  ASSERT_TRUE(arguments_.before_reboot(none_).ok());
  EXPECT_EQ(boot(), "");
  EXPECT_EQ(boot(), "pci=noaer");
  EXPECT_EQ(arguments_.at_start(none_).value(), Verdict::kFailed);
}

TEST_P(Arguments, AnOrderlyRebootKeepsThemOnTrialAndAResetDoesNot) {
  EXPECT_EQ(arguments_.at_start(good_).value(), Verdict::kReboot);
  EXPECT_EQ(boot(), "pci=noaer");
  EXPECT_EQ(arguments_.at_start(good_).value(), Verdict::kOnTrial);

  ASSERT_TRUE(arguments_.before_reboot(good_).ok());
  EXPECT_EQ(boot(), "pci=noaer");
  EXPECT_EQ(arguments_.at_start(good_).value(), Verdict::kOnTrial);
  EXPECT_EQ(boot(), "");
}

TEST_P(Arguments, AStartOnTrialWhoseConfigurationWentBackRebootsOnce) {
  ASSERT_TRUE(arguments_.before_reboot(bad_).ok());
  boot();
  EXPECT_EQ(arguments_.at_start(none_).value(), Verdict::kReboot);
  boot();
  EXPECT_EQ(arguments_.at_start(none_).value(), Verdict::kNothing);
}

TEST_P(Arguments, ANewImageGetsThemAndTheOldOneKeepsItsOwn) {
  take(good_);
  tree_.write("efi/EFI/Linux/steppe-2+3.efi", "second image");
  ASSERT_TRUE(arguments_.before_reboot(good_).ok());
  EXPECT_EQ(boot("steppe-2.efi"), "pci=noaer");

  ASSERT_TRUE(arguments_.before_reboot(bad_).ok());
  EXPECT_EQ(boot("steppe-2.efi"), "mem=1M");
  EXPECT_EQ(boot("steppe-1.efi"), "pci=noaer");

  files::remove(tree_.at("efi/EFI/Linux/steppe-2+3.efi"));
  EXPECT_EQ(arguments_.at_start(good_).value(), Verdict::kNothing);
  EXPECT_FALSE(files::exists(tree_.at("efi/EFI/Linux/steppe-2.efi.extra.d")));
}

TEST_P(Arguments, AModuleThatRefusesANewParameterIsNamed) {
  tree_.write("run/steppe/refused-arguments/e1000e", "copybreak=x ");
  EXPECT_THAT(arguments_.refusal({.words = {"e1000e.copybreak=x"}}), HasSubstr("e1000e: it refuses \"copybreak=x\""));
  EXPECT_EQ(arguments_.refusal(good_), "");
}

TEST_P(Arguments, WhatABootPathCannotDoIsSaid) {
  tree_.write("sys/firmware/efi/efivars/SecureBoot-" + std::string(esp::kGlobalGuid), "attr\x01");
  tree_.write("sys/firmware/efi/efivars/db-" + std::string(esp::kImageSecurityGuid), "attr");
  EXPECT_THAT(arguments_.check(good_).error().message(), HasSubstr("steppe-image sign-arguments"));

  files::remove_all(tree_.at("sys"));
  tree_.write("proc/cmdline", "quiet steppe.boot_partition=1");
  EXPECT_THAT(arguments_.problems(good_), ElementsAre(HasSubstr("boot loader is too old")));

  files::remove_all(tree_.at("efi"));
  EXPECT_THAT(arguments_.problems(good_), ElementsAre(HasSubstr("starts from the network")));
  EXPECT_EQ(arguments_.at_start(good_).value(), Verdict::kNothing);
}

TEST(ArgumentsUnderUBoot, AreRequestedForOneStartAndNotCounted) {
  const kernel::TestTree tree;
  tree.write("efi/EFI/Linux/steppe-1.efi", "image");
  tree.write("efi/ubootefi.var", "");
  std::string firmware = "attr";
  for (const char c : std::string_view("Das U-Boot")) firmware += {c, '\0'};
  tree.write("sys/firmware/efi/efivars/LoaderFirmwareInfo-" + std::string(esp::kLoaderGuid), firmware);
  tree.make_directory("run/steppe");

  ASSERT_TRUE(BootArguments(tree.at()).before_reboot({.words = {"mem=1M"}}).ok());
  const std::string entry = esp::requested_entry(tree.read("efi/ubootefi.var"));
  EXPECT_EQ(tree.read("efi/loader/entries/" + entry), arguments::kUncountedEntry);
  EXPECT_FALSE(files::exists(tree.at("efi/loader/entries/arguments+1.conf")));
}

class CardOverlays : public testing::Test {
 protected:
  void SetUp() override {
    tree_.write("efi/autoboot.txt", "");
    tree_.make_directory("run/steppe");
    boot();
  }

  // Does what the card's script does, and returns the commands that it would run.
  std::string boot(const std::string& script_words = "loader.takes_overlays") {
    const std::string once = "efi/" + std::string(arguments::kOnceFile);
    const std::string block =
        tree_.read(files::exists(tree_.at(once)) ? once : "efi/" + std::string(arguments::kKeptFile));
    files::remove(tree_.at(once));

    const std::string words = join(arguments::EnvFile::decode(block).words, " ");
    tree_.write("proc/cmdline", words + " loader.takes_arguments steppe.boot_side=2 " + script_words);
    tree_.write("proc/sys/kernel/random/boot_id", std::to_string(++boots_));
    const std::string id = upgrade::grub::read_environment(block)["overlays"];
    return id.empty() ? "" : tree_.read("efi/EFI/steppe/arguments/overlays/" + id + ".env");
  }

  size_t overlay_file_count() const {
    return std::ranges::distance(files::directory_iterator(tree_.at("efi/EFI/steppe/arguments/overlays")));
  }

  const machine::BootSettings i2c_{.overlays = {{"i2c", ""}}}, own_{.overlays = {{"hat", "compiled"}}}, none_;
  kernel::TestTree tree_;
  BootArguments arguments_{tree_.at()};
  int boots_ = 0;
};

TEST_F(CardOverlays, GetOneStartAndThenTheKeptOnesReturn) {
  ASSERT_TRUE(arguments_.before_reboot(i2c_).ok());
  EXPECT_THAT(boot(), HasSubstr("setenv failed i2c"));
  ASSERT_EQ(arguments_.at_start(i2c_).value(), Verdict::kOnTrial);
  ASSERT_TRUE(arguments_.keep(i2c_).ok());

  ASSERT_TRUE(arguments_.before_reboot(own_).ok());
  EXPECT_THAT(boot(), HasSubstr("setenv failed hat"));
  EXPECT_EQ(overlay_file_count(), 3U);
  EXPECT_THAT(boot(), HasSubstr("setenv failed i2c"));
  EXPECT_EQ(arguments_.at_start(own_).value(), Verdict::kFailed);
  EXPECT_THAT(arguments_.problems(own_), ElementsAre(HasSubstr("did not come up with the overlays hat")));
  EXPECT_EQ(overlay_file_count(), 1U);

  ASSERT_TRUE(arguments_.before_reboot(none_).ok());
  EXPECT_EQ(boot(), "");
  ASSERT_EQ(arguments_.at_start(none_).value(), Verdict::kOnTrial);
  ASSERT_TRUE(arguments_.keep(none_).ok());
  EXPECT_EQ(overlay_file_count(), 0U);
}

TEST_F(CardOverlays, OneThatUBootCannotApplyFailsTheTrial) {
  ASSERT_TRUE(arguments_.before_reboot(own_).ok());
  boot("loader.takes_overlays loader.failed_overlay=hat");
  EXPECT_THAT(arguments_.refusal(own_), HasSubstr("overlay hat: U-Boot cannot apply it"));
}

TEST_F(CardOverlays, AnOldCardAndAPcSayThatTheyTakeNone) {
  boot("");
  EXPECT_EQ(arguments_.at_start(i2c_).value(), Verdict::kNothing);
  EXPECT_THAT(arguments_.problems(i2c_), ElementsAre(HasSubstr("write a new SD card")));
  EXPECT_THAT(arguments_.problems(none_), ElementsAre());

  tree_.write("proc/cmdline", "quiet");
  EXPECT_THAT(arguments_.problems(i2c_), ElementsAre(HasSubstr("only a Raspberry Pi's SD card")));
}

}  // namespace
}  // namespace steppe::hardware

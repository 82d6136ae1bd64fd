#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "drivers/devices/card_health.h"
#include "drivers/devices/cdi_spec.h"
#include "drivers/devices/overdrive_table.h"
#include "drivers/devices/reboot_budget.h"
#include "drivers/devices/tuning_trial.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::devices {
namespace {

using drivers::GpuProfile;
using testing::HasSubstr;

MonoTime second(int64_t count) { return MonoTime{} + std::chrono::seconds(count); }
GpuProfile profile(std::string_view name, std::string_view line) { return GpuProfile::from_line(name, line).value(); }
const std::map<GpuSetting, SettingRange> kRanges = {
    {GpuSetting::kPowerLimit, {100, 370}}, {GpuSetting::kMemoryOffset, {-2000, 6000}}, {GpuSetting::kFan, {30, 100}}};

TEST(CardHealth, HeatNeedsTwoLooksAndWearsOffOnlyWhenCool) {
  CardHealth health(90, std::chrono::seconds(60));
  health.look("", 120, second(0));
  health.look("", 70, second(5));
  health.look("", 90, second(10));
  EXPECT_EQ(health.fault(), "");
  health.look("", 91, second(15));
  EXPECT_THAT(health.fault(), HasSubstr("too hot"));
  EXPECT_EQ(health.broken_for(second(500)), Duration::zero()) << "no reboot mends heat";
  health.look("", 85, second(500));
  health.look("", 80, second(559));
  EXPECT_TRUE(health.hot());
  health.look("", 80, second(560));
  EXPECT_EQ(health.fault(), "");
}

TEST(CardHealth, AFaultThatComesAndGoesStaysOne) {
  CardHealth health(90, std::chrono::seconds(60));
  for (int64_t at = 0; at <= 300; at += 10) {
    health.look(at % 50 == 0 ? "lost" : "", 50, second(at));
    EXPECT_EQ(health.fault(), "lost");
  }
  health.look("", 50, second(360));
  EXPECT_EQ(health.fault(), "");
}

TEST(GpuProfiles, TheMostSpecificWins) {
  const std::vector<GpuProfile> all = {profile("card", "cards=GPU-2 0000:03:00.0"),
                                       profile("here", "model=*3080, node=rig-?"), profile("model", "model=*3080"),
                                       profile("any", ""), profile("later", "")};
  EXPECT_EQ(choose_profile(all, {"GPU-3", "0000:03:00.0", "RTX 3080", "rig-1"})->name, "card");
  EXPECT_EQ(choose_profile(all, {"GPU-1", "0000:01:00.0", "RTX 3080", "rig-1"})->name, "here");
  EXPECT_EQ(choose_profile(all, {"GPU-1", "0000:01:00.0", "RTX 3080", "desk"})->name, "model");
  EXPECT_EQ(choose_profile(all, {"GPU-1", "0000:01:00.0", "RTX 3060", "desk"})->name, "later");
}

TEST(GpuProfiles, MistakesAreNamed) {
  for (const auto& [line, message] : {std::pair{"fan_percent", "expected KEY=VALUE"},
                                      {"fan_percent=1, fan_percent=2", "set twice"},
                                      {"fan_percent=high", "fan_percent"},
                                      {"trial=0s", "1s or longer"},
                                      {"watts=3", "watts"}}) {
    const Result<GpuProfile> read = GpuProfile::from_line("p", line);
    ASSERT_FALSE(read.ok()) << line;
    EXPECT_THAT(read.error().message(), HasSubstr(message));
  }
}

// Whatever happens, the card has settings within its ranges, and only a profile that has lasted becomes the good one.
TEST(TuningTrial, OnlyAProfileThatLastedIsFallenBackTo) {
  const std::vector<GpuProfile> profiles = {profile("a", "power_limit_watts=200, trial=30s"),
                                            profile("b", "fan_percent=50, memory_offset_mhz=-5, trial=30s"),
                                            profile("wild", "power_limit_watts=900")};
  for (unsigned seed = 0; seed < 100; ++seed) {
    std::mt19937 random(seed);
    DeviceRecord record;
    std::optional<TuningTrial> trial(std::in_place, record, "card", "0");
    std::set<GpuSettings> lasted = {{}};
    const GpuProfile* wanted = nullptr;
    GpuSettings before;
    for (int64_t now = 0, since = 0; now < 2000; now += 10) {
      if (random() % 8 == 0) wanted = random() % 6 == 0 ? nullptr : &profiles[random() % profiles.size()];
      const bool reboot = random() % 20 == 0, fault = random() % 20 == 0;
      const bool on_trial = wanted != nullptr && before == wanted->settings && !lasted.contains(before);
      if (reboot) {
        record = DeviceRecord::parse(record.text()).value();
        trial.emplace(record, "card", std::to_string(now + 1));
      }
      const GpuSettings settings = trial->step({wanted, kRanges, fault ? "lost" : "", second(now)});
      ASSERT_TRUE(check_settings(settings, kRanges).ok()) << seed;
      if (fault || (reboot && on_trial) || wanted == nullptr || settings != wanted->settings)
        ASSERT_TRUE(lasted.contains(settings)) << "seed " << seed << " at " << now;
      if (settings != before) since = now;
      if (now - since >= 30) lasted.insert(settings);
      before = settings;
    }
  }
}

TEST(DeviceRecord, VersionOneIsRead) {
  DeviceRecord record = DeviceRecord::parse(kernel::read_host_file("tests/data/devices-1.json").value()).value();
  const GpuProfile fast = profile("fast", record.below("profile/").at("fast"));
  TuningTrial trial(record, "GPU-1", "second-boot");
  EXPECT_EQ(drivers::to_line(trial.step({&fast, kRanges, "", second(0)})), "power_limit_watts=220, fan_percent=70");
  EXPECT_THAT(trial.status(), HasSubstr("the machine restarted"));
  EXPECT_EQ(DeviceRecord::parse(R"({"version": "2"})").error().code(), Code::kUnsupported);
}

TEST(RebootBudget, CountsTheRebootsOfTheLastSpan) {
  const drivers::RebootPolicy policy{.per = std::chrono::seconds(100), .limit = 2};
  const WallTime now = WallTime{} + std::chrono::seconds(1000);
  EXPECT_EQ(spend_reboot(policy, "850 950", now), "950 1000");
  EXPECT_EQ(spend_reboot(policy, "901 950", now), std::nullopt);
  EXPECT_EQ(spend_reboot(policy, "5000 6000", now), std::nullopt) << "the clock has gone back";
}

constexpr std::string_view kPolaris =
    "OD_SCLK:\n0:        300MHz        750mV\n7:       1366MHz       1150mV\nOD_MCLK:\n0:        300MHz        750mV\n"
    "2:       1750MHz        975mV\nOD_RANGE:\nSCLK:     300MHz       2000MHz\nMCLK:     300MHz       2250MHz\n"
    "VDDC:     750mV        1200mV\n";
constexpr std::string_view kNavi =
    "OD_SCLK:\n0: 500Mhz\n1: 2444Mhz\nOD_MCLK:\n0: 97Mhz\n1: 1000MHz\nOD_VDDGFX_OFFSET:\n0mV\nOD_RANGE:\n"
    "SCLK:     500Mhz       2800Mhz\nMCLK:     674Mhz       1075Mhz\n";

TEST(OverdriveTable, CommandsFollowTheGeneration) {
  EXPECT_EQ(read_overdrive_clock(kPolaris, "SCLK")->command('s', 1200), "s 7 1200 1150");
  EXPECT_EQ(read_overdrive_clock(kPolaris, "MCLK")->high, 2250);
  EXPECT_EQ(read_overdrive_clock(kNavi, "MCLK")->command('m', 1050), "m 1 1050");
  EXPECT_EQ(read_overdrive_clock(kNavi, "MCLK")->low, 674);
  EXPECT_FALSE(read_overdrive_clock("OD_SCLK_OFFSET:\n0Mhz\nOD_RANGE:\nSCLK_OFFSET: -500Mhz 1000Mhz\n", "SCLK"));
}

TEST(PciNames, ADeviceOfTheNextVendorIsNotTaken) {
  constexpr std::string_view kList =
      "#\n8086  Intel\n# note\n\t56a0  DG2 [Arc A770]\n\t\t1234 5678  Board\n8088  Other\n\t0100  NIC\n";
  EXPECT_EQ(name_in_pci_ids(kList, 0x8086, 0x56a0), "DG2 [Arc A770]");
  EXPECT_EQ(name_in_pci_ids(kList, 0x8086, 0x0100), "");
}

constexpr std::string_view kCdi = R"({"kind": "a.com/b", "containerEdits": {"env": ["A=1"]}, "devices": [{"name": "0",
  "containerEdits": {"deviceNodes": [{"path": "/dev/x", "permissions": "r"}],
                     "mounts": [{"hostPath": "/h", "containerPath": "/c", "options": ["ro"]}]}}]})";

TEST(CdiSpec, ReadsJson) {
  const CdiSpec spec = CdiSpec::parse(kCdi).value();
  EXPECT_THAT(spec.common.env, testing::ElementsAre("A=1"));
  EXPECT_FALSE(spec.devices.at("0").nodes.at(0).write);
  EXPECT_TRUE(spec.devices.at("0").mounts.at(0).read_only);
  EXPECT_FALSE(CdiSpec::parse(std::string(100'000, '[')).ok());
}

TEST(DeviceParsers, DamagedTextIsRefusedOrSound) {
  for (unsigned seed = 0; seed < 2000; ++seed) {
    std::mt19937 random(seed);
    const auto damaged = [&](std::string_view text) {
      std::string out(text);
      for (int i = 0; i < 2; ++i)
        out.replace(random() % out.size(), random() % 3, random() % 2, text[random() % text.size()]);
      return out;
    };
    if (const auto spec = CdiSpec::parse(damaged(kCdi)); spec.ok()) {
      for (const auto& [name, edits] : spec->devices) {
        for (const drivers::DeviceNode& node : edits.nodes) EXPECT_TRUE(node.task_path.starts_with("/dev/")) << seed;
      }
    }
    if (const auto clock = read_overdrive_clock(damaged(kPolaris), "SCLK")) EXPECT_LE(clock->low, clock->high) << seed;
    if (const auto read = GpuProfile::from_line("p", damaged("model=*, fan_percent=70, core_offset_mhz=-100"));
        read.ok())
      EXPECT_EQ(profile("p", drivers::to_line(read->settings)).settings, read->settings) << seed;
  }
}

}  // namespace
}  // namespace steppe::devices

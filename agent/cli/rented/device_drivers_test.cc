#include "agent/cli/rented/device_drivers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace steppe::rented {
namespace {

namespace fs = std::filesystem;

class DeviceDrivers : public testing::Test {
 protected:
  ~DeviceDrivers() override { fs::remove_all(sys_); }

  void add(const std::string& path, const DrivenDevice& device) {
    fs::create_directories(sys_ / path);
    std::ofstream(sys_ / path / "modalias") << device.modalias << '\n';
    if (!device.driver.empty()) fs::create_symlink("../drivers/" + device.driver, sys_ / path / "driver");
  }

  const fs::path sys_ = fs::path(testing::TempDir()) / ("device-drivers-" + std::to_string(::getpid()));
  const DrivenDevice nvme_{"pci:v0000144Dd0000A808sv0000144Dsd0000A801bc01sc08i02", "nvme"};
  const DrivenDevice raid_{"pci:v00001000d00000060sv00001000sd00001013bc01sc04i00", "megaraid_sas"};
  const DrivenDevice disk_{"scsi:t-0x00", "sd"};
};

TEST_F(DeviceDrivers, ADiskNeedsItsControllerButNoBridge) {
  add("bridge", {"pci:v00008086d00001901sv00001028sd000007A1bc06sc04i00", "pcieport"});
  add("bridge/raid", raid_);
  add("bridge/raid/host0", {"scsi:host", ""});
  add("bridge/raid/host0/disk", disk_);

  EXPECT_THAT(devices_behind(sys_ / "bridge/raid/host0/disk"), testing::ElementsAre(disk_, raid_));
}

TEST_F(DeviceDrivers, AMultipathDiskNeedsTheControllersOfItsSubsystem) {
  add("controller", nvme_);
  fs::create_directories(sys_ / "controller/nvme0");
  fs::create_directories(sys_ / "nvme-subsystem/nvme-subsys0/nvme0n1");
  fs::create_symlink(sys_ / "controller/nvme0", sys_ / "nvme-subsystem/nvme-subsys0/nvme0");

  EXPECT_THAT(devices_behind(sys_ / "nvme-subsystem/nvme-subsys0/nvme0n1"), testing::ElementsAre(nvme_));
}

TEST_F(DeviceDrivers, NamesWhatTheImageLacks) {
  const auto index = boot::ModuleIndex::parse(
      "steppe-modules 1\nfile nvme nvme.ko\nfile sd_mod sd_mod.ko\n"
      "alias pci:v*d*sv*sd*bc01sc08i02* nvme\nalias scsi:t-0x00* sd_mod\n");

  EXPECT_THAT(without_driver({disk_, raid_, nvme_}, *index), testing::ElementsAre(raid_));
}

}  // namespace
}  // namespace steppe::rented

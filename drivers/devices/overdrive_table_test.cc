#include "drivers/devices/overdrive_table.h"

#include <gtest/gtest.h>

namespace steppe::devices {
namespace {

TEST(OverdriveLimit, lowers_every_level_above_it) {
  const auto clock = read_overdrive_clock(
      "OD_SCLK:\n0: 300MHz 750mV\n1: 900MHz 900mV\n2: 1200MHz 1000mV\n3: 1350MHz 1100mV\n"
      "OD_RANGE:\nSCLK: 300MHz 2000MHz\n",
      "SCLK");
  EXPECT_EQ(clock.value_or(OverdriveClock()).limit_commands('s', 1100),
            (std::vector<std::string>{"s 1 900 900", "s 2 1100 1000", "s 3 1100 1100"}));
}

TEST(OverdriveLimit, is_an_offset_on_rdna_4) {
  const std::string range = "OD_RANGE:\nSCLK_OFFSET:    -500Mhz       1000Mhz\n";
  const auto offset = read_overdrive_offset("OD_SCLK_OFFSET:\n0Mhz\n" + range, "0: 500Mhz\n1: 2900Mhz *\n2: 2400Mhz\n")
                          .value_or(OverdriveOffset());
  EXPECT_EQ(std::tuple(offset.low, offset.high, offset.rated_mhz), std::tuple(-500, 1000, 2400));
  EXPECT_EQ(offset.command(-200), "s -200");
  EXPECT_EQ(read_overdrive_offset("OD_SCLK_OFFSET:\n0: -500Mhz\n1: 1000Mhz\n" + range, "")
                .value_or(OverdriveOffset())
                .command(-200),
            "s 1 -200");
  EXPECT_FALSE(read_overdrive_offset("OD_RANGE:\nSCLK: 300MHz 2000MHz\n", ""));
}

}  // namespace
}  // namespace steppe::devices

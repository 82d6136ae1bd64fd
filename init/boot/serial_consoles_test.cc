#include "init/boot/serial_consoles.h"

#include <gtest/gtest.h>

namespace steppe::boot {
namespace {

TEST(SerialConsoles, AreThoseThatFollowAnotherOfTheirType) {
  const auto found =
      additional_consoles("console=tty0 console=ttyS0,115200 quiet console=ttyS1,57600n8 console=ttyS2\n");
  ASSERT_EQ(found.size(), 2U);
  EXPECT_EQ(found[0].name, "ttyS1");
  EXPECT_EQ(found[0].baud, 57600U);
  EXPECT_EQ(found[1].name, "ttyS2");
  EXPECT_EQ(found[1].baud, 9600U);

  for (const char* line : {"console=ttyAMA0 console=ttyS1", "console=ttyS0 console=ttyS0,", "console=tty0 console=tty2",
                           "console=ttyS0 console=ttyS1/../sda", "console=ttyS0 -- console=ttyS1", "console="})
    EXPECT_TRUE(additional_consoles(line).empty()) << line;
}

}  // namespace
}  // namespace steppe::boot

#include "agent/machine/failed_start.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

namespace steppe::machine_api {
namespace {

using testing::HasSubstr;
using testing::Not;

class FailedStart : public testing::Test {
 protected:
  FailedStart() {
    EXPECT_NE(mkdtemp(root_.data()), nullptr);
    std::filesystem::create_directories(root_ + "/state/log/pstore");
    keep("ends", "steppe-ends 1\nthe last end was not orderly: power, a reset or a crash\n");
    keep("services.log.1", "steppe-log 1 boot=a time=1\nof long ago\nsteppe-log 1 boot=b time=1800000000\n");
    keep("services.log", "no such driver\nsteppe-log 1 boot=c time=1800000300\nall is well\n");
  }
  ~FailedStart() override { std::filesystem::remove_all(root_); }
  void keep(const std::string& name, const std::string& text) { std::ofstream(root_ + "/state/log/" + name) << text; }

  std::string root_ = "/tmp/steppe-failed-XXXXXX";
};

TEST_F(FailedStart, HasTheStartBeforeAndTheLastCrashInOrder) {
  keep("pstore/001800000100-dmesg-efi_pstore-180000009001001", "Panic#1 Part1\nan earlier crash\n");
  keep("pstore/001800000300-dmesg-efi_pstore-180000029001001",
       "Panic#1 Part1\n<0>Kernel panic\n" + std::string(60, '\n'));
  keep("pstore/001800000300-dmesg-efi_pstore-180000029302001", "Panic#1 Part2\n<4>before it\n");
  const std::string shown = read_failed_start(root_);
  EXPECT_THAT(shown, HasSubstr("not orderly"));
  EXPECT_THAT(shown, HasSubstr("  <4>before it\n  <0>Kernel panic\n"));
  EXPECT_THAT(shown, HasSubstr("no such driver"));
  for (const char* other : {"earlier crash", "long ago", "all is well", "Part1"})
    EXPECT_THAT(shown, Not(HasSubstr(other)));
}

TEST_F(FailedStart, LeavesOutACrashOfTheTrialBefore) {
  keep("services.log",
       "steppe-log 1 boot=c time=1800000300\nsteppe-log 1 boot=d time=1800000600\n"
       "steppe-log 1 boot=e time=1800000900\nsteppe-log 1 boot=f time=1800001200\n");
  keep("pstore/001800000000-dmesg-efi_pstore-179999999001001", "Panic#1 Part1\n<0>Kernel panic\n");
  EXPECT_THAT(read_failed_start(root_), Not(HasSubstr("Kernel panic")));
  keep("pstore/001800000599-dmesg-efi_pstore-180000059001001", "Panic#1 Part1\n<0>Kernel panic\n");
  EXPECT_THAT(read_failed_start(root_), HasSubstr("Kernel panic"));
}

TEST_F(FailedStart, LeavesOutACrashOfAnotherDay) {
  keep("pstore/001700000000-dmesg-efi_pstore-170000000001001", "Panic#1 Part1\n<0>Kernel panic\n");
  EXPECT_THAT(read_failed_start(root_), Not(HasSubstr("Kernel panic")));
  EXPECT_THAT(read_failed_start(root_ + "/none"), HasSubstr("no state partition"));
}

}  // namespace
}  // namespace steppe::machine_api

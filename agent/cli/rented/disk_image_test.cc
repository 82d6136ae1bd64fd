#include "agent/cli/rented/disk_image.h"

#include <gtest/gtest.h>

namespace steppe::rented {
namespace {

std::string archive_with_root(std::string_view size) {
  const std::string header = "070701" + std::string(48, '0') + std::string(size) + std::string(48, '0');
  return "compressed part" + header + std::string("root.sqfs\0", 10) + "hsqs1234" + "next entry";
}

TEST(RootFileSystem, IsFoundInTheInitrd) {
  EXPECT_EQ(find_root_file_system(archive_with_root("00000008")).value_or(""), "hsqs1234");
}

TEST(RootFileSystem, IsNeverReadPastTheEnd) {
  for (const std::string& initrd : {archive_with_root("00001000"), archive_with_root("no size!"), std::string()})
    EXPECT_EQ(find_root_file_system(initrd).error().code(), Code::kCorrupt);
}

}  // namespace
}  // namespace steppe::rented

#include "agent/services/proxy/launch/carried_program.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

namespace steppe::proxy {
namespace {

ino_t inode_of(const kernel::Fd& file) {
  struct stat status{};
  EXPECT_EQ(::fstat(file.get(), &status), 0);
  return status.st_ino;
}

std::string content_of(const kernel::Fd& file) {
  std::string text(100, '\0');
  text.resize(static_cast<size_t>(::pread(file.get(), text.data(), text.size(), 0)));
  return text;
}

TEST(CarriedProgram, IsSharedUntilAnotherVersionReplacesIt) {
  std::string directory = testing::TempDir() + "carried-XXXXXX";
  ASSERT_NE(::mkdtemp(directory.data()), nullptr);
  const kernel::Fd running = *unpack_program(directory, "first");
  EXPECT_EQ(inode_of(*unpack_program(directory, "first")), inode_of(running));

  for (const char* version : {"other", "other, longer", "other"})
    EXPECT_EQ(content_of(*unpack_program(directory, version)), version);
  EXPECT_EQ(content_of(running), "first");

  std::filesystem::remove_all(directory);
  EXPECT_EQ(execute_carried_program(directory).error().code(), Code::kNotFound);
}

}  // namespace
}  // namespace steppe::proxy

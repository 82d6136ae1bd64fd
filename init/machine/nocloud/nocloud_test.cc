#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "init/base/test_needs.h"
#include "init/machine/nocloud/iso9660.h"
#include "init/machine/nocloud/user_data.h"

namespace steppe::nocloud {
namespace {

class Memory final : public fat::Device {
 public:
  explicit Memory(std::string bytes) : bytes(std::move(bytes)) {}
  uint64_t size() const override { return bytes.size(); }
  Result<> read(uint64_t offset, ByteSpan into) override {
    if (offset > bytes.size() || bytes.size() - offset < into.size()) return {Code::kIo, "past the end"};
    std::ranges::copy(as_bytes(bytes).subspan(offset, into.size()), into.begin());
    return {};
  }
  Result<> write(uint64_t, ByteView) override { return {Code::kDenied, "read-only"}; }
  Result<> sync() override { return {}; }
  std::string bytes;
};

// What `commands` make as the file "volume", in a directory with user-data (70,000 bytes) and meta-data.
Memory made_by(const std::string& commands) {
  const auto directory = std::filesystem::path(testing::TempDir()) / ("nocloud" + std::to_string(getpid()));
  std::filesystem::create_directories(directory / "files");
  std::ofstream(directory / "files/meta-data") << "instance-id: 1\n";
  std::ofstream(directory / "files/user-data") << std::string(70'000, 'u');
  EXPECT_EQ(std::system(("cd " + directory.string() + " && rm -f volume && (" + commands + ") >log 2>&1").c_str()), 0) << commands;
  std::ifstream file(directory / "volume", std::ios::binary);
  std::stringstream text;
  text << file.rdbuf();
  std::filesystem::remove_all(directory);
  return Memory(text.str());
}

// As cloud-localds, virt-install, Proxmox and people make them.
TEST(NoCloud, UserDataOfAllTheirVolumes) {
  if (!is_on_path("xorriso") || !is_on_path("mkfs.fat")) GTEST_SKIP() << "needs xorriso and mkfs.fat";
  for (const char* commands : {
           "xorriso -as mkisofs -quiet -o volume -V cidata -J -r files",
           "xorriso -as mkisofs -quiet -o volume -V cidata -r files",
           "xorriso -as mkisofs -quiet -o volume -V CIDATA -iso-level 3 --norock files",
           "truncate -s 2M volume && mkfs.fat -n CIDATA volume && mcopy -i volume files/meta-data files/user-data ::",
           "truncate -s 40M volume && mkfs.fat -F 32 -n CIDATA volume && mcopy -i volume files/meta-data files/user-data ::",
       }) {
    Memory volume = made_by(commands);
    Result<std::string> read = read_user_data(volume, Bytes(70'000));
    ASSERT_TRUE(read.ok()) << commands << ": " << read.error().message();
    EXPECT_EQ(*read, std::string(70'000, 'u')) << commands;
    EXPECT_EQ(read_user_data(volume, Bytes(69'999)).error().code(), Code::kExhausted) << commands;
  }
}

TEST(NoCloud, UserDataMayBePacked) {
  if (!is_on_path("xorriso")) GTEST_SKIP() << "needs xorriso";
  const char* disc = " && xorriso -as mkisofs -quiet -o volume -V cidata -r files";
  Memory packed = made_by(std::string("gzip files/user-data && mv files/user-data.gz files/user-data") + disc);
  Result<std::string> read = read_user_data(packed, Bytes(70'000));
  ASSERT_TRUE(read.ok()) << read.error().message();
  EXPECT_EQ(*read, std::string(70'000, 'u'));
  EXPECT_EQ(read_user_data(packed, Bytes(69'999)).error().code(), Code::kExhausted) << "a small file may become a large one";
  Memory cut = made_by(std::string("gzip <files/user-data | head -c 60 >cut && mv cut files/user-data") + disc);
  EXPECT_EQ(read_user_data(cut, Bytes(70'000)).error().code(), Code::kCorrupt);
}

TEST(NoCloud, WhatIsNoneOrDamaged) {
  if (!is_on_path("xorriso")) GTEST_SKIP() << "needs xorriso";
  Memory empty(std::string(1 << 20, '\0')), nothing("");
  EXPECT_EQ(read_user_data(empty, Bytes(100)).error().code(), Code::kNotFound);
  EXPECT_EQ(read_user_data(nothing, Bytes(100)).error().code(), Code::kNotFound);
  Memory other = made_by("rm files/user-data && xorriso -as mkisofs -quiet -o volume -V cidata -r files");
  EXPECT_EQ(read_user_data(other, Bytes(100)).error().code(), Code::kNotFound);
  // A root directory that lies past the end, and one whose record is longer than what is there.
  Memory disc = made_by("xorriso -as mkisofs -quiet -o volume -V cidata -r files");
  const uint32_t root = load_le<uint32_t>(disc.bytes.data() + 16 * 2048 + 156 + 2);
  Memory past = disc, cut = disc;
  store_le<uint32_t>(past.bytes.data() + 16 * 2048 + 156 + 2, 0xffff'ffff);
  EXPECT_EQ(read_user_data(past, Bytes(100'000)).error().code(), Code::kCorrupt);
  cut.bytes[root * 2048u] = 5;
  EXPECT_EQ(read_user_data(cut, Bytes(100'000)).error().code(), Code::kCorrupt);
}

}  // namespace
}  // namespace steppe::nocloud

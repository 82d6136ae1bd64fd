#include "init/machine/install/disk_contents.h"

#include <gtest/gtest.h>

#include "init/machine/layout.h"
#include "init/machine/storage/test_disk_file.h"

namespace steppe::install {
namespace {

class DiskInFile final : public machine::BlockReader {
 public:
  explicit DiskInFile(const std::map<uint64_t, std::string>& content)
      : file_(storage::file_of_blocks(content, kSize)) {}

  uint32_t block_bytes() const override { return 512; }
  uint64_t blocks() const override { return kSize; }
  Result<> read(uint64_t, ByteSpan) override { return {Code::kUnsupported, "libblkid reads the file itself"}; }
  Backing backing() override { return {file_.get()}; }

 private:
  static constexpr uint64_t kSize = 32768;
  kernel::Fd file_;
};

struct DosEntry {
  char type;
  char start_mib, size_mib;
};

std::string dos_table(const std::vector<DosEntry>& entries) {
  std::string sector(512, '\0');
  size_t at = 446;
  for (const DosEntry& entry : entries) {
    sector[at + 4] = entry.type;
    sector[at + 9] = static_cast<char>(entry.start_mib * 8);
    sector[at + 13] = static_cast<char>(entry.size_mib * 8);
    at += 16;
  }
  return sector.replace(510, 2, "\x55\xaa");
}

std::string ext2_superblock(const std::string& label) {
  return std::string(512, '\0').replace(56, 2, "\x53\xef").replace(120, label.size(), label);
}

TEST(DiskContents, ListsPrimaryAndLogicalPartitionsOfADosTable) {
  DiskInFile disk({{0, dos_table({{'\x83', 1, 2}, {'\x05', 4, 8}})},
                   {2048 + 2, ext2_superblock("Photos")},
                   {8192, dos_table({{'\x83', 1, 3}})}});
  EXPECT_EQ(list_contents(disk).value(), (std::vector<DiskContent>{{"ext2", "Photos", 2 << 20}, {"", "", 3 << 20}}));
}

TEST(DiskContents, ListsAFileSystemWithoutATable) {
  DiskInFile disk({{2, ext2_superblock("Backup")}});
  EXPECT_EQ(list_contents(disk).value(), (std::vector<DiskContent>{{"ext2", "Backup", 16 << 20}}));
}

TEST(DiskContents, AnInstallationHasAFinishedEspAndState) {
  machine::Gpt table{.partitions = {{.label = std::string(machine::kLabelEsp)}}};
  EXPECT_FALSE(is_installation(table));

  table.partitions.push_back({.type = *machine::parse_guid(machine::kTypeState)});
  EXPECT_TRUE(is_installation(table));

  table.partitions[0].attributes = machine::kUnfinished;
  EXPECT_FALSE(is_installation(table));
}

}  // namespace
}  // namespace steppe::install

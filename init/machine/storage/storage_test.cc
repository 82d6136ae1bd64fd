#include "init/machine/storage/storage.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <map>

#include "init/base/text.h"
#include "init/machine/layout.h"
#include "init/machine/storage/content.h"
#include "init/machine/storage/metadata_volume.h"
#include "init/machine/storage/test_disk_file.h"

namespace steppe::storage {
namespace {

using machine::BlockWriter;
using machine::Guid;
using machine::Partition;

constexpr uint64_t kMib = 2048;  // blocks

// A disk of any size of which only the blocks that were written are kept.
class SparseDisk final : public BlockWriter {
 public:
  SparseDisk(std::map<uint64_t, std::string>& blocks, uint64_t count, uint64_t bad_from = UINT64_MAX) : blocks_(blocks), count_(count), bad_from_(bad_from) {}
  uint32_t block_bytes() const override { return 512; }
  uint64_t blocks() const override { return count_; }
  Result<> read(uint64_t first, ByteSpan into) override {
    EXPECT_LE(first + into.size() / 512, count_);
    for (size_t i = 0; i < into.size() / 512; ++i) {
      auto found = blocks_.find(first + i);
      const std::string block = found == blocks_.end() ? std::string(512, '\0') : found->second;
      std::ranges::copy(as_bytes(block), into.begin() + static_cast<std::ptrdiff_t>(i * 512));
    }
    return {};
  }
  Result<> write(uint64_t first, ByteView from) override {
    if (first + from.size() / 512 > bad_from_) return {Code::kIo, "a bad block"};
    for (size_t i = 0; i < from.size() / 512; ++i) blocks_[first + i] = std::string(as_text(from.subspan(i * 512, 512)));
    return {};
  }
  Result<> flush() override { return {}; }
  Backing backing() override {
    file = storage::file_of_blocks(blocks_, count_);
    return {file.get()};
  }
  kernel::Fd file;

 private:
  std::map<uint64_t, std::string>& blocks_;
  uint64_t count_, bad_from_;
};

struct FakeDisk {
  uint64_t mib = 0;
  std::map<uint64_t, std::string> blocks;
  std::map<uint32_t, std::pair<uint64_t, uint64_t>> known;  // the kernel's partitions: offset and length in bytes
  uint64_t bad_from = UINT64_MAX;                           // no block from there on can be written
  SparseDisk open() { return {blocks, mib * kMib, bad_from}; }
};

// Returns the boot sector of a FAT16 of 1 MiB. Its root directory is block 17.
std::string fat_boot_sector(std::string_view label) {
  std::string boot(512, '\0');
  store_le<uint16_t>(boot.data() + 11, 512);
  boot[13] = 1, boot[14] = 1, boot[16] = 2, boot[17] = 16, boot[21] = '\xf8', boot[22] = 8, boot[38] = 0x29;
  store_le<uint16_t>(boot.data() + 19, 2048);
  return boot.replace(43, 11, label).replace(54, 8, "FAT16   ");
}

// A machine whose mke2fs writes a superblock, whose e2fsck says what it is told to, and whose kernel mounts what has one.
class FakeMachine final : public Hardware {
 public:
  Result<std::vector<device::Disk>> disks() override {
    std::vector<device::Disk> out;
    for (auto& [path, disk] : all) {
      if (hidden > 0 && (late.empty() || late == path)) continue;
      device::Disk one{.name = path.substr(5), .path = path, .bytes = disk.mib << 20, .serial = "S-" + path.substr(5)};
      for (const auto& [number, at] : disk.known) one.partitions.push_back({path + std::to_string(number), number, at.first, at.second});
      out.push_back(std::move(one));
    }
    return out;
  }
  Result<std::vector<std::string>> discs() override {
    std::vector<std::string> out;
    for (const auto& [path, disc] : optical)
      if (hidden == 0) out.push_back(path);
    return out;
  }
  std::string booted_partition() override { return booted; }
  bool disks_may_come() override { return hidden > 0; }
  bool has_slow_controller() override { return has_raid; }
  Result<> unmount(const std::string& target) override {
    did.push_back("unmount " + target);
    return {};
  }
  Result<std::unique_ptr<BlockWriter>> open(const std::string& path, Access) override {
    for (std::map<std::string, FakeDisk>* each : {&all, &optical, &opened})
      if (each->contains(path)) return std::make_unique<SparseDisk>((*each)[path].open());
    return Error(Code::kNotFound, path);
  }
  Result<> add_partition(const std::string& disk, uint32_t number, Bytes offset, Bytes length) override {
    if (all[disk].known.contains(number)) return {Code::kExists, "there"};
    all[disk].known[number] = {offset.count, length.count};
    return {};
  }
  Result<> grow_partition(const std::string& disk, uint32_t number, Bytes offset, Bytes length) override {
    EXPECT_EQ(all[disk].known.at(number).first, offset.count);
    all[disk].known[number].second = length.count;
    return {};
  }
  Result<> forget_partition(const std::string& disk, uint32_t number) override {
    if (busy) return {Code::kUnavailable, "in use"};
    all[disk].known.erase(number);
    return {};
  }
  Result<ProgramEnd> run(const std::string& program, const std::vector<std::string>& arguments, Duration) override {
    const std::string& device = arguments.back();
    did.push_back(program.substr(program.rfind('/') + 1) + " " + device);
    if (!repair_ends.empty() && (arguments.front() == "-f" || program == kXfsRepairer)) {
      did.back() += " " + arguments[arguments.size() - 2];
      const ProgramEnd end = repair_ends.front();
      repair_ends.erase(repair_ends.begin());
      return end;
    }
    if (program == kChecker) return check;
    if (arguments.front() == "user-data") return user_data;
    if (format_fails) return ProgramEnd{1, 0, "mke2fs: no\n"};
    auto [disk, at] = place(device);
    if (program == kXfsFormatter) {
      std::string super = "XFSB" + std::string(508, '\0');
      store_le<uint32_t>(super.data() + 4, std::byteswap(uint32_t{4096}));
      store_le<uint64_t>(super.data() + 8, std::byteswap(at.second / 4096));
      for (const uint64_t group : {uint64_t{0}, std::bit_floor(at.second / 4)})
        EXPECT_TRUE(disk->open().write((at.first + group) / 512, as_bytes(super)).ok());
      return ProgramEnd{};
    }
    std::string super(1024, '\0');
    super[56] = '\x53', super[57] = '\xef';
    store_le<uint32_t>(super.data() + 4, static_cast<uint32_t>(at.second / 4096));
    store_le<uint32_t>(super.data() + 24, 2);
    SparseDisk blocks = disk->open();
    EXPECT_TRUE(blocks.write(at.first / 512 + 2, as_bytes(super)).ok());
    return ProgramEnd{};
  }
  Result<> mount(const kernel::MountRequest& request) override {
    did.push_back("mount " + request.source + " " + request.target);
    flags[request.target] = request.flags;
    types[request.target] = request.type;
    EXPECT_TRUE(place(request.source).first != nullptr) << request.source;
    return {};
  }
  Result<> grow(const std::string& target, Bytes size) override {
    did.push_back("grow " + target + " " + std::to_string(size.count >> 20));
    return {};
  }
  MonoTime now() override { return time; }
  void rest(Duration pause) override {
    time = time + pause;
    if (hidden > 0) --hidden;
  }
  Rng& rng() override { return chance; }

  std::pair<FakeDisk*, std::pair<uint64_t, uint64_t>> place(const std::string& device) {
    if (opened.contains(device)) return {&opened[device], {0, opened[device].mib << 20}};
    for (auto& [path, disk] : all) {
      for (const auto& [number, at] : disk.known)
        if (device == path + std::to_string(number)) return {&disk, at};
    }
    ADD_FAILURE() << "the kernel knows no " << device;
    return {nullptr, {}};
  }

  std::map<std::string, FakeDisk> all, optical;
  std::map<std::string, FakeDisk> opened;  // what encrypted volumes hold
  ProgramEnd user_data{0, 0, "version = 1\n"};  // what a child says that reads one
  std::string booted;
  int hidden = 0;  // rests until the disks come
  std::string late;  // only this one does; "": all
  bool busy = false, format_fails = false;
  ProgramEnd check;
  std::vector<ProgramEnd> repair_ends;
  bool has_raid = false;
  std::vector<std::string> did;
  std::map<std::string, unsigned long> flags;
  std::map<std::string, std::string> types;
  XfsSupport xfs = XfsSupport::kLacking;
  MonoTime time{};
  SeededRng chance{1};
};

constexpr Guid kEspId = {std::byte{0x11}};

// What the image builder writes: an ESP up to the end of an image of `image_mib`, on a disk of `mib`.
FakeDisk builder_disk(uint64_t image_mib, uint64_t mib) {
  FakeDisk disk{.mib = image_mib};
  SparseDisk blocks = disk.open();
  EXPECT_TRUE(new_gpt(blocks, Guid{std::byte{1}}).ok());
  Partition esp{.number = 1, .type = *machine::parse_guid(machine::kTypeEsp), .unique = kEspId, .first = kMib, .last = (image_mib - 1) * kMib - 1, .label = std::string(machine::kLabelEsp)};
  Result<machine::Gpt> made = change_gpt(blocks, {.add = {esp}});
  EXPECT_TRUE(made.ok()) << made.error().message();
  disk.known[1] = {1 << 20, (image_mib - 2) << 20};
  disk.mib = mib;
  return disk;
}

struct Told {
  std::vector<std::string> said, wrong;
};

Outcome start(FakeMachine& machine, Told& told, const machine::Disks& wanted = {}) {
  machine.did.clear();
  told = {};
  const Speech speech{[&](std::string_view text) { told.said.emplace_back(text); }, [&](std::string_view text) { told.wrong.emplace_back(text); }};
  return set_up(machine, [&] { return wanted; }, [](const std::string&) {}, speech, {}, machine.xfs);
}

machine::Gpt table_of(FakeDisk& disk) {
  SparseDisk blocks = disk.open();
  Result<machine::Gpt> gpt = read_gpt(blocks);
  EXPECT_TRUE(gpt.ok()) << gpt.error().message();
  return gpt.ok() ? *gpt : machine::Gpt();
}

const std::vector<std::string> kFirst = {"mount /dev/vda1 /efi", "mke2fs /dev/vda2", "mount /dev/vda2 /state", "mke2fs /dev/vda3", "mount /dev/vda3 /data"};
const std::vector<std::string> kSecond = {"mount /dev/vda1 /efi", "e2fsck /dev/vda2", "mount /dev/vda2 /state", "e2fsck /dev/vda3", "mount /dev/vda3 /data"};

TEST(Storage, ANewDataPartitionGetsXfsByItsDiskOrItsConfiguration) {
  const struct {
    uint64_t mib;
    XfsSupport support;
    const char *configured, *expected;
  } rows[] = {{14'900, XfsSupport::kPresent, "", "xfs"},      {8'000, XfsSupport::kPresent, "", "ext4"},
              {64'000, XfsSupport::kLacking, "", "ext4"},     {64'000, XfsSupport::kPresent, "ext4", "ext4"},
              {8'000, XfsSupport::kPresent, "xfs", "xfs"},    {64'000, XfsSupport::kLacking, "xfs", ""}};
  for (const auto& row : rows) {
    FakeMachine machine;
    Told told;
    machine.all["/dev/vda"] = builder_disk(300, row.mib);
    machine.booted = machine::guid_text(kEspId);
    machine.xfs = row.support;
    const Outcome outcome = start(machine, told, {.data_filesystem = row.configured});
    EXPECT_EQ(machine.types["/state"], "ext4");
    EXPECT_EQ(machine.types["/data"], row.expected) << row.mib << " " << row.configured;
    EXPECT_EQ(outcome.data_is_xfs, machine.types["/data"] == "xfs");
  }
}

TEST(Storage, AnExistingDataPartitionKeepsItsFileSystem) {
  for (const std::string first : {"ext4", "xfs"}) {
    FakeMachine machine;
    Told told;
    machine.all["/dev/vda"] = builder_disk(300, 64'000);
    machine.booted = machine::guid_text(kEspId);
    machine.xfs = XfsSupport::kPresent;
    start(machine, told, {.data_filesystem = first});

    // Its beginning is erased: it cannot be mounted, and must stay for a repair.
    if (first == "xfs") machine.all["/dev/vda"].blocks.erase(machine.all["/dev/vda"].known.at(3).first / 512);
    start(machine, told, {.data_filesystem = first == "xfs" ? "ext4" : "xfs"});
    const auto formats = [](const std::string& step) { return step.starts_with("mk"); };
    EXPECT_TRUE(std::ranges::none_of(machine.did, formats)) << first;
  }
}

TEST(Storage, TheFirstStartMakesAndTheSecondFinds) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = lower(machine::guid_text(kEspId));  // as firmware may have it
  Outcome outcome = start(machine, told);
  EXPECT_EQ(machine.did, kFirst);
  EXPECT_EQ(told.wrong, std::vector<std::string>());
  EXPECT_EQ(outcome.state.done, "created");
  EXPECT_EQ(machine.flags["/state"] & 0xf, 0xeUL) << "nosuid, nodev, noexec";
  EXPECT_EQ(machine.flags["/data"] & 0xf, 0x6UL) << "tasks are executed from there";
  EXPECT_EQ(machine.flags["/efi"] & 0x8e, 0x8eUL) << "and dirsync";
  machine::Gpt gpt = table_of(machine.all["/dev/vda"]);
  ASSERT_EQ(gpt.partitions.size(), 3U);
  EXPECT_TRUE(gpt.primary_good && gpt.backup_good);
  for (const Partition& partition : gpt.partitions) EXPECT_EQ(partition.attributes & machine::kUnfinished, 0U) << partition.label;
  EXPECT_EQ((gpt.partitions[1].last - gpt.partitions[1].first + 1) / kMib, machine::kStateMib);
  EXPECT_EQ(describe(outcome), "steppe-storage 1\nesp /dev/vda1 not checked\nconfig - there is none\nstate /dev/vda2 created\ndata /dev/vda3 created\n");

  outcome = start(machine, told);
  EXPECT_EQ(machine.did, kSecond);
  EXPECT_EQ(outcome.data.done, "checked");
  EXPECT_EQ(table_of(machine.all["/dev/vda"]).partitions[1].unique, gpt.partitions[1].unique);
}

// A machine after its first start, with volumes that have a LUKS signature and their content in FakeMachine::opened.
class EncryptedStorage : public testing::Test, public EncryptedVolumes {
 protected:
  EncryptedStorage() {
    machine_.all["/dev/vda"] = builder_disk(300, 4000);
    machine_.booted = machine::guid_text(kEspId);
  }

  Result<> format(const std::string& partition) override {
    machine_.did.push_back("encrypt " + partition);
    machine_.opened.erase(opened_path(partition));
    auto [disk, at] = machine_.place(partition);
    std::string header = "LUKS\xba\xbe";
    header.resize(4096);
    return disk->open().write(at.first / 512, as_bytes(header));
  }
  Result<> open(const std::string& partition) override {
    machine_.opened[opened_path(partition)].mib = (machine_.place(partition).second.second >> 20) - 16;
    return {};
  }
  Result<> close(const std::string&) override { return {}; }

  Outcome boot() {
    machine_.did.clear();
    wrong_.clear();
    const Speech speech{[](std::string_view) {}, [&](std::string_view text) { wrong_.emplace_back(text); }};
    const auto unlock = [&](const std::string& state) -> Result<EncryptedVolumes*> {
      asked_for_ = state;
      if (!has_key_) return Error(Code::kDenied, "another TPM");
      return static_cast<EncryptedVolumes*>(this);
    };
    return set_up(machine_, [] { return machine::Disks(); }, [](const std::string&) {}, speech, {[&] { return sealed_key_; }, unlock});
  }
  void mark_for_wipe() {
    SparseDisk disk = machine_.all["/dev/vda"].open();
    ASSERT_TRUE(change_gpt(disk, {.mark = {{2, machine::kUnfinished}, {3, machine::kUnfinished}}}).ok());
  }

  FakeMachine machine_;
  bool sealed_key_ = true, has_key_ = true;
  std::string asked_for_;
  std::vector<std::string> wrong_;
};

const std::vector<std::string> kFirstEncrypted = {"mount /dev/vda1 /efi", "encrypt /dev/vda2", "mke2fs /dev/mapper/steppe-vda2", "mount /dev/mapper/steppe-vda2 /state",
                                                  "encrypt /dev/vda3", "mke2fs /dev/mapper/steppe-vda3", "mount /dev/mapper/steppe-vda3 /data"};

TEST_F(EncryptedStorage, IsMadeOpenedGrownAndWipedEncrypted) {
  EXPECT_EQ(boot().state.done, "created, encrypted");
  EXPECT_EQ(machine_.did, kFirstEncrypted);
  machine_.all["/dev/vda"].mib = 9000;
  EXPECT_EQ(boot().data.done, "checked, encrypted");
  EXPECT_EQ(machine_.did.back(), "grow /data 7660");
  mark_for_wipe();
  boot();
  EXPECT_EQ(asked_for_, "/dev/vda2");
  EXPECT_EQ(machine_.did, kFirstEncrypted);
  EXPECT_EQ(wrong_, std::vector<std::string>());
}

TEST_F(EncryptedStorage, WithoutItsKeyNoBlockChanges) {
  boot();
  has_key_ = false;
  machine_.all["/dev/vda"].mib = 9000;
  for (const bool wiped : {false, true}) {
    sealed_key_ = wiped;  // either the volume or the file says that the machine is encrypted
    if (wiped) mark_for_wipe();
    const auto before = machine_.all["/dev/vda"].blocks;
    const Outcome outcome = boot();
    EXPECT_TRUE(outcome.locked);
    EXPECT_EQ(outcome.state.why, "the disk is locked: another TPM");
    EXPECT_EQ(machine_.did, std::vector<std::string>{"mount /dev/vda1 /efi"});
    EXPECT_TRUE(machine_.all["/dev/vda"].blocks == before);
  }
}

TEST_F(EncryptedStorage, TheAttributeAloneKeepsAWipeFromFormattingInClear) {
  SparseDisk disk = machine_.all["/dev/vda"].open();
  ASSERT_TRUE(change_gpt(disk, {}).ok());
  const Partition state{.number = 2, .type = *machine::parse_guid(machine::kTypeState), .unique = {std::byte{2}}, .first = 300 * kMib, .last = 600 * kMib - 1,
                        .attributes = machine::kUnfinished | machine::kEncrypted, .label = std::string(machine::kLabelState)};
  ASSERT_TRUE(change_gpt(disk, {.add = {state}}).ok());
  sealed_key_ = false;
  boot();
  EXPECT_EQ(machine_.did, kFirstEncrypted);
  EXPECT_EQ(table_of(machine_.all["/dev/vda"]).partitions[1].attributes, machine::kEncrypted);
}

TEST_F(EncryptedStorage, APlainPartitionIsNeitherConvertedNorUsed) {
  sealed_key_ = false;
  EXPECT_FALSE(boot().encrypted);
  sealed_key_ = true;
  const auto before = machine_.all["/dev/vda"].blocks;
  const Outcome outcome = boot();
  EXPECT_TRUE(outcome.data.why.starts_with("STEPPE-DATA on /dev/vda3 is not used: it is not encrypted")) << outcome.data.why;
  EXPECT_EQ(outcome.state.damaged, "/dev/vda2") << "the machine does not count as a blank one";
  EXPECT_EQ(machine_.did, std::vector<std::string>{"mount /dev/vda1 /efi"});
  EXPECT_TRUE(machine_.all["/dev/vda"].blocks == before);
}

TEST_F(EncryptedStorage, APlainMachineLeavesEncryptedDataAlone) {
  sealed_key_ = false;
  boot();
  ASSERT_TRUE(format("/dev/vda3").ok());
  const Outcome outcome = boot();
  EXPECT_EQ(outcome.data.why, "STEPPE-DATA on /dev/vda3 is not used: it is encrypted, and this machine is not");
  EXPECT_EQ(machine_.did.back(), "mount /dev/vda2 /state");
}

TEST(Storage, ALargerDiskGrowsData) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  start(machine, told);
  machine.all["/dev/vda"].mib = 9000;
  start(machine, told);
  EXPECT_EQ(machine.did.back(), "grow /data 7676");
  EXPECT_EQ(machine.all["/dev/vda"].known[3].second >> 20, 7676U);
  // Cut off before the file system grew: the next start sees to it.
  start(machine, told);
  EXPECT_EQ(machine.did.back(), "grow /data 7676");
}

TEST(Storage, AStartThatWasCutOffWhileFormattingIsDoneAgain) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  machine.format_fails = true;
  Outcome outcome = start(machine, told);
  EXPECT_EQ(outcome.state.device, "");
  EXPECT_EQ(outcome.state.why, "format STEPPE-STATE on /dev/vda: mke2fs ended with 1: mke2fs: no");
  // What a half-made file system leaves looks like one.
  auto [disk, at] = machine.place("/dev/vda2");
  std::string half(4096, 'x');
  SparseDisk blocks = disk->open();
  ASSERT_TRUE(blocks.write(at.first / 512, as_bytes(half)).ok());
  machine.format_fails = false;
  EXPECT_EQ(start(machine, told).state.done, "created");
  EXPECT_EQ(machine.did, kFirst);
}

TEST(Storage, AFullRepairIsMadeOnceWhenItIsAskedFor) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  start(machine, told);
  machine.check = {4, 0, "UNEXPECTED INCONSISTENCY\n"};
  EXPECT_TRUE(describe(start(machine, told)).ends_with("damaged state /dev/vda2\ndamaged data /dev/vda3\n"));
  EXPECT_EQ(mark_for_repair(machine, {"/dev/vdz1"}).error().code(), Code::kNotFound);

  ASSERT_TRUE(mark_for_repair(machine, {"/dev/vda2", "/dev/vda3"}).ok());
  machine.repair_ends = {{8, 0, "a bad block\n"}, {1, 0, "Pass 2\nUnattached inode 14\nFix? yes\n"}, {}};
  const Outcome outcome = start(machine, told);
  ASSERT_EQ(outcome.repairs.size(), 2U);
  EXPECT_EQ(outcome.repairs[0].shown, (repair::PartitionRepair{"state", "/dev/vda2", repair::Verdict::kFailed, {"e2fsck ended with 8: a bad block"}}));
  EXPECT_EQ(outcome.repairs[1].shown, (repair::PartitionRepair{"data", "/dev/vda3", repair::Verdict::kRepaired, {"found: Unattached inode 14"}}));
  EXPECT_TRUE(describe(outcome).ends_with("data /dev/vda3 repaired\ndamaged state /dev/vda2\n"));
  EXPECT_TRUE(start(machine, told).repairs.empty());
}

TEST(Storage, XfsLosesItsLogOnlyIfAMountCannotReplayIt) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 64'000);
  machine.booted = machine::guid_text(kEspId);
  machine.xfs = XfsSupport::kPresent;
  start(machine, told);
  const auto repaired_after = [&](std::vector<ProgramEnd> ends) {
    EXPECT_TRUE(mark_for_repair(machine, {"/dev/vda3"}).ok());
    machine.repair_ends = std::move(ends);
    const Outcome outcome = start(machine, told);
    EXPECT_EQ(outcome.repairs.size(), 1U) << describe(outcome) << testing::PrintToString(told.wrong);
    return outcome.repairs.at(0).shown;
  };

  EXPECT_EQ(repaired_after({{2}, {0}}).verdict, repair::Verdict::kClean);
  EXPECT_TRUE(std::ranges::contains(machine.did, "unmount /data"));
  EXPECT_TRUE(repaired_after({{2}, {2}, {4}}).lines.at(0).contains("journal could not be replayed"));
  EXPECT_TRUE(std::ranges::contains(machine.did, "xfs_repair /dev/vda3 -L"));

  auto [disk, at] = machine.place("/dev/vda3");
  disk->blocks.erase(at.first / 512);
  EXPECT_EQ(repaired_after({{4}}).verdict, repair::Verdict::kRepaired);
  EXPECT_FALSE(std::ranges::contains(machine.did, "e2fsck /dev/vda3 -y")) << "it is XFS without its first block, too";
}

TEST(Storage, ASlowRaidControllerIsWaitedForAfterANetworkBoot) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  start(machine, told);

  machine.hidden = 150;
  EXPECT_EQ(start(machine, told).state.device, "");
  machine.has_raid = true;
  machine.hidden = 150;
  EXPECT_EQ(start(machine, told).state.device, "/dev/vda2");
}

TEST(Storage, WhatCannotBeRepairedIsLeftAlone) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  start(machine, told);
  machine.check = {4, 0, "UNEXPECTED INCONSISTENCY; RUN fsck MANUALLY.\n\t(i.e., without -a or -p options)\n"};
  Outcome outcome = start(machine, told);
  EXPECT_EQ(machine.did, (std::vector<std::string>{"mount /dev/vda1 /efi", "e2fsck /dev/vda2", "e2fsck /dev/vda3"}));
  EXPECT_EQ(outcome.state.why, "STEPPE-STATE on /dev/vda2 is damaged and is not used: e2fsck ended with 4: UNEXPECTED INCONSISTENCY; RUN fsck MANUALLY.");
  EXPECT_EQ(told.said.back(), "/data is in memory: " + outcome.data.why);
  machine.check = {1, 0, "/dev/vda2: recovering journal\n"};
  EXPECT_EQ(start(machine, told).state.done, "repaired");
  // Something else where the file system was: neither formatted nor mounted.
  machine.check = {};
  auto [disk, at] = machine.place("/dev/vda2");
  std::string other(128 << 10, 'x');
  SparseDisk blocks = disk->open();
  ASSERT_TRUE(blocks.write(at.first / 512, as_bytes(other)).ok());
  outcome = start(machine, told);
  EXPECT_NE(outcome.state.why.find("holds unknown data, expected ext4"), std::string::npos) << outcome.state.why;
  EXPECT_EQ(outcome.data.done, "checked");
  EXPECT_EQ(std::ranges::count(machine.did, "mke2fs /dev/vda2"), 0);
}

TEST(Storage, ADamagedFirstTableIsRepairedFromTheSecond) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  start(machine, told);
  machine.all["/dev/vda"].blocks[1] = std::string(512, '\0');
  machine.all["/dev/vda"].known.clear();  // the kernel looks at the first one only
  EXPECT_EQ(start(machine, told).state.done, "checked");
  EXPECT_EQ(machine.did, kSecond);
  EXPECT_TRUE(table_of(machine.all["/dev/vda"]).primary_good);
}

TEST(Storage, ATableThatCannotBeWrittenKeepsNothingFromItsUse) {
  FakeMachine machine;
  Told told;
  FakeDisk& disk = machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  start(machine, told);
  // The second copy, at the disk's end; then a disk that has grown, whose data would, too.
  disk.blocks.erase(4000 * kMib - 1);
  disk.bad_from = 4000 * kMib - 1;
  for (const uint64_t mib : {4000, 9000}) {
    disk.mib = mib;
    const Outcome outcome = start(machine, told);
    EXPECT_EQ(machine.did, kSecond) << mib;
    EXPECT_EQ(outcome.state.done + ", " + outcome.data.done, "checked, checked") << mib;
    ASSERT_FALSE(told.wrong.empty());
    EXPECT_NE(told.wrong[0].find("a bad block"), std::string::npos) << told.wrong[0];
  }
}

TEST(Storage, AForeignDiskIsNotTouched) {
  FakeMachine machine;
  Told told;
  FakeDisk foreign{.mib = 4000};
  foreign.blocks[0] = std::string(510, '\0') + "\x55\xaa";
  machine.all["/dev/sda"] = foreign;
  Outcome outcome = start(machine, told);
  EXPECT_EQ(machine.did, std::vector<std::string>());
  EXPECT_EQ(outcome.state.why, "no disk of this machine has it");
  outcome = start(machine, told, {.system = machine::DiskChoice{.serial = "S-sda"}});
  EXPECT_EQ(outcome.state.why, "/dev/sda: it holds dos");
  EXPECT_EQ(machine.all["/dev/sda"].blocks, foreign.blocks);
  machine.all["/dev/sda"].known[1] = {1 << 20, 1 << 20};
  machine.busy = true;
  outcome = start(machine, told, {.system = machine::DiskChoice{.serial = "S-sda", .wipe = true}});
  EXPECT_EQ(machine.all["/dev/sda"].blocks, foreign.blocks) << "somebody uses a partition of it";
  machine.busy = false;
  EXPECT_EQ(start(machine, told, {.system = machine::DiskChoice{.serial = "S-sda", .wipe = true}}).state.done, "created");
}

TEST(Storage, WhatLiesOnStateMaySayWhereDataGoes) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  start(machine, told);
  FakeDisk foreign{.mib = 4000};
  foreign.blocks[0] = std::string(510, '\0') + "\x55\xaa";
  machine.all["/dev/vdb"] = foreign;
  machine::Disks applied{.system = {}, .data = machine::DiskChoice{.serial = "S-vdb"}};
  const Speech speech{[](std::string_view) {}, [](std::string_view) {}};
  bool emptied = false;
  const auto wanted = [&] { return !emptied && std::ranges::contains(machine.did, "mount /dev/vda2 /state") ? applied : machine::Disks(); };
  std::string state;
  const auto take_state = [&](const std::string& device) { state = device; };
  machine.did.clear();
  Outcome outcome = set_up(machine, wanted, take_state, speech);
  EXPECT_EQ(outcome.data.why, "/dev/vdb: it holds dos") << "not on the disk that was not chosen";
  EXPECT_EQ(machine.did, (std::vector<std::string>{"mount /dev/vda1 /efi", "e2fsck /dev/vda2", "mount /dev/vda2 /state"}));
  applied.data->wipe = true;
  machine.did.clear();
  outcome = set_up(machine, wanted, take_state, speech);
  EXPECT_EQ(outcome.state.device, "/dev/vda2");
  EXPECT_EQ(outcome.data.device, "/dev/vdb1");
  machine.did.clear();
  EXPECT_EQ(set_up(machine, wanted, take_state, speech).data.done, "checked") << "it is emptied once";
  EXPECT_EQ(state, "/dev/vda2");
  // A factory reset: what was applied is gone before it is read.
  outcome = set_up(machine, wanted, [&](const std::string&) { emptied = true; }, speech);
  EXPECT_EQ(outcome.data.device, "/dev/vda3");
}

TEST(Storage, StateIsUsedWithoutDatasDisk) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  start(machine, told);
  machine.all["/dev/vdb"] = FakeDisk{.mib = 8000};
  machine.late = "/dev/vdb";
  machine.hidden = 1000;
  const machine::Disks wanted{.data = machine::DiskChoice{.min_bytes = uint64_t{6000} << 20}};
  const std::vector<std::string> state_alone = {"mount /dev/vda1 /efi", "e2fsck /dev/vda2", "mount /dev/vda2 /state"};
  Outcome outcome = start(machine, told, wanted);
  EXPECT_EQ(machine.did, state_alone) << "nor is data put where nobody wants it";
  EXPECT_EQ(outcome.state.done, "checked");
  EXPECT_EQ(outcome.state.why, "");
  EXPECT_EQ(outcome.data.why, "no disk fits the choice");
  EXPECT_EQ(told.wrong, std::vector<std::string>{"no partition STEPPE-DATA is laid out: no disk fits the choice"});
  EXPECT_EQ(told.said.back(), "/data is in memory: no disk fits the choice");

  machine.hidden = 300;  // it is only slow, by two minutes
  outcome = start(machine, told, wanted);
  EXPECT_EQ(outcome.state.device, "/dev/vda2");
  EXPECT_EQ(outcome.data.device, "/dev/vdb1");
  EXPECT_EQ(told.wrong, std::vector<std::string>());

  machine.all["/dev/vdc"] = FakeDisk{.mib = 8000};
  outcome = start(machine, told, wanted);
  EXPECT_EQ(machine.did, state_alone);
  EXPECT_EQ(outcome.data.why, "the choice fits more than one disk: /dev/vdb, /dev/vdc");
}

TEST(Storage, WaitsForTheDiskItWasBootedFrom) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  machine.hidden = 30;
  EXPECT_EQ(start(machine, told).state.done, "created");
  EXPECT_EQ(machine.hidden, 0);
  EXPECT_FALSE(told.said[0].starts_with("waiting")) << told.said[0];
  machine.hidden = 150;  // a controller that takes minutes
  Outcome outcome = start(machine, told);
  EXPECT_EQ(outcome.state.done, "checked");
  EXPECT_FALSE(outcome.boot_disk_missing);
  EXPECT_EQ(told.said[0].find("waiting up to 3 min for the disk that was booted from"), 0U) << told.said[0];
  machine.all.clear();
  const MonoTime before = machine.now();
  outcome = start(machine, told);
  EXPECT_EQ(outcome.state.device, "");
  EXPECT_TRUE(outcome.boot_disk_missing);
  EXPECT_GE(machine.now() - before, kBootDiskLimit);
  EXPECT_LT(machine.now() - before, kBootDiskLimit + std::chrono::seconds(2)) << "an image on trial has five minutes";
  EXPECT_NE(told.wrong[0].find("has not come"), std::string::npos) << told.wrong[0];
  EXPECT_EQ(outcome.data.why, outcome.esp.why);
  machine.booted = "";
  const MonoTime again = machine.now();
  start(machine, told);
  EXPECT_EQ(machine.now().ns, again.ns) << "nothing to wait for";
}

TEST(Storage, AnotherSystemsDiskIsNotTakenForTheMissingOne) {
  FakeMachine machine;
  Told told;
  FakeDisk& other = machine.all["/dev/vda"] = builder_disk(300, 4000);
  const auto before = other.blocks;
  machine.booted = machine::guid_text(Guid{std::byte{0x22}});
  EXPECT_EQ(start(machine, told).state.device, "");
  EXPECT_EQ(machine.did, std::vector<std::string>());
  EXPECT_EQ(other.blocks, before);
}

TEST(Storage, WithoutVariablesTheOneInstalledDiskIsMeant) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.all["/dev/vdb"] = FakeDisk{.mib = 100};
  EXPECT_EQ(start(machine, told).state.done, "created");
  EXPECT_EQ(machine.did, kFirst);
  EXPECT_TRUE(machine.all["/dev/vdb"].blocks.empty());
}

TEST(Storage, AConfigurationPartitionIsMountedWhereverItIs) {
  FakeMachine machine;
  Told told;
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.booted = machine::guid_text(kEspId);
  FakeDisk& stick = machine.all["/dev/sda"] = FakeDisk{.mib = 64};
  SparseDisk blocks = stick.open();
  ASSERT_TRUE(new_gpt(blocks, Guid{std::byte{2}}).ok());
  ASSERT_TRUE(change_gpt(blocks, {.add = {{.number = 1, .type = *machine::parse_guid(machine::kTypeConfig), .first = kMib, .last = 9 * kMib - 1, .label = "x"}}}).ok());
  stick.known[1] = {1 << 20, 8 << 20};
  Outcome outcome = start(machine, told);
  EXPECT_EQ(outcome.config.why, "/dev/sda1 holds nothing, expected vfat or ext4");
  EXPECT_EQ(outcome.state.done, "created") << "and goes on";
  stick.blocks[kMib] = fat_boot_sector("NO NAME    ");
  outcome = start(machine, told);
  EXPECT_EQ(outcome.config.device, "/dev/sda1");
  EXPECT_EQ(machine.did[1], "mount /dev/sda1 /run/steppe/config");
  EXPECT_EQ(machine.flags["/run/steppe/config"] & 0xf, 0xfUL) << "nosuid, nodev, noexec, and read-only";
  machine.all["/dev/sdb"] = stick;
  EXPECT_EQ(start(machine, told).config.why, "there are several: /dev/sda1 and /dev/sdb1");
}

FakeDisk labelled(size_t block, size_t at, std::string_view label, size_t sign_at, std::string_view sign) {
  FakeDisk out{.mib = 1};
  std::string bytes(512, '\0');
  out.blocks[block] = bytes.replace(at, label.size(), label).replace(sign_at, sign.size(), sign);
  return out;
}

TEST(UserData, IsOnTheVolumeOfThatLabel) {
  FakeMachine machine;
  Told told;
  const Speech speech{[&](std::string_view text) { told.said.emplace_back(text); }, [&](std::string_view text) { told.wrong.emplace_back(text); }};
  const std::chrono::seconds none(0);
  machine.all["/dev/vda"] = builder_disk(300, 4000);
  machine.all["/dev/vdb"] = FakeDisk{.mib = 1, .blocks = {{0, fat_boot_sector("BACKUP     ")}}};
  EXPECT_EQ(find_user_data(machine, none, speech), std::nullopt);
  EXPECT_TRUE(told.wrong.empty() && machine.did.empty()) << "nobody promised one";
  machine.all["/dev/vdc"] = FakeDisk{.mib = 1, .blocks = {{0, fat_boot_sector("CIDATA     ")}}};
  EXPECT_EQ(find_user_data(machine, none, speech), "version = 1\n");
  EXPECT_EQ(machine.did, std::vector<std::string>{"exe /dev/vdc"}) << "nothing is mounted, nobody else looked at";
  machine.all.erase("/dev/vdc");

  // A drive that comes late; its label and sign lie in the 64th and 65th block.
  machine.optical["/dev/sr0"] = labelled(64, 40, "cidata                          ", 0, "\1CD001");
  machine.hidden = 5;
  EXPECT_EQ(find_user_data(machine, kMetadataLimit, speech), "version = 1\n");
  machine.user_data = {3, 0, "no file user-data\n"};
  EXPECT_EQ(find_user_data(machine, none, speech), std::nullopt);
  EXPECT_EQ(told.wrong.back(), "the user data of /dev/sr0 is not read: there is none");
  machine.user_data = {0, 11, ""};
  EXPECT_EQ(find_user_data(machine, none, speech), std::nullopt);
  machine.optical.clear();
  EXPECT_EQ(find_user_data(machine, kMetadataLimit, speech), std::nullopt);
  EXPECT_EQ(told.wrong.back(), "no volume labelled cidata has come within 20 s");
}

TEST(Content, SaysWhatAnOwnerWouldLose) {
  FakeDisk photos = labelled(2, 120, "photos", 56, "\x53\xef");
  SparseDisk blocks = photos.open();
  EXPECT_EQ(*description_of(blocks), "ext4 \"photos\"");
  photos.blocks.clear();
  EXPECT_EQ(*description_of(blocks), "");
}

// Windows names a stick in its root directory, and leaves what the boot sector says.
TEST(Content, TheNameOfAStickIsInItsRootDirectory) {
  FakeDisk stick = FakeDisk{.mib = 1, .blocks = {{0, fat_boot_sector("NO NAME    ")}}};
  const auto entry = [](std::string_view name, char attributes) { return std::string(name) + attributes + std::string(20, '\0'); };
  std::string directory = entry("\xe5LD NAME   ", 0x08) + entry("Ac.i.d.a.t.", 0x0f) + entry("CIDATA     ", 0x08);
  directory.resize(512);
  stick.blocks[17] = directory;
  SparseDisk blocks = stick.open();
  EXPECT_EQ(*label_of(blocks), "CIDATA");
  stick.blocks.erase(17);
  EXPECT_EQ(*label_of(blocks), "");
}

TEST(Content, SeveralSignaturesAreAllNamedAndAllErased) {
  FakeDisk disk = labelled(2, 120, "data", 56, "\x53\xef");
  disk.mib = 64;
  disk.blocks[kVmfsBlock] = vmfs_magic();
  SparseDisk blocks = disk.open();
  EXPECT_EQ(*content_of(blocks), "VMFS_volume_member and ext4");
  EXPECT_EQ(*own_content_of(blocks), "ext4");

  ASSERT_TRUE(erase_signatures(blocks).ok());
  EXPECT_EQ(*signatures_of(blocks), "");
}

TEST(Content, AFailedProbeIsNotBlank) {
  FakeDisk no_medium;
  SparseDisk blocks = no_medium.open();
  EXPECT_FALSE(content_of(blocks).ok());
}

TEST(Content, NamesWhatItFinds) {
  FakeDisk disk{.mib = 200};
  SparseDisk blocks = disk.open();
  EXPECT_EQ(*content_of(blocks), "");
  EXPECT_FALSE(ext4_size(blocks).ok());
  std::string spare(512, '\0');
  spare[56] = '\x53', spare[57] = '\xef';
  disk.blocks[32768 * 8] = spare;
  EXPECT_EQ(*content_of(blocks), "ext4") << "its first superblock is gone";
  disk.blocks[0] = fat_boot_sector("NO NAME    ");
  EXPECT_EQ(*content_of(blocks), "vfat");
  disk.blocks[0] = std::string(511, '\0') + "x";
  EXPECT_EQ(*content_of(blocks), "ext4");
  disk.blocks.erase(32768 * 8);
  EXPECT_EQ(*content_of(blocks), "unknown data");
  std::string super(512, '\0');
  super[56] = '\x53', super[57] = '\xef';
  store_le<uint32_t>(super.data() + 4, 1000);
  store_le<uint32_t>(super.data() + 24, 2);
  disk.blocks[2] = super;
  EXPECT_EQ(*content_of(blocks), "ext4");
  EXPECT_EQ(ext4_size(blocks)->count, 4096000U);
  super[24] = 9;
  disk.blocks[2] = super;
  EXPECT_EQ(ext4_size(blocks).error().code(), Code::kCorrupt);
}

}  // namespace
}  // namespace steppe::storage

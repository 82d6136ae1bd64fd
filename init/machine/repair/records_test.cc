#include "init/machine/repair/records.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <format>

#include "init/base/rng.h"
#include "init/machine/repair/names.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::repair {
namespace {

std::string fixture(const std::string& name) {
  return kernel::read_host_file("tests/data/repair/" + name).value_or("");
}

TEST(RepairRecords, TheFirstFormatsAreRead) {
  const Report report = read_report(fixture("report-1"));
  ASSERT_EQ(report.repairs.size(), 2U);
  EXPECT_EQ(report.repairs[1].verdict, Verdict::kRepaired);
  EXPECT_EQ(write_report(report), fixture("report-1"));

  const std::vector<Name> names = read_names(fixture("names-1"));
  EXPECT_EQ(names.at(1).path, "volumes/my ledger");
  EXPECT_EQ(write_names(names), fixture("names-1"));
}

TEST(RepairRecords, WhatIsReadOfADamagedFileSurvivesAnotherRound) {
  SeededRng rng(1);
  for (int round = 0; round < 4000; ++round) {
    std::string text = fixture(round % 2 == 0 ? "report-1" : "names-1");
    for (int hit = 0; hit < 3; ++hit) text[rng.below(text.size())] = " \n0\xff"[rng.below(5)];

    EXPECT_EQ(read_report(write_report(read_report(text))), read_report(text));
    EXPECT_EQ(read_names(write_names(read_names(text))), read_names(text));
  }
}

TEST(RepairRecords, ADamagedPartitionIsKnownByItsDevice) {
  const std::string storage = "steppe-storage 1\nstate /dev/vda2 checked\ndata - damaged\ndamaged data /dev/vda3\n";
  EXPECT_EQ(own_partitions(storage), (std::vector<OwnPartition>{{"state", "/dev/vda2"}, {"data", "/dev/vda3", true}}));
  EXPECT_EQ(damaged_device(storage, "state"), "");
  EXPECT_EQ(damaged_device(storage, "data"), "/dev/vda3");
}

TEST(RepairRecords, LostFilesGetTheirNamesBack) {
  const kernel::TestTree tree;
  for (const char* path : {"volumes/ledger/rows", "volumes/reused", "volumes/taken", "log/old"}) tree.write(path, path);
  tree.make_directory("lost+found");
  const kernel::Beneath top = kernel::Beneath::at(tree.at()).value();
  std::vector<Name> names = collect_names(top, "log").value();
  if (names.empty()) GTEST_SKIP() << "SKIPPED: /tmp keeps no times of birth";
  ASSERT_EQ(names.size(), 5U);

  for (size_t i = 1; i < 4; ++i) {
    const std::string lost = std::format("lost+found/{}{}", i == 1 ? "#" : "", names[i].inode);
    ASSERT_TRUE(top.move(names[i].path, top, lost).ok());
  }
  ++names[2].born_ns;
  tree.write("volumes/taken", "newer");

  EXPECT_EQ(restore_names(top, names), std::vector<std::string>{"volumes/ledger"});
  EXPECT_EQ(tree.read("volumes/ledger/rows"), "volumes/ledger/rows");
  EXPECT_EQ(tree.read("volumes/taken"), "newer");
  EXPECT_EQ(list_lost_and_found(top).size(), 2U);
}

TEST(RepairRecords, ARemovedDirectoryIsMadeAgainForWhatWasInIt) {
  const kernel::TestTree tree;
  for (const char* path : {"volumes/ledger/rows", "volumes/deleted/rows"}) tree.write(path, path);
  tree.make_directory("lost+found");
  std::filesystem::permissions(tree.at("volumes/ledger"), std::filesystem::perms{0751});
  const kernel::Beneath top = kernel::Beneath::at(tree.at()).value();
  const std::vector<Name> names = collect_names(top).value();
  if (names.empty()) GTEST_SKIP() << "SKIPPED: /tmp keeps no times of birth";

  ASSERT_TRUE(top.move("volumes/ledger/rows", top, std::format("lost+found/{}", names.back().inode)).ok());
  ASSERT_TRUE(top.remove_tree("volumes").ok());
  EXPECT_EQ(restore_names(top, names), std::vector<std::string>{"volumes/ledger/rows"});
  EXPECT_EQ(top.stat("volumes/ledger").value().mode, 0751U);
  EXPECT_FALSE(top.stat("volumes/deleted").ok());
}

}  // namespace
}  // namespace steppe::repair

#include "init/sys/health/drives.h"

#include <gtest/gtest.h>

#include <map>

#include "init/base/rng.h"

namespace steppe::health {
namespace {

std::string pages_with(size_t size, const std::map<size_t, int>& bytes) {
  std::string out(size, '\0');
  for (const auto& [at, value] : bytes) out[at] = static_cast<char>(value);
  return out;
}

TEST(Drives, NvmeGoesByItsWarningsAndItsWear) {
  const DriveHealth sound = judge_nvme(pages_with(512, {{1, 0x43}, {2, 0x01}, {5, 89}}));
  EXPECT_EQ(sound.state, DriveState::kOk);
  EXPECT_EQ(sound.celsius, 50);
  EXPECT_EQ(sound.wear_percent, 89);

  EXPECT_EQ(judge_nvme(pages_with(512, {{5, 130}})).reason, "has used 130% of its rated life");
  EXPECT_EQ(judge_nvme(pages_with(512, {{0, 4}, {5, 130}})).state, DriveState::kFailing);
  EXPECT_TRUE(judge_nvme(pages_with(512, {{0, 2}})).is_too_hot);
  EXPECT_EQ(judge_nvme("").state, DriveState::kUnknown);
}

TEST(Drives, AtaGoesByItsVerdictInEitherFormOfSenseData) {
  const std::string passed = pages_with(32, {{0, 0x72}, {8, 9}, {17, 0x4f}, {19, 0xc2}});
  EXPECT_EQ(judge_ata({passed}).state, DriveState::kOk);
  EXPECT_EQ(judge_ata({pages_with(32, {{0, 0x72}, {8, 9}, {17, 0xf4}, {19, 0x2c}})}).state, DriveState::kFailing);
  EXPECT_EQ(judge_ata({pages_with(32, {{0, 0xf0}, {10, 0xf4}, {11, 0x2c}})}).state, DriveState::kFailing);
  EXPECT_EQ(judge_ata({pages_with(32, {{0, 0x70}})}).state, DriveState::kUnknown);
}

TEST(Drives, AtaHasItsWearInAStatisticOrAnAttribute) {
  const std::string attributes = pages_with(512, {{2, 177}, {5, 7}, {14, 194}, {19, 41}, {21, 60}});
  EXPECT_EQ(judge_ata({"", attributes}).wear_percent, 93);
  EXPECT_EQ(judge_ata({"", attributes}).celsius, 41);
  EXPECT_EQ(judge_ata({"", attributes, pages_with(4096, {{3586, 7}, {3592, 12}, {3599, 0xc0}})}).wear_percent, 12);
  EXPECT_EQ(judge_ata({"", attributes, "", true}).wear_percent, std::nullopt) << "a hard disk has none";

  EXPECT_EQ(judge_ata({"", pages_with(512, {{2, 197}, {5, 100}, {7, 1}})}).state, DriveState::kOk);
  EXPECT_EQ(judge_ata({"", pages_with(512, {{2, 197}, {5, 100}, {7, 8}})}).reason, "has 8 sectors that it cannot read");
}

TEST(Drives, ZerosAreNoAnswer) {
  EXPECT_EQ(judge_nvme(pages_with(512, {})).state, DriveState::kUnknown);
  EXPECT_EQ(judge_ata({"", pages_with(512, {})}).state, DriveState::kUnknown);
}

TEST(Drives, ReallocationsCountInSectorsOnlyOnAHardDisk) {
  const std::string many = pages_with(512, {{2, 5}, {5, 100}, {7, 100}});
  EXPECT_EQ(judge_ata({"", many, "", true}).reason, "has reallocated 100 bad sectors");
  EXPECT_EQ(judge_ata({"", pages_with(512, {{2, 5}, {5, 100}, {7, 8}, {9, 1}}), "", true}).state, DriveState::kOk);
  EXPECT_EQ(judge_ata({"", many}).state, DriveState::kOk);
  EXPECT_EQ(judge_ata({"", pages_with(512, {{2, 5}, {5, 30}, {7, 100}})}).state, DriveState::kWorn);
}

TEST(Drives, CountersOfAnotherMeaningRaiseNoAlarm) {
  EXPECT_EQ(judge_ata({"", pages_with(512, {{2, 197}, {5, 100}, {7, 100}, {10, 100}})}).state, DriveState::kOk);
  EXPECT_EQ(judge_ata({"", pages_with(512, {{2, 5}, {5, 1}, {7, 1}})}).state, DriveState::kOk);
  EXPECT_EQ(judge_ata({"", pages_with(512, {{2, 198}, {7, 77}})}).state, DriveState::kOk);

  const std::string statistics = pages_with(4096, {{3586, 7}, {3592, 96}, {3599, 0xc0}});
  const std::string young = pages_with(512, {{2, 9}, {7, 22}}), old = pages_with(512, {{2, 9}, {8, 22}});
  EXPECT_EQ(judge_ata({"", young, statistics}).wear_percent, std::nullopt);
  EXPECT_EQ(judge_ata({"", old, statistics}).wear_percent, 96);
  EXPECT_EQ(judge_ata({"", old, statistics, false, "SSSTC CV8-8E128-HP"}).wear_percent, 4);
}

TEST(Drives, EmmcCountsInTenths) {
  EXPECT_EQ(judge_emmc("0x01 0x03", "0x01").wear_percent, 20);
  EXPECT_EQ(judge_emmc("0x0a 0x01", "0x01").state, DriveState::kWorn);
  EXPECT_EQ(judge_emmc("0x01 0x01", "03").state, DriveState::kFailing);
  EXPECT_EQ(judge_emmc("", "").state, DriveState::kUnknown) << "an SD card";
}

TEST(Drives, AnyAnswerHasAReasonForItsVerdict) {
  SeededRng rng(1);
  for (int round = 0; round < 2000; ++round) {
    std::string bytes(rng.below(4200), '\0');
    rng.fill(std::as_writable_bytes(std::span(bytes)));
    for (const DriveHealth& drive : {judge_nvme(bytes), judge_ata({bytes, bytes, bytes}), judge_emmc(bytes, bytes)})
      EXPECT_EQ(drive.state > DriveState::kOk, !drive.reason.empty());
  }
}

}  // namespace
}  // namespace steppe::health

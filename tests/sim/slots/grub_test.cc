#include <gtest/gtest.h>

#include <algorithm>

#include "init/base/text.h"
#include "init/upgrade/grub_slots.h"
#include "tests/sim/slots/fat_disk.h"

namespace steppe::sim {
namespace {

namespace grub = upgrade::grub;

void put_file(FatDisk& disk, const std::string& name, const std::string& content) {
  ASSERT_TRUE(disk.create(name).ok() && disk.append(name, as_bytes(content)).ok());
  ASSERT_TRUE(disk.sync_file(name).ok() && disk.sync_directory().ok());
}

// The choice of the script in image/build/bios_boot.cc, up to its last resorts. Empty: it has come to those.
std::string grub_starts(FatDisk& bios, FatDisk& images) {
  grub::Variables order = grub::read_environment(bios.content(grub::kOrderFile).value());
  grub::Variables tries = grub::read_environment(bios.content(grub::kTriesFile).value());
  std::vector<upgrade::DirectoryEntry> files = images.list().value();
  std::ranges::sort(files, {}, &upgrade::DirectoryEntry::name);
  bool tried = false;
  for (const std::string_view version : split(order["order"], ' ')) {
    for (const upgrade::DirectoryEntry& file : files) {
      const auto slot = upgrade::parse_slot_name(file.name);
      if (!slot || slot->version != version) continue;
      if (slot->good()) return file.name;
      if (!slot->tries_left() || std::exchange(tried, true)) continue;
      const uint64_t used = tries["counted"] == file.name ? parse_uint(tries["used"]).value() : 0;
      if (used >= slot->counter->left) continue;
      const std::string block = *grub::write_environment({{"counted", file.name}, {"used", std::to_string(used + 1)}});
      EXPECT_TRUE(bios.overwrite(grub::kTriesFile, 0, as_bytes(block)).ok() && bios.sync_file(grub::kTriesFile).ok());
      return file.name;
    }
  }
  return "";
}

// An image that is never blessed is staged. It panics or comes up by chance, and the power goes at any write.
TEST(GrubSlots, PowerCutsLeaveAnImageThatStartsAndEndEveryTrial) {
  const upgrade::Plan staging{
      .steps = {{.kind = upgrade::StepKind::kRename, .name = "new.part", .to = "steppe-10+3.efi"}}};
  int with_all_tries = 0;
  for (uint64_t seed = 0; seed < 500; ++seed) {
    SeededRng rng(seed);
    FatDisk bios(rng, 16, grub::kSector), images(rng, 64);
    bios.faults.whole_sectors = true;
    put_file(images, "steppe-9.efi", "good");
    put_file(images, "new.part", "bad");
    put_file(bios, grub::kOrderFile, grub::order_of({"steppe-9.efi"}));
    put_file(bios, grub::kTriesFile, *grub::write_environment({}));
    const auto with_cuts = [&](auto work) {
      (rng.below(2) == 0 ? bios : images).cut_after(rng.below(8));
      work();
      for (FatDisk* disk : {&bios, &images}) {
        if (!disk->off()) disk->power_cut();
        disk->power_on();
        disk->cut_after(0);
      }
    };
    with_cuts([&] {
      if (grub::keep_order(bios, images, staging).ok() && images.rename("new.part", "steppe-10+3.efi").ok())
        (void)images.sync_directory();
    });
    int trials = 0;
    std::string started;
    for (int start = 0; start < 20; ++start) {
      started = grub_starts(bios, images);
      ASSERT_NE(started, "") << "seed " << seed;
      trials += started == "steppe-9.efi" ? 0 : 1;
      if (started != "steppe-9.efi" && rng.below(2) == 0) continue;
      with_cuts([&] {
        if (!grub::take_over_count(bios, images).ok()) return;
        // As recover() does, the name with fewer tries stays.
        std::vector<upgrade::DirectoryEntry> names = images.list().value_or(std::vector<upgrade::DirectoryEntry>());
        std::erase_if(names, [](const auto& one) { return !one.name.starts_with("steppe-10+"); });
        std::ranges::sort(names, {}, &upgrade::DirectoryEntry::name);
        for (size_t i = 1; i < names.size(); ++i) (void)images.forget(names[i].name);
      });
    }
    EXPECT_EQ(started, "steppe-9.efi") << "seed " << seed;
    EXPECT_LE(trials, 6) << "seed " << seed << ": a cut in the rename may give tries back, and not without end";
    with_all_tries += trials == 3 ? 1 : 0;
  }
  EXPECT_GT(with_all_tries, 300);
}

TEST(GrubSlots, TheOrderIsNewestFirstAndFitsOneSector) {
  std::vector<std::string> names = {"steppe-0.9.efi", "slots.a", "steppe-0.10+2-1.efi", "steppe-0.10~rc1.efi"};
  EXPECT_EQ(grub::read_environment(grub::order_of(names)).at("order"), "0.10 0.10~rc1 0.9");
  for (int i = 1; i < 20; ++i) names.push_back(std::format("steppe-{}.{}.efi", i, std::string(60, '1')));
  EXPECT_EQ(grub::order_of(names).size(), grub::kSector);
  EXPECT_TRUE(grub::read_environment(grub::order_of(names)).at("order").starts_with("19."));
}

}  // namespace
}  // namespace steppe::sim

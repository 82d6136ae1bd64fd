#include "init/upgrade/extension/choice.h"

#include <gtest/gtest.h>

namespace steppe::extension {
namespace {

using Cards = std::vector<boot::GraphicsCard>;

constexpr boot::GraphicsCard kKepler{0x10de, 0x1180}, kPascal{0x10de, 0x1b80}, kAmpere{0x10de, 0x2206},
    kBlackwell{0x10de, 0x2b85}, kRadeon{0x1002, 0x73bf}, kArc{0x8086, 0x56a0}, kBmc{0x1a03, 0x2000};

Names used(std::optional<Names> listed, const Cards& cards) {
  const Chosen chosen = choose(std::move(listed), cards);
  Names names = {"amdgpu", "intel-gpu", "nvidia", "nvidia-closed", "nvidia-open", "tools"};
  std::erase_if(names, [&](const std::string& name) { return !is_chosen(chosen, name); });
  return names;
}

TEST(Choice, WithoutAListTheCardsChooseTheirDrivers) {
  const std::pair<Cards, Names> cases[] = {
      {{}, {"tools"}},
      {{kBmc, kKepler}, {"tools"}},
      {{kRadeon, kArc}, {"amdgpu", "intel-gpu", "tools"}},
      {{kPascal}, {"nvidia", "nvidia-closed", "tools"}},
      {{kAmpere, kKepler}, {"nvidia", "nvidia-open", "tools"}},
      {{kAmpere, kPascal}, {"nvidia", "nvidia-closed", "tools"}},
      {{kPascal, kBlackwell}, {"nvidia", "nvidia-open", "tools"}},
  };
  for (const auto& [cards, names] : cases) EXPECT_EQ(used(std::nullopt, cards), names);
}

TEST(Choice, AListDecides) {
  EXPECT_EQ(used(Names{}, {kAmpere, kRadeon}), Names{});
  EXPECT_EQ(used(Names{"amdgpu"}, {kAmpere}), Names{"amdgpu"});
  EXPECT_EQ(used(Names{"nvidia-closed"}, {kAmpere}), (Names{"nvidia", "nvidia-closed"}));
  EXPECT_EQ(used(Names{"nvidia", "nvidia-open"}, {kPascal}), (Names{"nvidia", "nvidia-open"}));
}

TEST(Choice, TheCardsChooseTheFlavourThatAListLeavesOpen) {
  EXPECT_EQ(used(Names{"nvidia"}, {kPascal}), (Names{"nvidia", "nvidia-closed"}));
  EXPECT_EQ(used(Names{"nvidia"}, {kAmpere}), (Names{"nvidia", "nvidia-open"}));
  EXPECT_EQ(used(Names{"nvidia"}, {}), (Names{"nvidia", "nvidia-open"}));
  EXPECT_EQ(used(Names{"nvidia-open", "nvidia-closed"}, {kPascal}), (Names{"nvidia", "nvidia-closed"}));
}

TEST(Choice, IsReportedByName) {
  EXPECT_EQ(reported_names(choose(std::nullopt, Cards{kAmpere, kArc})), (Names{"!amdgpu", "!nvidia-closed"}));
  EXPECT_EQ(reported_names(choose(Names{"nvidia-open", "nvidia-closed"}, Cards{kAmpere})),
            (Names{"nvidia-open", "nvidia"}));
}

}  // namespace
}  // namespace steppe::extension

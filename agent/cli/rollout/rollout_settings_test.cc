#include "agent/cli/rollout/rollout_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace steppe::cli {
namespace {

constexpr const char* kWholeRollout = R"(rollout {
  image           = "0.1.1"
  datacenters     = ["dc1", "edge-*"]
  hardware        = "Dell Inc., *"
  canaries        = 0
  waves           = [1, "10%"]
  max_unavailable = 3
  soak            = "90s"
  auto_revert     = true
  bandwidth       = "2MiB"
  meta {
    rack = "a"
  }
})";

Result<schema::RolloutSpec> rollout_of_flags(const std::vector<std::string>& words, schema::RolloutSpec spec = {}) {
  STEPPE_TRY(const Flags flags, Flags::parse(rollout_flags(), words));
  STEPPE_TRY_VOID(take_rollout_flags(flags, spec));
  return spec;
}

TEST(RolloutSettings, AFileSaysWhatFlagsSay) {
  const auto file = parse_rollout_file("r.hcl", kWholeRollout);
  ASSERT_TRUE(file.ok()) << file.error().message();
  const auto flags = rollout_of_flags({"-image=0.1.1", "-datacenter=dc1", "-datacenter=edge-*",
                                       "-hardware=Dell Inc., *", "-canaries=0", "-waves=1, 10%", "-max-unavailable=3",
                                       "-soak=1m30s", "-auto-revert", "-bandwidth=2MiB", "-meta=rack=a"});
  ASSERT_TRUE(flags.ok()) << flags.error().message();
  EXPECT_EQ(file->DebugString(), flags->DebugString());
  EXPECT_TRUE(file->has_canaries());
  EXPECT_EQ(file->bandwidth(), 2U << 20);
  EXPECT_EQ(file->hardware_size(), 1);

  const auto both = rollout_of_flags({"-auto-revert=false", "-datacenter=dc2"}, *file);
  EXPECT_FALSE(both->auto_revert());
  EXPECT_THAT(both->datacenters(), testing::ElementsAre("dc2"));
  EXPECT_EQ(both->image(), "0.1.1");
}

TEST(RolloutSettings, EachOneHasItsField) {
  for (const Flags::Spec& flag : rollout_flags()) {
    bool taken = false;
    for (const char* value : {"true", "3", "3s", "3KiB", "a=b"}) {
      const auto spec = rollout_of_flags({"-" + std::string(flag.name) + "=" + value});
      taken = taken || (spec.ok() && spec->ByteSizeLong() > 0);
    }
    EXPECT_TRUE(taken) << flag.name;
  }
  EXPECT_EQ(rollout_flags().size(), static_cast<size_t>(schema::RolloutSpec::descriptor()->field_count()));
}

TEST(RolloutSettings, MistakesAreNamedWithTheirPlace) {
  const std::pair<const char*, const char*> wrong[] = {
      {"\nmax_unavailble = 2", "r.hcl:2"}, {"max_unavailble = 2", "Did you mean \"max_unavailable\""},
      {"soak = 5", "expected a duration"}, {"canaries = [1, 2]", "expected one value"},
      {"waves = [[1]]", "a list of them"}, {"selector {}", "Unexpected block"}};
  for (const auto& [text, said] : wrong) {
    const auto spec = parse_rollout_file("r.hcl", text);
    ASSERT_FALSE(spec.ok()) << text;
    EXPECT_THAT(spec.error().message(), testing::HasSubstr(said));
  }
  EXPECT_THAT(rollout_of_flags({"-meta=rack"}).error().message(), testing::HasSubstr("-meta: expected KEY=VALUE"));
}

TEST(RolloutSettings, AFileFromWindowsReadsTheSame) {
  std::string saved = "\xef\xbb\xbf";
  for (const char c : std::string(kWholeRollout)) saved += c == '\n' ? std::string("\r\n") : std::string(1, c);
  const auto spec = parse_rollout_file("r.hcl", saved);
  ASSERT_TRUE(spec.ok()) << spec.error().message();
  EXPECT_EQ(spec->DebugString(), parse_rollout_file("r.hcl", kWholeRollout)->DebugString());
}

}  // namespace
}  // namespace steppe::cli

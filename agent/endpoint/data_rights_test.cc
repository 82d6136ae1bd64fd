// tests/integration/data/data_rights.sh shows that each command asks.
#include "agent/endpoint/data_rights.h"

#include <gtest/gtest.h>

namespace steppe::endpoint {
namespace {

// A letter for each kind of storage, in the order of DataKind: 'y' if the use is allowed.
std::string allowed_kinds(const Identity& who, DataUse use, DataPiece piece = {.space = "red", .name = "data"}) {
  std::string verdicts;
  for (const DataKind kind : {DataKind::kNamedVolume, DataKind::kDynamicVolume, DataKind::kConfiguredVolume,
                              DataKind::kHostPath, DataKind::kCsiVolume}) {
    piece.kind = kind;
    verdicts += data_lacks(who, use, piece).empty() ? 'y' : '-';
  }
  return verdicts;
}

constexpr CapabilitySet kOfTeam{Capability::kSubmitJob, Capability::kHostVolumeCreate, Capability::kHostVolumeDelete};

TEST(DataRights, ATeamWithoutVolumeRulesHasItsNamedVolumes) {
  const auto team = granted_identity("team", {{"red", kOfTeam}});
  EXPECT_EQ(allowed_kinds(*team, DataUse::kMount), "y--y-");
  EXPECT_EQ(allowed_kinds(*team, DataUse::kDelete), "yy---");
  for (const DataUse use : {DataUse::kRead, DataUse::kWrite, DataUse::kMove}) {
    EXPECT_EQ(allowed_kinds(*team, use), "y----");
    EXPECT_EQ(allowed_kinds(*team, use, {.space = "blue"}), "-----");
    EXPECT_EQ(allowed_kinds(*team, use, {.space = "red", .of_former_namespace = true}), "-----");
    EXPECT_EQ(allowed_kinds(*team, use, {.space = "red", .outside_own_pools = true}),
              use == DataUse::kRead ? "y----" : "-----");
  }
}

TEST(DataRights, WhoRunsTheNodesHasHostPathsAndDeletesNamedVolumes) {
  const auto who = granted_identity("nodes", {{"red", {Capability::kSubmitJob}}, {"", {Capability::kNodeWrite}}});
  EXPECT_EQ(allowed_kinds(*who, DataUse::kWrite), "y--y-");
  EXPECT_EQ(allowed_kinds(*who, DataUse::kDelete), "y----");
  EXPECT_EQ(allowed_kinds(*who, DataUse::kDelete, {.space = "blue"}), "-----");
}

}  // namespace
}  // namespace steppe::endpoint

#include "agent/state/encoding/carried_scores.h"

#include <google/protobuf/unknown_field_set.h>
#include <gtest/gtest.h>

#include <array>

#include "agent/schema/alloc.pb.h"
#include "agent/state/encoding/score_pack.h"

namespace steppe::state {
namespace {

std::string two_nodes(Rng& rng) {
  using enum ScoreName;
  const std::array<NamedScore, 5> scores{
      {{kSpread, 1}, {kBinpack, 2}, {kAntiAffinity, 3}, {kAffinity, 4}, {kReschedulePenalty, 5}}};
  std::string packed;
  add_node_scores(Uuid::random(rng), 0.5, scores, packed);
  add_node_scores(Uuid::random(rng), 0.25, std::span(scores).subspan(1), packed);
  return packed;
}

TEST(CarriedScores, SurviveTheWireAndExpandToTheirNames) {
  SeededRng rng(1);
  const std::string packed = two_nodes(rng);
  schema::AllocMetric sent, metric;
  carry_scores(packed, sent);
  ASSERT_TRUE(metric.ParseFromString(sent.SerializeAsString()));
  EXPECT_TRUE(metric.score_meta_data().empty());

  expand_carried_scores(metric);
  ASSERT_EQ(metric.score_meta_data_size(), 2);
  double expected = 0;
  for (const char* name :
       {"allocation-spread", "binpack", "job-anti-affinity", "node-affinity", "node-reschedule-penalty"})
    EXPECT_EQ(metric.score_meta_data(0).scores().at(name), ++expected);
  EXPECT_EQ(metric.score_meta_data(1).norm_score(), 0.25);

  EXPECT_EQ(pack_scores(metric), packed);
  EXPECT_EQ(metric.ByteSizeLong(), 0U);
}

TEST(CarriedScores, ThoseOfOtherNamesAreExpandedInstead) {
  schema::AllocMetric metric;
  metric.add_score_meta_data()->set_node_id(Uuid().text());
  (*metric.mutable_score_meta_data(0)->mutable_scores())["preemption"] = 1;
  carry_scores(pack_scores(metric), metric);

  EXPECT_EQ(take_carried_scores(metric), "");
  EXPECT_EQ(metric.score_meta_data(0).scores().at("preemption"), 1);
}

TEST(CarriedScores, DamagedOnesAreTakenOnlyIfASnapshotWouldKeepThem) {
  SeededRng rng(2);
  int refused = 0;
  for (int round = 0; round < 3000; ++round) {
    std::string bytes = two_nodes(rng);
    bytes[rng.below(bytes.size())] = static_cast<char>(rng.below(10));
    if (round % 4 == 0) bytes.resize(rng.below(bytes.size() + 10));
    schema::AllocMetric metric;
    schema::AllocMetric::GetReflection()->MutableUnknownFields(&metric)->AddLengthDelimited(1000, bytes);

    expand_carried_scores(metric);
    if (metric.score_meta_data().empty()) ++refused;
    else ASSERT_EQ(pack_scores(metric), bytes) << round;
  }
  EXPECT_GT(refused, 750);
  EXPECT_LT(refused, 1500);
}

}  // namespace
}  // namespace steppe::state

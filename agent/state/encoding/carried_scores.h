#pragma once

#include <span>
#include <string>
#include <string_view>

#include "init/base/ids.h"

namespace steppe::schema {
class AllocMetric;
}

// Node scores that stay packed (score_pack.h) from the scheduler through the log to the row. As messages they are five
// maps, which cost more to build, copy and parse than the rest of an alloc.
//
// They travel in field 1000 of AllocMetric, which the schema leaves undeclared so that the API cannot show or take it.
// The log may have it from kDenseLogVersion on.
namespace steppe::state {

// The values are the codes of the packed form.
enum class ScoreName : uint8_t { kBinpack = 1, kAntiAffinity, kReschedulePenalty, kAffinity, kSpread };

struct NamedScore {
  ScoreName name;
  double value;
};

// Adds a node to `packed`, which starts empty. Requires the scores in the alphabetical order of their names in the API.
void add_node_scores(const Uuid& node, double norm_score, std::span<const NamedScore> scores, std::string& packed);

// Requires that `metric` has no scores yet.
void carry_scores(std::string_view packed, schema::AllocMetric& metric);
// Moves them out of `metric`. Empty when it carries none, or none that add_node_scores() could have made.
std::string take_carried_scores(schema::AllocMetric& metric);
// Turns them into ScoreMetaData.
void expand_carried_scores(schema::AllocMetric& metric);

}  // namespace steppe::state

#include "agent/server/nodes/heard_nodes.h"

#include <gtest/gtest.h>

#include <map>

namespace steppe::server {
namespace {

TEST(HeardNodes, AgreesWithAMap) {
  SeededRng rng(1);
  std::vector<NodeId> ids(200);
  for (NodeId& id : ids) id = NodeId::random(rng);
  HeardNodes heard;
  std::map<NodeId, int64_t> model;

  for (int64_t now = 0; now < 3000; ++now) {
    const NodeId& speaks = ids[rng.below(ids.size())];
    const bool came = model.insert_or_assign(speaks, now).second;
    heard.note(speaks, {now});
    heard.note(speaks, {now - 50});

    const size_t went = std::erase_if(model, [now](const auto& entry) { return entry.second < now - 150; });
    ASSERT_EQ(heard.sweep({now - 150}), came || went > 0);
    ASSERT_EQ(heard.nodes().size(), model.size());
    const NodeId& asked = ids[rng.below(ids.size())];
    ASSERT_EQ(heard.contains(asked), model.contains(asked));
  }
}

TEST(HeardNodes, APauseOfTheServerIsNoSilence) {
  SeededRng rng(1);
  HeardNodes heard;
  heard.note(NodeId::random(rng), {10});
  heard.note(NodeId::random(rng), {100});
  heard.excuse(Duration(80), {100});

  heard.sweep({90});
  EXPECT_EQ(heard.nodes().size(), 2u);
  heard.sweep({101});
  EXPECT_TRUE(heard.nodes().empty());
}

}  // namespace
}  // namespace steppe::server

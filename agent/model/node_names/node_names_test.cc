#include "agent/model/node_names/node_names.h"

#include <gtest/gtest.h>

namespace steppe::model {
namespace {

using Ids = std::vector<std::string>;

TEST(NodeNames, ANameMeansTheNodeOfItsMember) {
  const NamedNode nodes[] = {{"aa", "rig", true, 1}, {"bb", "rig", false, 2}, {"cc", "rig", false, 3}};
  for (const NamedNode& node : nodes) EXPECT_EQ(resolve_node(nodes, {"rig", {node.id}}), Ids{node.id});
}

TEST(NodeNames, WithoutAMemberRunningNodesComeBeforeTheNewest) {
  NamedNode nodes[] = {{"aa", "rig", true, 1}, {"bb", "rig", true, 3}, {"cc", "rig", true, 2}};
  EXPECT_EQ(resolve_node(nodes, {"rig"}), Ids{"bb"});
  nodes[0].down = false;
  EXPECT_EQ(resolve_node(nodes, {"rig"}), Ids{"aa"});
  nodes[2].down = false;
  EXPECT_EQ(resolve_node(nodes, {"rig"}), (Ids{"aa", "cc"}));
}

TEST(NodeNames, ANameBeatsAShortPrefixButNoPrintedId) {
  const NamedNode nodes[] = {{"db345678-1", "x"}, {"db399999-1", "db345678"}, {"11111111-1", "db"}};
  EXPECT_EQ(resolve_node(nodes, {"db"}), Ids{"11111111-1"});
  EXPECT_EQ(resolve_node(nodes, {"db345678"}), Ids{"db345678-1"});
  EXPECT_EQ(resolve_node(nodes, {"DB3"}), (Ids{"db345678-1", "db399999-1"}));
  EXPECT_EQ(resolve_node(nodes, {"x"}), Ids{"db345678-1"});
  for (const char* word : {"", "1", "y"}) EXPECT_EQ(resolve_node(nodes, {word}), Ids()) << word;
}

}  // namespace
}  // namespace steppe::model

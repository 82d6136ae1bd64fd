#include "agent/monitoring/metrics/fleet_metrics.h"

#include <gtest/gtest.h>

#include "agent/schema/readings.pb.h"

namespace steppe::server {
namespace {

TEST(FleetMetrics, ANodeThatIsAwayShowsNoOldValues) {
  schema::FleetReadingsReply fleet;
  schema::FleetNodeReadings& node = *fleet.add_nodes();
  node.set_name("rig-7");
  node.mutable_readings()->add_cards()->set_celsius(61);
  schema::PublishedNumber& number = *node.mutable_readings()->add_tasks()->add_numbers();
  number.set_name("rate");
  number.set_value(812);

  EXPECT_EQ(fleet_metrics_text(fleet),
            "# TYPE steppe_node_up gauge\n"
            "steppe_node_up{node_id=\"\",datacenter=\"\",node_class=\"none\",node_pool=\"\",host=\"rig-7\"} 0\n");

  node.set_up(true);
  const std::string text = fleet_metrics_text(fleet);
  EXPECT_TRUE(text.contains("model=\"\"} 61\n") && text.contains("host=\"rig-7\"} 812\n")) << text;
  EXPECT_FALSE(text.contains("power_watts") || text.contains("disk")) << text;
}

}  // namespace
}  // namespace steppe::server

#include "agent/monitoring/conditions/route_conditions.h"

#include "agent/ingress/observed_routes.h"
#include "agent/monitoring/conditions/test_watched_cluster.h"
#include "agent/schema/ingress.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"

namespace steppe::conditions {
namespace {

io::Task<void> store_routes(server::Core& core, schema::IngressRoutes routes) {
  const auto done = co_await server::ItemBatch().put(tables::kIngressRoutes, "default/sensor", routes).commit(core);
  EXPECT_TRUE(done.ok());
}

TEST(RouteConditions, ADeviceThatRebootsIsNoOutageOfTheSite) {
  server::TestCluster cluster;
  const auto is_alarming = [&](const char* device) {
    schema::IngressRoutes routes;
    schema::IngressRoute& route = *routes.add_routes();
    route.set_host("pump-4.example.org");
    route.set_device(device);
    route.set_reach(std::string(ingress::reach_state::kUnhealthy));
    route.set_obstacle("no healthy instance: none runs");
    cluster.run(store_routes(cluster.server->core(), routes));

    Findings out{.subject = Subject::job("default", "sensor")};
    examine_routes(cluster.snapshot(), out);
    return !out.found.empty();
  };

  EXPECT_TRUE(is_alarming(""));
  EXPECT_FALSE(is_alarming("pump-4"));
}

}  // namespace
}  // namespace steppe::conditions

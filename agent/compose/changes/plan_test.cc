#include "agent/compose/changes/plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/compose/changes/services.h"
#include "agent/compose/pasted_file.h"
#include "agent/jobspec/parse.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/pinned_image.h"
#include "agent/model/update_kind.h"

namespace steppe::compose {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

schema::Job job_of(const std::string& services, const TranslateOptions& options = {}) {
  const std::string file = "volumes: {rows: {}}\nservices: {" + services + "}";
  schema::Job job = jobspec::parse("job", translate_pasted({file, "", "shop"}, options).value().job_text, {}).value();
  add_type_and_counts(job);
  return job;
}

schema::Job shop_of(const std::string& image) {
  return job_of("db: {image: " + image +
                ", volumes: ['rows:/rows']}, migrate: {image: a, depends_on: [db]}, web: {image: " + image +
                ", ports: ['80:80'], labels: {steppe.https: 'shop.example.org:80'}, "
                "depends_on: {migrate: {condition: service_completed_successfully}}}");
}

TEST(Plan, NamesAServiceThatIsNoLongerRestarted) {
  const schema::Job restarted = job_of("web: {image: a, restart: on-failure}"), ending = job_of("web: {image: a}");
  EXPECT_THAT(notes_of_update(restarted, ending), ElementsAre(HasSubstr("except on edge nodes: web.")));
  EXPECT_THAT(notes_of_update(ending, ending), IsEmpty());
  EXPECT_THAT(notes_of_update({}, ending), IsEmpty());
}

TEST(Plan, NamesServicesNamesPortsAndData) {
  EXPECT_THAT(losses_of_update({}, shop_of("a")), IsEmpty());
  EXPECT_THAT(losses_of_update(shop_of("a"), shop_of("b")), IsEmpty());
  EXPECT_THAT(losses_of_update(shop_of("a"), job_of("web: {image: a}")),
              ElementsAre(HasSubstr("removed: db, migrate"), HasSubstr("https://shop.example.org"),
                          HasSubstr("published: 80"), HasSubstr("stays on its node: shop_rows")));

  schema::Job down = shop_of("a");
  down.set_stop(true);
  EXPECT_THAT(losses_of_removal(down, {}), IsEmpty());
  EXPECT_THAT(losses_of_removal(down, {"shop_rows"}), ElementsAre(HasSubstr("deleted with their data: shop_rows")));
}

TEST(Plan, AnOmittedPlacementStays) {
  const std::string web = "web: {image: a}";
  const schema::Job kept = job_of(web, {.deployed_placement = {.instances = 3, .node_pool = "edge"}});
  EXPECT_EQ(kept.node_pool(), "edge");
  EXPECT_THAT(losses_of_update(job_of(web, {.instances = 3, .node_pool = "edge"}), kept), IsEmpty());

  const DeployedPlacement everywhere{.node_pool = "edge", .every_node = true};
  EXPECT_EQ(job_of(web, {.deployed_placement = everywhere}).type(), "system");
  EXPECT_EQ(job_of(web, {.every_node = false, .deployed_placement = everywhere}).type(), "service");
  EXPECT_EQ(job_of(web, {.instances = 1, .deployed_placement = everywhere}).type(), "service");
  EXPECT_EQ(job_of(web, {.every_node = true, .deployed_placement = {.instances = 3}}).type(), "system");
  EXPECT_EQ(job_of(web, {.node_pool = "lab", .deployed_placement = everywhere}).node_pool(), "lab");
}

TEST(Plan, ProjectsWithoutACommonNameOrPortHaveOtherAddresses) {
  const schema::Job at_81 = job_of("web: {image: a, ports: ['81:80']}");
  EXPECT_TRUE(have_other_addresses(shop_of("a"), at_81));
  EXPECT_FALSE(have_other_addresses(shop_of("a"), job_of("web: {image: a, ports: ['80:80']}")));
  EXPECT_FALSE(have_other_addresses(job_of("web: {image: a}"), at_81));
}

TEST(Plan, NamesFewerInstancesAndAnotherPool) {
  const std::string web = "web: {image: a}";
  EXPECT_THAT(losses_of_update(job_of(web, {.instances = 3}), job_of(web)), ElementsAre("Instances go from 3 to 1"));
  EXPECT_THAT(losses_of_update(job_of(web), job_of(web, {.instances = 3})), IsEmpty());
  EXPECT_THAT(losses_of_update(job_of(web, {.node_pool = "edge"}), job_of(web, {.node_pool = "default"})),
              ElementsAre("The project leaves the pool edge"));
  EXPECT_THAT(losses_of_update(job_of("web: {image: a, scale: 3}"), job_of(web)),
              ElementsAre("Replicas of web go from 3 to 1"));
}

TEST(Services, OnlyTheChosenGroupsAreUpdated) {
  EXPECT_THAT(with_dependencies(shop_of("a"), {"web"}), ElementsAre("db", "migrate", "web"));
  const schema::Job updated = update_groups(shop_of("a"), shop_of("b"), {"web"});
  EXPECT_EQ(model::image_of(updated.task_groups(0).tasks(0)), "a");
  EXPECT_EQ(model::image_of(updated.task_groups(2).tasks(0)), "b");

  const schema::Job alone = update_groups({}, shop_of("a"), {"web"});
  EXPECT_THAT(services_of(alone), ElementsAre("web"));
  EXPECT_THAT(model::dependencies_of(alone.task_groups(0)), IsEmpty());

  schema::Job down = shop_of("a");
  down.set_stop(true);
  EXPECT_TRUE(model::is_stopped(update_groups(down, shop_of("a"), {"web"}).task_groups(0)));
}

TEST(Services, AStopOrAOneOffRunsNoMigration) {
  const schema::Job before = shop_of("a");
  schema::Job after = before;
  model::stop_group(*after.mutable_task_groups(0));
  (*after.add_task_groups()->mutable_meta())["steppe_one_off"] = "web";

  EXPECT_EQ(model::update_kind(before, after, "migrate"), model::UpdateKind::kInPlace);
  EXPECT_EQ(model::update_kind(after, before, "migrate"), model::UpdateKind::kInPlace);
  EXPECT_EQ(model::update_kind(after, shop_of("b"), "migrate"), model::UpdateKind::kDestructive);
  EXPECT_EQ(model::unmet_dependency(after, model::dependencies_of(after.task_groups(1)), {}), "");
}

}  // namespace
}  // namespace steppe::compose

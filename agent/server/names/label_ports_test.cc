#include <gmock/gmock.h>

#include "agent/ingress/ingress_job.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/schema/ingress.pb.h"
#include "agent/server/names/declared_names.h"
#include "agent/services/catalog/login_hashes.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

class LabelPortsTest : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.add_node(
        [](schema::Node& node) { node.mutable_node_resources()->add_node_networks()->set_mode("bridge"); });
    choose_private_ports(true);
  }

  // The rules must follow each entry, as those of a new server do.
  template <class Command>
  void apply(schema::LogType type, const Command& command) {
    const state::Snapshot before = cluster_.snapshot();
    names_.at(before);
    const state::Outcome outcome = cluster_.apply(type, command);
    names_.applied(before, cluster_.snapshot(), outcome);
    EXPECT_EQ(names_.at(cluster_.snapshot()).digest(), DeclaredNames().at(cluster_.snapshot()).digest());
  }

  void choose_private_ports(bool is_on) {
    schema::CatalogSettings settings;
    settings.set_private_ports(is_on);
    schema::LogItems command;
    *command.add_writes() = tables::kCatalogSettings.put("ports", settings);
    apply(schema::LOG_ITEMS, command);
  }

  void register_ingress(bool is_stopped) {
    schema::LogJobRegister command;
    *command.mutable_job() = scheduler::TestCluster::job(ingress::kJob, 1);
    command.mutable_job()->set_namespace_(std::string(ingress::kNamespace));
    command.mutable_job()->set_stop(is_stopped);
    (*command.mutable_job()->mutable_meta())["change"] = cluster_.uuid();
    apply(schema::LOG_JOB_REGISTER, command);
  }

  void mark_ingress_stable() {
    schema::LogJobStability command;
    command.set_namespace_(std::string(ingress::kNamespace));
    command.set_job_id(std::string(ingress::kJob));
    command.set_job_version(cluster_.snapshot().job(ingress::kNamespace, ingress::kJob)->version());
    command.set_stable(true);
    apply(schema::LOG_JOB_STABILITY, command);
  }

  void run_project(const std::vector<std::string>& tags = {}) {
    schema::Job job = scheduler::TestCluster::job("shop", 1);
    (*job.mutable_meta())["steppe_compose"] = "true";
    schema::TaskGroup& group = *job.mutable_task_groups(0);
    group.add_networks()->set_mode("bridge");
    group.mutable_networks(0)->add_dynamic_ports()->set_label("to_80");
    group.add_services()->set_name("shop-web");
    group.mutable_services(0)->set_port_label("to_80");
    group.mutable_services(0)->mutable_tags()->Add(tags.begin(), tags.end());
    cluster_.run(cluster_.submit(job));
  }

  void store_routes(const std::vector<std::string>& states) {
    schema::IngressRoutes row;
    row.set_namespace_("default");
    row.set_job_id("shop");
    for (const std::string& state : states) {
      schema::IngressRoute& route = *row.add_routes();
      route.set_service("shop-web");
      route.set_state(state);
    }

    schema::LogItems command;
    *command.add_writes() = tables::kIngressRoutes.put("default/shop", row);
    apply(schema::LOG_ITEMS, command);
  }

  schema::PortRules rules() { return names_.at(cluster_.snapshot()).ports(); }
  bool hides_hashes() { return catalog::hides_hashes(names_.at(cluster_.snapshot())); }

  scheduler::TestCluster cluster_;
  DeclaredNames names_;
};

TEST_F(LabelPortsTest, CloseFromWhenTheIngressHasWorkedUntilItIsDisabled) {
  EXPECT_FALSE(rules().closes_label_ports());
  register_ingress(false);
  store_routes({"pending"});
  EXPECT_FALSE(rules().closes_label_ports() || hides_hashes()) << "another proxy may have its port";

  mark_ingress_stable();
  EXPECT_TRUE(rules().closes_label_ports() && hides_hashes());
  register_ingress(false);
  EXPECT_TRUE(rules().closes_label_ports()) << "no allocation runs, and the new version is not stable";

  register_ingress(true);
  EXPECT_FALSE(rules().closes_label_ports() || hides_hashes());
  register_ingress(false);
  EXPECT_FALSE(rules().closes_label_ports());
  store_routes({"served"});
  EXPECT_TRUE(rules().closes_label_ports());

  choose_private_ports(false);
  EXPECT_FALSE(rules().closes_label_ports() || hides_hashes());
}

TEST_F(LabelPortsTest, OneOpensOnlyIfAllItsRoutesAreRefused) {
  register_ingress(false);
  mark_ingress_stable();
  run_project();
  ASSERT_EQ(cluster_.live("shop").size(), 1U);
  const schema::Allocation alloc = cluster_.live("shop")[0];

  for (const char* state : {"served", "pending", "failed"}) {
    store_routes({state, "refused"});
    EXPECT_EQ(rules().unserved_label_ports_size(), 0) << state;
  }
  for (const char* state : {"refused", "taken"}) {
    store_routes({state});
    ASSERT_EQ(rules().unserved_label_ports_size(), 1) << state;
    EXPECT_EQ(rules().unserved_label_ports(0).alloc_id(), alloc.id());
    EXPECT_EQ(rules().unserved_label_ports(0).number(), alloc.allocated_resources().shared().ports(0).value());
  }

  schema::LogAllocClientUpdate ended;
  ended.add_allocs()->set_id(alloc.id());
  ended.mutable_allocs(0)->set_client_status("failed");
  apply(schema::LOG_ALLOC_CLIENT_UPDATE, ended);
  EXPECT_EQ(rules().unserved_label_ports_size(), 0);
}

TEST_F(LabelPortsTest, ALoginsPortStaysClosedThoughItsNameIsTaken) {
  register_ingress(false);
  mark_ingress_stable();
  run_project({"traefik.enable=true", "traefik.http.routers.a.rule=Host(`a.org`)",
               "traefik.http.routers.a.middlewares=m",
               "traefik.http.middlewares.m.basicauth.users=ann:$2a$04$" + std::string(53, 'a')});
  ASSERT_EQ(cluster_.live("shop").size(), 1U);

  store_routes({"taken"});
  EXPECT_EQ(rules().unserved_label_ports_size(), 0);
}

}  // namespace
}  // namespace steppe::server

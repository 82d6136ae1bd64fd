#include <gmock/gmock.h>

#include "agent/model/edge.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/server/names/declared_names.h"
#include "agent/server/names/name_clashes.h"
#include "agent/services/catalog/catalog.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "init/io/path_file.h"

namespace steppe::server {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class NamesTest : public testing::Test {
 protected:
  static schema::Job db_in(const std::string& space, const std::string& mode = "bridge") {
    schema::Job job = scheduler::TestCluster::job("db", 1);
    job.set_namespace_(space);
    job.mutable_task_groups(0)->add_networks()->set_mode(mode);
    schema::Service& service = *job.mutable_task_groups(0)->add_services();
    service.set_name("DB");
    service.set_provider("consul");
    return job;
  }

  void offer_in(const std::string& space) {
    schema::ServiceSet set;
    set.set_id(space);
    set.set_namespace_(space);
    set.set_job_id("db");
    set.add_services()->set_name("db");
    set.mutable_services(0)->set_provider("consul");
    catalog_.put(set, 1);
  }

  // Returns whether the rules have changed.
  template <class Command>
  bool apply(schema::LogType type, const Command& command) {
    const state::Snapshot before = cluster_.snapshot();
    const state::Outcome outcome = cluster_.apply(type, command);
    return names_.applied(before, cluster_.snapshot(), outcome);
  }

  bool submit(const schema::Job& job) {
    schema::LogJobRegister command;
    *command.mutable_job() = job;
    return apply(schema::LOG_JOB_REGISTER, command);
  }

  std::vector<std::string> warnings(const schema::Job& job) {
    return name_warnings(cluster_.snapshot(), [this]() -> const catalog::Catalog& { return catalog_; }, job);
  }

  scheduler::TestCluster cluster_;
  catalog::Catalog catalog_;
  DeclaredNames names_;
};

TEST_F(NamesTest, OnlyTasksOnTheHostsNetworkMayGetANamesake) {
  offer_in("default");
  offer_in("staging");
  EXPECT_THAT(warnings(db_in("staging")), ElementsAre());
  EXPECT_THAT(warnings(db_in("staging", "host")),
              ElementsAre(HasSubstr("default and staging offer the service \"db\"")));
  EXPECT_TRUE(name_clashes(catalog_, {}).empty());
}

TEST_F(NamesTest, NodesLearnTheMembersOnlyWhileAPortNeedsThem) {
  const auto add_node = [&](const char* address, const char* attribute) {
    cluster_.add_node([&](schema::Node& node) {
      node.mutable_node_resources()->mutable_node_networks(0)->mutable_addresses(0)->set_address(address);
      (*node.mutable_attributes())[attribute] = "private-ports";
    });
  };
  add_node("10.0.0.1", "steppe.job_features");
  add_node("10.0.0.2", "other");
  add_node("10.0.0.3", model::kEdgeAttribute);
  const auto rules = [&] { return names_.at(cluster_.snapshot()).ports(); };

  schema::CatalogSettings stored;
  ASSERT_TRUE(stored.ParseFromString(io::read_path("tests/data/catalog-settings-1-ports", Bytes::kib(1)).value()));
  schema::LogItems command;
  *command.add_writes() = tables::kCatalogSettings.put("ports", stored);
  apply(schema::LOG_ITEMS, command);
  EXPECT_TRUE(cluster_settings::kPrivatePorts.is_on(cluster_.snapshot()));
  EXPECT_FALSE(rules().closes_label_ports()) << "there is no ingress";
  EXPECT_THAT(rules().guarding_members(), ElementsAre());

  schema::Job job = db_in("default");
  submit(job);
  (*job.mutable_task_groups(0)->mutable_meta())["steppe_private_ports"] = "db";
  EXPECT_TRUE(submit(job));
  EXPECT_THAT(rules().guarding_members(), ElementsAre("10.0.0.1"));
  EXPECT_THAT(rules().other_members(), ElementsAre("10.0.0.2"));
}

TEST_F(NamesTest, OnlyNamesOfSeveralNamespacesNeedARule) {
  EXPECT_EQ(names_.at(cluster_.snapshot()).shared_size(), 0);
  EXPECT_FALSE(submit(db_in("default")));

  schema::Job stopped = db_in("staging");
  stopped.set_stop(true);
  EXPECT_TRUE(submit(stopped));
  const schema::NameRules rules = names_.at(cluster_.snapshot());
  ASSERT_EQ(rules.shared_size(), 1);
  EXPECT_THAT(rules.shared(0).namespaces(), ElementsAre("default", "staging"));
  EXPECT_EQ(DeclaredNames().at(cluster_.snapshot()).digest(), rules.digest());

  offer_in("default");
  catalog_.name_rules = rules;
  EXPECT_EQ(catalog_.named_for("db", "staging").size(), 0U);
  EXPECT_EQ(catalog_.named_for("db", "guest").size(), 1U);

  stopped.mutable_task_groups(0)->clear_services();
  EXPECT_TRUE(submit(stopped));
  EXPECT_EQ(names_.at(cluster_.snapshot()).shared_size(), 0);
}

TEST_F(NamesTest, AnAddressOnAnotherNodesBridgeIsHidden) {
  catalog_.here = {"here", {kernel::IpPrefix::parse("10.7.0.0/16").value()}};
  const auto reached = [&](const char* node, const char* address, bool node_local) {
    schema::ServiceSet set;
    set.set_node_id(node);
    set.set_job_id("db");
    set.add_services()->set_address(address);
    set.mutable_services(0)->set_node_local(node_local);
    return catalog_.here.reaches({&set, &set.services(0)});
  };

  EXPECT_TRUE(reached("here", "10.7.0.2", true));
  EXPECT_TRUE(reached("there", "10.8.0.2", false));
  EXPECT_FALSE(reached("there", "10.8.0.2", true));
  EXPECT_FALSE(reached("there", "10.7.0.2", false));
}

}  // namespace
}  // namespace steppe::server

// Floating addresses on a real store, with the real scheduler.
#include <gmock/gmock.h>

#include "agent/model/floating/floating_address.h"
#include "agent/model/floating/own_ports.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/server/homes/predecessors.h"
#include "agent/state/addresses/address_rows.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"

namespace steppe::addresses {
namespace {

using testing::ElementsAre;

class FloatingJobs : public testing::Test, public scheduler::TestCluster {
 protected:
  FloatingJobs() {
    declared_.set_address("10.0.0.9");
    declared_.set_namespace_("default");
    declared_.set_subnet("10.0.0.0/24");
    store_row(tables::kFloatingAddresses, declared_.address(), declared_);
  }

  template <class Row>
  void store_row(std::string_view kind, const std::string& id, const Row& row) {
    schema::LogItems command;
    *command.add_writes() = state::encoded_put(std::string(kind), id, row.SerializeAsString());
    apply(schema::LOG_ITEMS, command);
  }

  std::string add_host(const std::string& name, const std::string& subnets = "10.0.0.0/24") {
    return add_node([&](schema::Node& node) {
      node.set_name(name);
      (*node.mutable_attributes())[model::kFloatingSubnetsAttribute] = subnets;
      if (name != "old") (*node.mutable_attributes())[model::kOwnPortsAttribute] = "1";
      node.mutable_node_resources()->add_node_networks()->set_mode("bridge");
    });
  }

  static schema::Job on_port_80(std::string_view id, const std::string& address) {
    schema::Job made = job(id, 1);
    schema::TaskGroup& group = *made.mutable_task_groups(0);
    (*group.mutable_meta())["steppe_address"] = address;
    group.add_networks()->set_mode("bridge");
    schema::Port& port = *group.mutable_networks(0)->add_reserved_ports();
    port.set_label("http");
    port.set_value(80);
    return made;
  }

  // Returns the job's ports on its node.
  std::vector<int64_t> place(const schema::Job& one) {
    run(submit(one));
    std::vector<int64_t> ports;
    for (const schema::Allocation& alloc : live(one.id()))
      ports.push_back(alloc.allocated_resources().shared().ports(0).value());
    return ports;
  }

  bool waits_after_update(schema::Job one) {
    (*one.mutable_task_groups(0)->mutable_tasks(0)->mutable_env())["VERSION"] = "2";
    run(submit(one));
    const state::Snapshot at = snapshot();
    const auto successor = volumes::find_alloc(at, live(one.id()).at(0).id());
    return server::running_predecessor(at, *successor, server::Kinship::kByName).has_value();
  }

  schema::FloatingAddress declared_;
};

TEST_F(FloatingJobs, EachAddressHasItsOwnPorts) {
  add_host("a");
  EXPECT_THAT(place(on_port_80("first", "10.0.0.8")), ElementsAre(testing::Ge(20000)));
  EXPECT_THAT(place(on_port_80("plain", "")), ElementsAre(80));

  schema::Job project = on_port_80("project", "10.0.0.9");
  (*project.mutable_meta())["steppe_together"] = "true";
  EXPECT_THAT(place(project), ElementsAre(testing::Ge(20000)));
}

TEST_F(FloatingJobs, AnAgentOfTheLastReleaseGetsThePortAsWritten) {
  add_host("old");
  EXPECT_THAT(place(on_port_80("first", "10.0.0.8")), ElementsAre(80));
  EXPECT_THAT(place(on_port_80("second", "10.0.0.9")), ElementsAre());
}

TEST_F(FloatingJobs, ASuccessorWaitsOnlyIfTheTwoMayNotOverlap) {
  const std::string first = add_host("a");
  schema::Job here = on_port_80("here", "10.0.0.7"), plain = on_port_80("plain", "");
  schema::Job stays = on_port_80("stays", "10.0.0.8"), moves = on_port_80("moves", "10.0.0.9");
  for (schema::Job* one : {&stays, &moves}) (*one->mutable_meta())["steppe_together"] = "true";
  for (const schema::Job& one : {here, plain, stays, moves}) place(one);

  EXPECT_FALSE(waits_after_update(here));
  EXPECT_TRUE(waits_after_update(plain));
  EXPECT_TRUE(waits_after_update(stays));

  set_eligible(first, false);
  add_host("b");
  EXPECT_FALSE(waits_after_update(moves));
}

TEST_F(FloatingJobs, AllCardsOfAHolderThatIsDownAreOverruled) {
  const std::string gone = add_host("a");
  place(on_port_80("web", "10.0.0.9"));
  schema::AddressReport observed;
  schema::AddressObservation& seen = *observed.add_observations();
  seen.set_address("10.0.0.9");
  seen.set_node_id(gone);
  seen.set_alloc_id(live("web").at(0).id());
  seen.set_card("02:00:00:00:00:01");
  seen.add_other_cards("02:00:00:00:01:01");
  store_row(tables::kAddressReports, gone, observed);

  set_status(gone, "down");
  seen.set_node_id(add_host("b"));
  run(evaluation("web", "service", "node-update"));
  seen.set_alloc_id(live("web").at(0).id());
  EXPECT_THAT(grant_for(snapshot(), seen)->former_cards(), ElementsAre("02:00:00:00:00:01", "02:00:00:00:01:01"));

  seen.set_card("02:00:00:00:00:02");
  seen.clear_other_cards();
  seen.set_stranger("02:00:00:00:01:01");
  store_row(tables::kAddressReports, seen.node_id(), observed);
  EXPECT_THAT(status_of(snapshot(), declared_, "web").problem(), testing::HasSubstr("node a still answers"));
}

TEST_F(FloatingJobs, ASubnetIsLostWhenTheReadyNodesAreElsewhere) {
  EXPECT_FALSE(lost_subnet(snapshot(), declared_));
  add_host("moved", "10.1.0.0/24,fd00::/64");
  EXPECT_THAT(lost_subnet(snapshot(), declared_)->subnets, ElementsAre("10.1.0.0/24"));

  const std::string left = add_host("left");
  EXPECT_FALSE(lost_subnet(snapshot(), declared_));
  set_status(left, "down");
  EXPECT_EQ(lost_subnet(snapshot(), declared_)->absent_node, "left");
}

}  // namespace
}  // namespace steppe::addresses

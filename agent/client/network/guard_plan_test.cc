#include "agent/client/network/guard_plan.h"

#include <gmock/gmock.h>

#include "agent/client/network/port_guard.h"
#include "init/io/path_file.h"

namespace steppe::network {
namespace {

using testing::ElementsAre;

class GuardPlanTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(record_.ParseFromString(io::read_path("tests/data/port-guard-1/private-ports", Bytes::kib(4)).value()));
  }

  std::vector<uint16_t> closed_ports() const {
    std::vector<uint16_t> numbers;
    for (const GuardPlan::Port& port : plan_guard(record_, {}).ports) numbers.push_back(port.number);
    return numbers;
  }

  schema::PortGuardRecord record_;
};

TEST_F(GuardPlanTest, ALabelsPortIsOpenOnlyIfTheSettingIsKnownToBeOff) {
  EXPECT_THAT(closed_ports(), ElementsAre(5432, 20002, 20001));
  record_.mutable_rules()->set_closes_label_ports(false);
  EXPECT_THAT(closed_ports(), ElementsAre(5432, 20002));
  record_.clear_rules();
  EXPECT_THAT(closed_ports(), ElementsAre(5432, 20002, 20001));
}

TEST_F(GuardPlanTest, OnlyALabelsPortOpensForWantOfARoute) {
  const auto add_unserved = [&](const char* alloc_id, uint32_t number) {
    schema::LabelPort& port = *record_.mutable_rules()->add_unserved_label_ports();
    port.set_alloc_id(alloc_id);
    port.set_number(number);
  };
  add_unserved("another", 20001);
  add_unserved("web", 20002);
  EXPECT_THAT(closed_ports(), ElementsAre(5432, 20002, 20001));

  add_unserved("web", 20001);
  EXPECT_THAT(closed_ports(), ElementsAre(5432, 20002));
}

TEST_F(GuardPlanTest, MarksCountOnlyWhileNodesRemoveForgedOnes) {
  GuardPlan plan = plan_guard(record_, {});
  EXPECT_TRUE(plan.removes_marks);
  EXPECT_TRUE(plan.is_unmarked_here);
  EXPECT_EQ(std::tuple(plan.guarding.size(), plan.members.size(), plan.unmarked.size()), std::tuple(2U, 3U, 1U));

  record_.mutable_rules()->set_has_ingress(false);
  plan = plan_guard(record_, {});
  EXPECT_FALSE(plan.removes_marks);
  EXPECT_TRUE(plan.guarding.empty());

  record_.mutable_allocations()->erase("web");
  EXPECT_TRUE(plan_guard(record_, {}) == GuardPlan());
}

TEST_F(GuardPlanTest, TheIngressOfAnEdgeNodeIsKnownByItsMarkAndMakesNoMember) {
  record_.mutable_rules()->set_has_marking_edge_ingress(true);
  const GuardPlan plan = plan_guard(record_, {});
  EXPECT_FALSE(plan.is_unmarked_here);
  EXPECT_EQ(std::tuple(plan.guarding.size(), plan.members.size(), plan.unmarked.size()), std::tuple(3U, 3U, 0U));
}

TEST_F(GuardPlanTest, OnlyARoutesPortOnTheHostsNetworkAdmitsTheHost) {
  record_.mutable_allocations()->at("web").set_calls_own_ports(true);
  const GuardPlan plan = plan_guard(record_, {});
  EXPECT_FALSE(plan.ports[1].admits_host);
  EXPECT_TRUE(plan.ports[2].admits_host);

  const GuardLink link{{.id = "web", .ports = {{.port = 20001, .to = 80}}}, "web", {{4, {10}}}};
  EXPECT_FALSE(plan_guard(record_, {{"web", link}}).ports[2].admits_host);
}

TEST_F(GuardPlanTest, PeersAndTheIngressAreKnownByTheirLinks) {
  std::map<std::string, GuardLink> links;
  for (const char* id : {"web", "peer", "stranger", "caddy.task"}) links[id] = {{.id = id}, id, {{4, {10}}}};
  links["web"].spec.ports = {{.port = 20001, .to = 80}};
  links["web"].spec.member.networks = links["peer"].spec.member.networks = {"shop"};

  const GuardPlan plan = plan_guard(record_, links);
  EXPECT_EQ(plan.ports.back().inside.at(0).port, 80);
  EXPECT_THAT(plan.ports.back().inside.at(0).peer_veths, ElementsAre("peer"));
  EXPECT_THAT(plan.ingress, ElementsAre(testing::Key("caddy.task")));
}

TEST_F(GuardPlanTest, AfterABootTheFileGivesOnlyTheRules) {
  EXPECT_THAT(PortGuard({.directory = "tests/data/port-guard-1", .boot_id = "first"}).owners(),
              ElementsAre("caddy", "web"));

  const PortGuard later({.directory = "tests/data/port-guard-1", .boot_id = "second"});
  EXPECT_TRUE(later.has_rules());
  EXPECT_TRUE(later.owners().empty());
}

TEST_F(GuardPlanTest, AFloatingAddresssPortIsGuardedApartFromTheNodes) {
  const kernel::IpAddress own = kernel::IpAddress::parse("10.0.0.8").value();
  const kernel::IpAddress other = kernel::IpAddress::parse("10.0.0.9").value();
  std::map<std::string, GuardLink> links;
  links["web"].spec.ports = {{.port = 20002, .to = 80, .floating = own, .floating_port = 80}};
  links["open"].spec.ports = {{.port = 20009, .to = 5432, .floating = other, .floating_port = 5432}};

  const GuardPlan plan = plan_guard(record_, links);
  EXPECT_EQ(plan.ports.at(1).floating, GuardPlan::Floating(own, 80));
  EXPECT_THAT(plan.exempt, ElementsAre(GuardPlan::Floating(other, 5432)));

  const Attachment stored =
      Attachment::decode(Attachment{.spec = {.id = "web", .ports = links["web"].spec.ports}}.encode()).value();
  EXPECT_EQ(GuardPlan::Floating(stored.spec.ports.at(0).floating, stored.spec.ports.at(0).floating_port),
            GuardPlan::Floating(own, 80));
}

}  // namespace
}  // namespace steppe::network

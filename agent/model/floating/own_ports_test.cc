#include "agent/model/floating/own_ports.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

// A group on a bridge has an address, and the static port "p".
struct OwnPorts : testing::Test {
  void SetUp() override {
    group.set_name("g");
    (*group.mutable_meta())["steppe_address"] = "10.0.0.9";
    network.set_mode("bridge");
    port.set_label("p");
    port.set_value(80);
  }

  std::string asked() const {
    const schema::NetworkResource on_node = network_on_node(job, group).value_or(network);
    if (on_node.dynamic_ports().empty()) return std::format("static {}", on_node.reserved_ports(0).value());
    return std::format("dynamic to {}", on_node.dynamic_ports(0).to());
  }

  schema::Job job;
  schema::TaskGroup& group = *job.add_task_groups();
  schema::NetworkResource& network = *group.add_networks();
  schema::Port& port = *network.add_reserved_ports();
};

TEST_F(OwnPorts, AMappedStaticPortIsDynamicOnTheNode) {
  EXPECT_EQ(asked(), "dynamic to 80");
  port.set_to(8000);
  EXPECT_EQ(asked(), "dynamic to 8000");

  schema::AllocatedPortMapping given;
  given.set_label("p");
  given.set_value(20001);
  EXPECT_EQ(own_number_of(group, given), 80);

  group.clear_meta();
  EXPECT_EQ(asked(), "static 80");
  EXPECT_EQ(own_number_of(group, given), 0);
}

TEST_F(OwnPorts, OnTheHostsNetworkOnlyAContainersOwnMapCounts) {
  network.set_mode("host");
  schema::Task& task = *group.add_tasks();
  task.set_driver("docker");
  EXPECT_EQ(asked(), "static 80");
  (*task.mutable_config())["ports"].mutable_list()->add_items()->set_text("p");
  EXPECT_EQ(asked(), "dynamic to 80");
  (*task.mutable_config())["network_mode"].set_text("host");
  EXPECT_EQ(asked(), "static 80");
}

TEST_F(OwnPorts, AConfinedPortAndTheIngresssStayOnTheNode) {
  port.set_host_network("storage");
  EXPECT_EQ(asked(), "static 80");
  port.clear_host_network();

  (*group.mutable_meta())["steppe_ports"] = "127.0.0.1:p:80/tcp";
  EXPECT_EQ(asked(), "static 80");
  (*group.mutable_meta())["steppe_ports"] = "p:80/tcp";
  EXPECT_EQ(asked(), "dynamic to 80");

  job.set_namespace_("steppe");
  job.set_id("ingress");
  EXPECT_EQ(asked(), "static 80");
}

TEST_F(OwnPorts, APortIsLentOnlyIfNoGroupWithoutAnAddressHasIt) {
  schema::TaskGroup& borrower = *job.add_task_groups();
  borrower.set_name("borrower");
  (*borrower.mutable_meta())["steppe_ports"] = "p:80/udp";
  EXPECT_EQ(asked(), "static 80");

  schema::TaskGroup& plain = *job.add_task_groups();
  plain.set_name("plain");
  *plain.add_networks() = network;
  EXPECT_EQ(asked(), "dynamic to 80");
}

}  // namespace
}  // namespace steppe::model

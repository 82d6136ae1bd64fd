#include "agent/server/nodes/moved_ports.h"

#include <gtest/gtest.h>

#include "agent/model/node_addresses.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::server {
namespace {

TEST(MovedPorts, OnlyAnAddressThatWasReplacedCounts) {
  struct Case {
    std::string_view what;
    std::string port, offered, held;
    bool moved;
  };
  const Case cases[] = {
      {"a new lease", "10.0.0.1", "10.0.0.2", "10.0.0.2", true},
      {"a longer address", "10.0.0.1", "10.0.0.11", "10.0.0.11", true},
      {"a new prefix", "fd00::1", "fd01::1", "fd01::1", true},
      {"no change", "10.0.0.1", "10.0.0.1", "10.0.0.1", false},
      {"a VPN has the default route", "10.0.0.1", "10.8.0.1", "10.0.0.1,10.8.0.1", false},
      {"no lease yet", "10.0.0.1", "127.0.0.1", "127.0.0.1", false},
      {"only IPv6 yet", "10.0.0.1", "fd00::1", "fd00::1", false},
      {"no list of addresses", "10.0.0.1", "10.0.0.2", "", false},
  };

  for (const Case& one : cases) {
    schema::Node node;
    node.mutable_node_resources()->add_node_networks()->add_addresses()->set_address(one.offered);
    if (!one.held.empty()) (*node.mutable_attributes())[std::string(model::kAddressesAttribute)] = one.held;

    schema::AllocatedResources resources;
    EXPECT_FALSE(ports_have_moved(resources, node)) << one.what;
    resources.mutable_shared()->add_ports()->set_host_ip(one.port);
    EXPECT_EQ(ports_have_moved(resources, node), one.moved) << one.what;
  }
}

}  // namespace
}  // namespace steppe::server

#include "agent/client/dns/records.h"

#include <gtest/gtest.h>

#include "agent/services/catalog/connect.h"

namespace steppe::client {
namespace {

schema::ServiceSet web_set() {
  schema::ServiceSet set;
  set.set_id("alloc");
  set.set_job_id("job");
  set.set_namespace_("team");
  set.set_node_address("10.0.0.1");

  schema::ServiceInstance& service = *set.add_services();
  service.set_name("Web");
  service.set_provider("nomad");
  service.set_connect_service("Web");
  service.set_warning_weight(3);
  service.add_checks()->set_status("warning");
  service.add_tags("Blue");
  service.add_tags(std::string(300, 'x'));
  (*service.mutable_tagged_addresses())["lan_ipv6"] = "fd00::1:80";
  return set;
}

TEST(DnsRecords, AnInstanceHasWhatAQueryCanAskFor) {
  const std::vector<dns::Record> expected = {
      {.needs_namespace = true,
       .weight = 3,
       .name = "web",
       .address = "10.0.0.1",
       .other_address = "fd00::1:80",
       .space = "team",
       .tags = "blue\n"},
      {.kind = dns::Record::Kind::kVirtual, .name = "web", .address = catalog::virtual_address("WEB")}};
  EXPECT_EQ(dns_records(web_set()), expected);
}

// The CRC-32C of this name is 0xe3069283. Tasks keep virtual addresses across an upgrade.
TEST(DnsRecords, AVirtualAddressNeverChanges) { EXPECT_EQ(catalog::virtual_address("123456789"), "243.6.146.174"); }

TEST(DnsRecords, TheAgentResolvesAsItsTasksDo) {
  catalog::Catalog catalog;
  catalog.put(web_set(), 1);
  catalog.servers.emplace_back().set_rpc_address("10.0.0.9:4647");
  SeededRng rng(1);

  EXPECT_EQ(catalog_address(catalog, "blue.WEB.service.team.ns.nomad.", rng), "10.0.0.1");
  EXPECT_EQ(catalog_address(catalog, "nomad.service.dc1.consul", rng), "10.0.0.9");
  EXPECT_EQ(catalog_address(catalog, "web.service.consul", rng), "");
  EXPECT_EQ(catalog_address(catalog, "web.example.org", rng), "");
}

TEST(DnsRecords, AConfiguredNameStaysInTheNamespaceThatItNames) {
  catalog::Catalog catalog;
  SeededRng rng(1);
  schema::ServiceSet set = web_set();
  set.mutable_services(0)->set_provider("consul");
  catalog.put(set, 1);
  EXPECT_EQ(trusted_address(catalog, "web.service.team.ns.consul", rng), "10.0.0.1");
  for (const char* name : {"web.service.consul", "Blue.WEB.service.dc1.nomad.", "_web._tcp.consul"})
    EXPECT_TRUE(trusted_address(catalog, name, rng).contains(".service.NAMESPACE.ns.")) << name;

  // This one is registered from outside, so the job hides it from tasks.
  set.set_id("outside");
  set.clear_job_id();
  set.set_namespace_("default");
  set.set_node_address("10.0.0.2");
  catalog.put(set, 2);
  for (int turn = 0; turn < 20; ++turn) EXPECT_EQ(trusted_address(catalog, "web.service.consul", rng), "10.0.0.2");
}

TEST(DnsRecords, AnotherNamespaceDoesNotGetTheNameOfConsulsApi) {
  catalog::Catalog catalog;
  SeededRng rng(1);
  schema::ServiceSet set = web_set();
  set.mutable_services(0)->set_provider("consul");
  set.mutable_services(0)->set_name("Consul");
  catalog.put(set, 1);
  EXPECT_EQ(catalog_address(catalog, "consul.service.consul", rng), "127.0.0.1");
}

}  // namespace
}  // namespace steppe::client

#include "agent/state/addresses/address_admission.h"

#include <gtest/gtest.h>

#include <fstream>

#include "agent/schema/job.pb.h"
#include "agent/state/addresses/address_rows.h"
#include "agent/state/store.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::addresses {
namespace {

// The state has the rows of the first version: 10.0.0.9 is declared for the namespace "blue".
struct Addresses : testing::Test {
  void SetUp() override {
    std::ifstream file("tests/data/addresses-1.tsv");
    schema::LogItems rows;
    for (std::string kind, id, value; file >> kind >> id >> value;)
      *rows.add_writes() = state::encoded_put(kind, id, unhex(value).value());
    ASSERT_TRUE(store.apply(1, schema::LOG_ITEMS, as_bytes(rows.SerializeAsString())).ok());

    job.set_namespace_("blue");
    job.set_type("service");
    group.set_count(1);
    (*group.mutable_meta())["steppe_address"] = "10.0.0.9";
  }
  std::string errors() { return join(errors_of(store.snapshot(), job), "\n"); }

  state::Store store;
  schema::Job job;
  schema::TaskGroup& group = *job.add_task_groups();
};

TEST_F(Addresses, AReportAndANodesFileOfTheFirstVersionAreRead) {
  const schema::AddressObservation seen = tables::kAddressReports.list(store.snapshot()).at(0).observations(0);
  EXPECT_TRUE(seen.is_held());
  EXPECT_EQ(join({seen.card(), seen.stranger(), seen.problem(), seen.node_id()}, " "),
            "02:00:00:00:00:01 02:00:00:00:00:02 a cause 11111111-1111-4111-8111-111111111111");
  // The state has neither its node nor its allocation.
  EXPECT_FALSE(holder_of(store.snapshot(), "10.0.0.9"));
  EXPECT_FALSE(grant_for(store.snapshot(), seen));

  std::ifstream file("tests/data/client-files-1/floating-addresses");
  schema::AddressReport granted;
  ASSERT_TRUE(granted.ParseFromIstream(&file));
  EXPECT_EQ(granted.observations(0).address(), "10.0.0.9");
  EXPECT_EQ(granted.observations(0).alloc_id(), "22222222-2222-4222-8222-222222222222");
}

TEST_F(Addresses, EachRefusalNamesItsCause) {
  EXPECT_EQ(errors(), "");
  job.set_namespace_("red");
  EXPECT_TRUE(errors().contains("not declared for the namespace red"));
  group.set_count(2);
  EXPECT_TRUE(errors().contains("only one instance"));
  job.set_type("system");
  EXPECT_TRUE(errors().contains("only a service job"));

  for (const char* special : {"127.0.0.1", "0.0.0.0", "224.0.0.1", "fe80::1", "::ffff:10.0.0.9"}) {
    (*group.mutable_meta())["steppe_address"] = special;
    EXPECT_TRUE(errors().contains("reserved address")) << special;
  }
}

TEST_F(Addresses, GroupsThatStayTogetherShareAnAddressButNoPort) {
  group.set_name("first");
  schema::Port& port = *group.add_networks()->add_reserved_ports();
  port.set_label("p");
  port.set_value(53);
  schema::TaskGroup& second = *job.add_task_groups() = group;
  second.set_name("second");
  EXPECT_TRUE(errors().contains("set the job's meta steppe_together"));

  (*job.mutable_meta())["steppe_together"] = "true";
  EXPECT_TRUE(errors().contains("group \"first\" has port 53 of that address"));
  (*group.mutable_meta())["steppe_ports"] = "p:53/tcp";
  EXPECT_TRUE(errors().contains("has port 53"));
  (*second.mutable_meta())["steppe_ports"] = "p:53/udp";
  EXPECT_EQ(errors(), "");
}

TEST_F(Addresses, TheConstraintIsAddedOnceAndCorrected) {
  add_constraints(store.snapshot(), job);
  group.mutable_constraints(0)->set_r_target("10.1.0.0/24");
  add_constraints(store.snapshot(), job);
  ASSERT_EQ(group.constraints_size(), 1);
  EXPECT_EQ(group.constraints(0).r_target(), "10.0.0.0/24");
}

}  // namespace
}  // namespace steppe::addresses

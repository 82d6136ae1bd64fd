#include "agent/server/nodes/node_identities.h"

#include <gtest/gtest.h>

#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"

namespace steppe::server::identities_test {

using endpoint::Method;
using namespace std::chrono_literals;

struct Machine {
  std::string id, secret, name, hardware, run;
  bool fresh = true, blank = true, doubted = false, has_key = false;
};

class Identities : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.make_keys();
    cluster_.server->core().shared_keys = gossip::Keyring(key_);
  }
  std::string uuid() { return Uuid::random(cluster_.rng).text(); }
  Machine blank(const std::string& name, const std::string& hardware) {
    return {uuid(), uuid(), name, hardware, uuid()};
  }
  // The same disk, started again.
  Machine started(Machine machine, const std::string& hardware) {
    machine.hardware = hardware;
    machine.run = uuid();
    machine.fresh = true;
    machine.blank = false;
    return machine;
  }

  io::Task<void> ask(Machine& machine, std::string& said) {
    schema::NodeRegisterRequest request;
    schema::Node& node = *request.mutable_node();
    node.set_id(machine.id);
    node.set_secret_id(machine.secret);
    node.set_name(machine.name);
    node.set_datacenter("dc1");
    node.set_status("ready");
    schema::NodeHello hello;
    hello.set_run(machine.run);
    hello.set_hardware(machine.hardware);
    hello.set_fresh(machine.fresh);
    hello.set_blank(machine.blank);
    hello.set_doubted(machine.doubted);
    request.set_identity(hello.SerializeAsString());
    if (machine.has_key) request.mutable_write()->set_auth_token(introduction_by_key(key_, machine.id, machine.secret));
    const auto reply = co_await cluster_.dispatcher->call<Method::kNodeRegister>(request, cluster_.context());
    schema::NodeWelcome welcome;
    if (!reply.ok()) {
      said = code_name(reply.error().code());
    } else if (welcome.ParseFromString((*reply)->identity()) && !welcome.node_id().empty()) {
      machine.id = welcome.node_id();
      machine.secret = welcome.secret_id();
      said = "another";
    } else {
      machine.fresh = machine.blank = false;
      said = "registered";
    }
  }
  std::string enter(Machine& machine) {
    std::string said;
    cluster_.run(ask(machine, said));
    return said;
  }
  static schema::NodeUpdateStatusRequest heartbeat(const Machine& machine) {
    schema::NodeUpdateStatusRequest request;
    request.set_node_id(machine.id);
    request.set_secret_id(machine.secret);
    request.set_status("ready");
    schema::NodeHello hello;
    hello.set_run(machine.run);
    request.set_identity(hello.SerializeAsString());
    return request;
  }
  void beat(const Machine& machine) { cluster_.call<Method::kNodeUpdateStatus>(heartbeat(machine)); }
  Code failed_beat(const Machine& machine) {
    return cluster_.failure<Method::kNodeUpdateStatus>(heartbeat(machine)).code();
  }
  schema::NodeReplaceReply replace(const Machine& machine, bool cancel = false) {
    schema::NodeReplaceRequest request;
    request.set_node_id(machine.id);
    request.set_cancel(cancel);
    return cluster_.call<Method::kNodeReplace>(request);
  }
  schema::Node node(const Machine& machine) { return cluster_.snapshot().node(*NodeId::parse(machine.id))->decode(); }

  const Secret key_{std::string(32, 'k')};
  TestCluster cluster_;
};

TEST_F(Identities, ARestartDoesNotWaitAndACopyIsRefused) {
  Machine original = blank("a", "board-1");
  ASSERT_EQ(enter(original), "registered");
  original = started(original, "board-1");
  ASSERT_EQ(enter(original), "registered");
  Machine elsewhere = started(original, "board-2"), beside = started(original, "board-1");
  beside.doubted = true;
  for (Machine* copy : {&elsewhere, &beside}) {
    EXPECT_EQ(enter(*copy), "unavailable");
    beat(original);
    EXPECT_EQ(enter(*copy), "exists");
  }
  EXPECT_TRUE(node(original).events().rbegin()->message().starts_with("A copy of this node's disk was refused"));
  beat(original);
}

TEST_F(Identities, OfTwoThatLookAlikeTheFirstStays) {
  Machine original = blank("a", "");
  ASSERT_EQ(enter(original), "registered");
  Machine copy = started(original, "");
  ASSERT_EQ(enter(copy), "registered");
  EXPECT_EQ(failed_beat(original), Code::kExists);
  EXPECT_EQ(enter(original), "registered");
  EXPECT_EQ(failed_beat(copy), Code::kExists);
  EXPECT_EQ(enter(copy), "unavailable");
  beat(original);
  EXPECT_EQ(enter(copy), "exists");
}

TEST_F(Identities, ADiskThatWasMovedIsTheNodeOnceThatIsDown) {
  Machine original = blank("a", "board-1");
  ASSERT_EQ(enter(original), "registered");
  Machine moved = started(original, "board-2");
  EXPECT_EQ(enter(moved), "unavailable");
  cluster_.run_for(60s);
  EXPECT_EQ(enter(moved), "registered");
  beat(moved);
}

TEST_F(Identities, SerialsFindTheIdAndTheKeyProvesIt) {
  Machine original = blank("a", "board-1");
  ASSERT_EQ(enter(original), "registered");
  Machine anew = blank("a", "board-1");
  anew.has_key = true;
  EXPECT_EQ(enter(anew), "unavailable");
  cluster_.run_for(60s);
  for (Machine other : {blank("b", "board-1"), blank("a", "board-2"), blank("a", "")}) {
    other.has_key = true;
    EXPECT_EQ(enter(other), "registered");
  }
  EXPECT_EQ(enter(anew), "another");
  EXPECT_EQ(anew.id, original.id);
  EXPECT_EQ(enter(anew), "registered");

  Machine twin = blank("a", "board-1");
  twin.has_key = true;
  EXPECT_EQ(enter(twin), "unavailable");
  beat(anew);
  EXPECT_EQ(enter(twin), "registered") << "as a node of its own";
  cluster_.run_for(60s);
  Machine without_key = blank("a", "board-1");
  EXPECT_EQ(enter(without_key), "registered");
}

TEST_F(Identities, AnApprovalIsForOneMachineAndLocksTheOldOneOut) {
  Machine old = blank("a", "board-1");
  ASSERT_EQ(enter(old), "registered");
  schema::NodeUpdateEligibilityRequest close;
  close.set_node_id(old.id);
  close.set_eligibility("ineligible");
  cluster_.call<Method::kNodeUpdateEligibility>(close);
  EXPECT_EQ(replace(old).name(), "a");
  Machine next = blank("a", "board-2"), again = next;
  EXPECT_EQ(enter(next), "unavailable");
  beat(old);
  EXPECT_EQ(enter(next), "unavailable");
  cluster_.run_for(60s);
  EXPECT_EQ(enter(next), "another");
  EXPECT_EQ(enter(again), "another") << "its answer was lost";
  EXPECT_EQ(enter(next), "registered");
  EXPECT_EQ(next.id, old.id);
  EXPECT_EQ(node(next).scheduling_eligibility(), "ineligible");
  EXPECT_EQ(enter(old), "denied");
  Machine third = blank("a", "board-3");
  EXPECT_EQ(enter(third), "registered");
}

TEST_F(Identities, ApprovalsEndAndRecordsGoWithTheirNode) {
  Machine old = blank("a", "board-1");
  ASSERT_EQ(enter(old), "registered");
  cluster_.run_for(60s);
  replace(old);
  replace(old, true);
  Machine next = blank("a", "board-2");
  EXPECT_EQ(enter(next), "registered");
  EXPECT_EQ(replace(old).successor_id(), next.id);
  replace(next);
  cluster_.run_for(60s);
  cluster_.call<Method::kSystemGarbageCollect>({});
  EXPECT_FALSE(cluster_.snapshot().item(tables::kNodeHolders, old.id));
  EXPECT_FALSE(cluster_.snapshot().item(tables::kNodeReplacements, "a"));
}

}  // namespace steppe::server::identities_test

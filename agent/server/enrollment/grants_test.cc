#include "agent/server/enrollment/grants.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "agent/cluster/enrollment/enrollment.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/core/refusals.h"
#include "agent/server/enrollment/certificate_names.h"
#include "agent/server/enrollment/enrollment_endpoint.h"
#include "agent/server/enrollment/join_tokens.h"
#include "agent/server/enrollment/member_removal.h"
#include "agent/server/enrollment/member_sweep.h"
#include "agent/server/enrollment/member_update.h"
#include "agent/server/enrollment/peer_check.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"
#include "agent/tls/certificate.h"

namespace steppe::server::grants_test {

using endpoint::Method;
using namespace std::chrono_literals;
using Names = std::vector<std::string>;

struct Agent {
  schema::EnrollRequest request;
  schema::NodeRegisterRequest registration;
  schema::EnrollGrant grant;
};

template <class T>
io::Task<void> succeeds(io::Task<endpoint::Outcome<T>> task) {
  const endpoint::Outcome<T> done = co_await std::move(task);
  EXPECT_TRUE(done.ok()) << (done.ok() ? "" : done.error().message());
}

class Grants : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.make_keys();
    serve_enrollment(core_, *cluster_.dispatcher);
    cluster_.run(succeeds(store_cluster_authority(core_, *enrollment::new_authority(10min))));
    core_.servers = {{.rpc_address = "10.0.0.1:4647", .http_address = "10.0.0.1:4646"}};
    wanted_.set_role("client");
    new_token();
  }

  void new_token() { token_ = cluster_.call<Method::kClusterCreateToken>(wanted_).token(); }

  Agent blank(const enrollment::Applicant& who) {
    Agent agent{enrollment::first_application(who, wanted_.role(), enrollment::kJoined, cluster_.rng)->request};
    agent.request.set_join_token(token_);
    agent.registration.mutable_write()->set_auth_token(std::string(kByMember) + agent.request.member_secret());

    schema::Node& node = *agent.registration.mutable_node();
    node.set_id(Uuid::random(cluster_.rng).text());
    node.set_secret_id(Uuid::random(cluster_.rng).text());
    node.set_name(who.name);
    node.set_node_pool(who.node_pool);
    node.set_datacenter("dc1");
    node.set_status("ready");
    return agent;
  }

  void enroll(Agent& agent) {
    agent.grant = cluster_.call<Method::kClusterEnroll>(agent.request);
    agent.request.clear_join_token();
    agent.request.set_voucher(agent.grant.voucher());
    agent.request.set_generation(agent.grant.authority().generation());
  }

  Agent join(const enrollment::Applicant& who) {
    Agent agent = blank(who);
    enroll(agent);
    cluster_.call<Method::kNodeRegister>(agent.registration);
    return agent;
  }

  void purge(const Agent& agent) {
    schema::NodeDeregisterRequest request;
    request.add_node_ids(agent.registration.node().id());
    cluster_.call<Method::kNodeDeregister>(request);
  }

  void close(const Agent& agent) {
    schema::NodeUpdateEligibilityRequest request;
    request.set_node_id(agent.registration.node().id());
    request.set_eligibility("ineligible");
    cluster_.call<Method::kNodeUpdateEligibility>(request);
  }

  void let_nodes_go_down() { cluster_.run_for(7min); }
  void collect() {
    cluster_.call<Method::kSystemGarbageCollect>({});
    cluster_.run_for(1s);
    cluster_.run(succeeds(sweep_members(core_)));
  }

  std::string refusal(const Agent& agent) { return cluster_.failure<Method::kClusterEnroll>(agent.request).message(); }
  StoredMember member(const Agent& agent) {
    return find_member(cluster_.snapshot(), member_id(agent.request.member_secret()));
  }
  schema::Node node(const Agent& agent) {
    const state::Snapshot snapshot = cluster_.snapshot();
    const auto view = snapshot.node(*NodeId::parse(agent.registration.node().id()));
    return view ? view->decode() : schema::Node();
  }
  static Names withheld(const Agent& agent) {
    return {agent.grant.withheld_names().begin(), agent.grant.withheld_names().end()};
  }

  TestCluster cluster_;
  Core& core_ = cluster_.server->core();
  schema::JoinTokenRequest wanted_;
  std::string token_;
};

TEST_F(Grants, AServersTokenIsForTwoServersAndAnHour) {
  wanted_.set_role("server");
  const schema::JoinTokenRecord usual = cluster_.call<Method::kClusterCreateToken>(wanted_).record();
  EXPECT_EQ(usual.max_uses(), 2);
  EXPECT_LE(WallTime{usual.expires()}, cluster_.loop.wall() + 1h);

  wanted_.set_ttl("never");
  EXPECT_EQ(cluster_.call<Method::kClusterCreateToken>(wanted_).record().max_uses(), 0);
}

TEST_F(Grants, ATokenIsLimitedToAPoolAndANumberOfUses) {
  wanted_.set_node_pool("edge");
  wanted_.set_max_uses(1);
  new_token();
  Agent first = join({.name = "a", .node_pool = "core"});
  EXPECT_EQ(node(first).node_pool(), "edge");

  const uint64_t before = cluster_.snapshot().index();
  EXPECT_TRUE(refusal(blank({.name = "b"})).contains("is used up"));
  EXPECT_EQ(cluster_.snapshot().index(), before);

  first.request.set_join_token(token_);
  enroll(first);
  EXPECT_EQ(first.grant.name(), "a") << "an agent whose answer was lost may ask again";
}

TEST_F(Grants, TheTableOfTokensHasALimit) {
  wanted_.set_ttl("1m");
  for (int count = 1; count < 10'000; ++count) new_token();
  EXPECT_EQ(cluster_.failure<Method::kClusterCreateToken>(wanted_).http_status(), 429);

  cluster_.run_for(2min);
  new_token();
  EXPECT_EQ(join_tokens(cluster_.snapshot()).size(), 2U);
}

TEST_F(Grants, AnAgentChangesNeitherNameNorPool) {
  Agent agent = join({.name = "a", .node_pool = "edge"});
  agent.request.set_name("b");
  agent.request.set_node_pool("core");
  enroll(agent);
  agent.registration.mutable_node()->set_name("b");
  agent.registration.mutable_node()->set_node_pool("core");

  for (const char* how : {"with its secret", "without it"}) {
    cluster_.call<Method::kNodeRegister>(agent.registration);
    EXPECT_EQ(node(agent).name(), "a") << how;
    EXPECT_EQ(node(agent).node_pool(), "edge") << how;
    agent.registration.clear_write();
  }
}

TEST_F(Grants, AMemberCannotClaimTheNodeOfAnother) {
  const Agent owner = join({.name = "a"});
  Agent other = join({.name = "b"});
  let_nodes_go_down();
  collect();

  other.registration.mutable_node()->set_id(owner.registration.node().id());
  EXPECT_EQ(cluster_.failure<Method::kNodeRegister>(other.registration).code(), Code::kDenied);
  EXPECT_TRUE(member(owner).present());
}

TEST_F(Grants, NameAndEligibilityOutliveTheNode) {
  const Agent agent = join({.name = "db"});
  close(agent);
  let_nodes_go_down();
  collect();
  ASSERT_EQ(cluster_.snapshot().node_count(), 0U);

  EXPECT_TRUE(node(join({.name = "DB", .unattended = true})).name().starts_with("DB-"));
  cluster_.call<Method::kNodeRegister>(agent.registration);
  EXPECT_EQ(node(agent).scheduling_eligibility(), "ineligible");

  purge(agent);
  EXPECT_EQ(join({.name = "db"}).grant.name(), "db");
}

TEST_F(Grants, ADisklessMachineStaysOneMember) {
  const enrollment::Applicant who{.name = "a", .hardware = "board", .unattended = true};
  const Agent first = join(who);
  close(first);
  EXPECT_TRUE(refusal(blank(who)).contains("not down yet"));

  for (int start = 0; start < 3; ++start) {
    let_nodes_go_down();
    const Agent again = join(who);
    EXPECT_EQ(node(again).name(), "a");
    EXPECT_EQ(node(again).scheduling_eligibility(), "ineligible");
  }
  collect();
  EXPECT_EQ(all_members(cluster_.snapshot()).size(), 1U);
  EXPECT_TRUE(refusal(first).contains("purged or removed"));

  let_nodes_go_down();
  EXPECT_NE(join({.name = "a", .hardware = "another", .unattended = true}).grant.name(), "a");
}

TEST_F(Grants, ANewcomerWithOtherCardsLeavesAnAbsentMemberAlone) {
  const std::string first = "02:00:5e:10:00:01", second = "02:00:5e:10:00:02", third = "02:00:5e:10:00:03";
  const auto name_with = [&](std::vector<std::string> cards) {
    let_nodes_go_down();
    return join({.name = "a", .hardware = "one for all", .unattended = true, .cards = std::move(cards)}).grant.name();
  };

  EXPECT_EQ(name_with({first}), "a");
  const std::string other = name_with({second});
  EXPECT_TRUE(other.starts_with("a-")) << other;
  EXPECT_EQ(name_with({first, third}), "a") << "one card in common is enough";
}

TEST_F(Grants, AnOperatorAdmitsAReplacement) {
  const Agent by_token = join({.name = "a", .node_pool = "edge"});
  const Agent before = join({.name = "b"});
  const Agent afterwards = join({.name = "c"});
  let_nodes_go_down();

  schema::NodeReplaceRequest approval;
  approval.set_node_id(node(before).id());
  cluster_.call<Method::kNodeReplace>(approval);
  EXPECT_EQ(join({.name = "b"}).grant.name(), "b");

  const Agent early = join({.name = "c"});
  approval.set_node_id(node(afterwards).id());
  EXPECT_EQ(cluster_.call<Method::kNodeReplace>(approval).successor_id(), node(early).id());
  EXPECT_EQ(node(early).name(), "c");

  wanted_.set_name("a");
  new_token();
  const Agent successor = join({.name = "new"});
  EXPECT_EQ(node(successor).name(), "a");
  EXPECT_EQ(node(successor).node_pool(), "edge");
  EXPECT_FALSE(member(by_token).present());
}

TEST_F(Grants, ACertificateNamesNoOtherMemberAndNoPublicSite) {
  Agent first = join({.name = "a", .required = {"a", "localhost", "10.0.0.2", "fd00::2"}});
  Agent second = join({.name = "b",
                       .required = {"b", "localhost", "10.0.0.3", "A", "a.node.consul", "10.0.0.1", "10.0.0.2",
                                    "fd00:0::2", "example.org"}});
  EXPECT_EQ(withheld(second), (Names{"a", "a.node.consul", "10.0.0.1", "10.0.0.2", "fd00::2", "example.org"}));
  const auto chain = tls::read_certificates(second.grant.certificate(), "the grant");
  EXPECT_EQ(
      tls::names_of(chain->front().get()),
      (Names{"client.global.nomad", "b", "localhost", connections::member_certificate_name(member(second).row.id())}));

  first.request.clear_names();
  enroll(first);
  EXPECT_EQ(cluster_.call<Method::kClusterAuthority>({}).outdated_size(), 1) << "the addresses are free now";

  schema::MemberUpdateRequest allow;
  allow.add_allow_names("Example.org");
  cluster_.run(succeeds(store_member(core_, *updated_member(core_, member(second), allow))));
  enroll(second);
  EXPECT_EQ(withheld(second), (Names{"a", "a.node.consul", "10.0.0.1"}));
  EXPECT_EQ(cluster_.call<Method::kClusterAuthority>({}).outdated_size(), 0);
}

TEST_F(Grants, AMemberOfAnOlderServerKeepsWhatItHas) {
  Agent agent = join({.name = "a", .required = {"example.org"}, .node_pool = "edge"});
  StoredMember older = member(agent);
  older.row.clear_issued();
  older.row.clear_node_pool();
  cluster_.run(succeeds(store_member(core_, older)));

  agent.request.set_node_pool("core");
  enroll(agent);
  agent.request.add_names("example.com");
  enroll(agent);
  EXPECT_EQ(agent.grant.node_pool(), "edge");
  EXPECT_EQ(withheld(agent), Names{"example.com"});
}

TEST_F(Grants, AVoucherBringsBackOnlyWhatWasGranted) {
  Agent agent = join({.name = "a", .node_pool = "edge"});
  cluster_.run(succeeds(ItemBatch().erase(tables::kMembers, member(agent).row.id()).commit(core_)));

  Agent altered = agent;
  altered.request.mutable_voucher()->resize(64);
  EXPECT_TRUE(refusal(altered).contains("purged or removed"));

  agent.request.set_name("b");
  agent.request.set_node_pool("core");
  enroll(agent);
  EXPECT_EQ(agent.grant.name(), "a");
  EXPECT_EQ(agent.grant.node_pool(), "edge");
}

TEST_F(Grants, OnlyAVoucherThatIsNewerThanTheRecordChangesTheRole) {
  wanted_.set_role("server");
  new_token();
  Agent agent = join({.name = "a"});
  const auto record_as_client = [&](int64_t issued) {
    StoredMember stored = member(agent);
    stored.row.set_role("client");
    stored.row.set_issued(issued);
    cluster_.run(succeeds(store_member(core_, stored)));
  };

  record_as_client(agent.grant.issued());
  EXPECT_EQ(cluster_.failure<Method::kClusterEnroll>(agent.request).http_status(), 403);
  EXPECT_EQ(refused_agents(cluster_.snapshot()).size(), 1U);

  record_as_client(agent.grant.issued() - 1);
  enroll(agent);
  EXPECT_TRUE(member(agent).is_server());
  EXPECT_TRUE(refused_agents(cluster_.snapshot()).empty());
}

TEST_F(Grants, ARemovedMemberStaysOutAfterItsRowIsGone) {
  const Agent agent = join({.name = "a"});
  const connections::Peer peer{.member_id = member(agent).row.id()};
  EXPECT_TRUE(check_peer(core_, peer).ok());

  purge(agent);
  cluster_.run_for(1min);
  EXPECT_FALSE(check_peer(core_, peer).ok());
  EXPECT_TRUE(refusal(agent).contains("purged or removed"));
  EXPECT_EQ(refused_agents(cluster_.snapshot()).size(), 1U);

  cluster_.run_for(20min);
  collect();
  EXPECT_TRUE(all_members(cluster_.snapshot()).empty());
  EXPECT_TRUE(refused_agents(cluster_.snapshot()).empty());
  EXPECT_FALSE(check_peer(core_, peer).ok());
  EXPECT_TRUE(refusal(agent).contains("purged or removed"));
}

TEST_F(Grants, OnlyAServerThatMissedARotationRenewsWithoutALeader) {
  const Agent client = join({.name = "c"});
  wanted_.set_role("server");
  new_token();
  const Agent server = join({.name = "s"});
  const Agent removed = join({.name = "r"});
  purge(removed);

  schema::ServerRecord seat;
  seat.set_id("seat");
  seat.set_member_id(member(server).row.id());
  cluster_.run(succeeds(ItemBatch().put(tables::kServers, seat.id(), seat).commit(core_)));
  EXPECT_EQ(cluster_.failure<Method::kClusterRenewServer>(server.request).http_status(), 503);

  cluster_.call<Method::kClusterRotate>({});
  cluster_.log.failing = true;
  EXPECT_EQ(cluster_.call<Method::kClusterRenewServer>(server.request).authority().generation(), 2U);
  EXPECT_EQ(cluster_.failure<Method::kClusterRenewServer>(client.request).http_status(), 503);
  EXPECT_EQ(cluster_.failure<Method::kClusterRenewServer>(removed.request).http_status(), 403);
}

TEST(CertificateNames, TellsPublicFromPrivate) {
  for (const char* name : {"db", "db.LAN", "10.1.2.3", "172.31.0.1", "100.64.0.1", "fd12::1", "::1"})
    EXPECT_FALSE(is_public_host(name)) << name;
  for (const char* name : {"example.org", "lan.example", "172.32.0.1", "010.0.0.1", "2001:db8::1", "::ffff:10.0.0.1"})
    EXPECT_TRUE(is_public_host(name)) << name;
}

// The first server leaves. V is a voter, d a dead one, L a server without a vote, and A an automatic one without.
TEST(Departure, KeepsTheQuorum) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"V", "last server:"}, {"VL", "with a vote"}, {"VA", "leaves"},    {"LV", "leaves"},      {"VV", "leaves"},
      {"VVd", "no quorum"},  {"dVV", "leaves"},     {"VVVVd", "leaves"}, {"VVVdd", "no quorum"}};

  for (const auto& [letters, wanted] : cases) {
    std::vector<MemberHealth> servers;
    for (const char letter : letters) {
      MemberHealth& one = servers.emplace_back();
      one.server = {.id = std::to_string(servers.size()), .as_needed = letter == 'A'};
      one.voter = letter == 'V' || letter == 'd';
      (letter == 'd' ? one.unreachable_for : one.stable_for) = 1min;
    }

    const endpoint::Outcome<> may = check_quorum_without(servers, servers.front().server);
    EXPECT_TRUE((may.ok() ? "leaves" : may.error().message()).contains(wanted)) << letters;
  }
}

}  // namespace steppe::server::grants_test

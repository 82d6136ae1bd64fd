// An owner admits, moves, promotes, demotes and removes members in an order that a seed draws, while servers lose power and
// snapshots are restored. Servers, certificates and connections are the product's. The test takes the agents' part in
// enrolling and registering.
#include <gtest/gtest.h>

#include <algorithm>
#include <format>

#include "agent/cluster/enrollment/enrollment.h"
#include "agent/schema/node.pb.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/server/keyring/members.h"
#include "agent/state/tables/tables.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster::member_lives {

using endpoint::Method;
using namespace std::chrono_literals;

constexpr size_t kMachines = 5;

struct Member {
  size_t machine = 0;
  schema::Enrollment own;
  schema::NodeRegisterRequest registration;
  std::string pool = "default";  // as the owner has decided
  connections::ConnectionPtr connection;

  std::string id() const { return server::member_id(own.member_secret()); }
  std::string name() const { return std::format("server-{}", machine + 1); }
  bool is_server() const { return own.grant().role() == "server"; }
};

class Lives {
 public:
  explicit Lives(uint64_t seed) : machines_(seed, kMachines) {
    Member& first = members_[0];
    first.own = *enrollment::create_cluster(applicant(first), {"global"}, machines_.rng, machines_.loop.wall());
    boot(first, 1);
    machines_.loop.run_for(5s);

    const schema::EnrollGrant& grant = first.own.grant();
    EXPECT_TRUE(
        finish(server::assert_authority(leader().replica().core(), {grant.authority(), Secret(grant.authority_key())}))
            .ok());
    EXPECT_TRUE(enroll(first, ""));
    start_node(first);

    schema::JoinTokenRequest wanted;
    wanted.set_role("client");
    wanted.add_addresses("10.0.0.1:4646");
    token_ = must<Method::kClusterCreateToken>(wanted).token();
  }

  ~Lives() {
    size_t running = pools_.size();
    for (const auto& pool : pools_) io::start_root(machines_.loop, pool->stop(), [&] { --running; });
    machines_.run_until([&] { return running == 0; }, 1min);
  }

  void act() {
    const size_t machine = machines_.rng.below(kMachines);
    if (!members_.contains(machine)) {
      admit(machine);
      return;
    }

    Member& member = members_[machine];
    switch (machines_.rng.below(8)) {
      case 0: remove(machine); break;
      case 1: move_to_another_pool(member); break;
      case 2: restart(machine); break;
      case 3: rotate(); break;
      case 4: save_or_restore(); break;
      case 5: purge(machine); break;
      default: change_role(member); break;
    }
  }

  void admit(size_t machine, const std::string& pool = "default") {
    Member& member = members_[machine] = Member{.machine = machine, .pool = pool};
    tell("admit", member);
    member.own =
        enrollment::first_application(applicant(member), "client", enrollment::kJoined, machines_.rng)->enrollment;
    ASSERT_TRUE(enroll(member, token_)) << story_;
    start_node(member);
  }

  void remove(size_t machine) {
    Member& member = members_[machine];
    tell("remove", member);
    member.connection = dial(member);
    schema::ClusterChangeRequest request;
    request.set_id(member.id());
    if (!change<Method::kClusterRemoveMember>(member, request)) return;

    ++removals_;
    count_as_out(machine);
  }

  // A client loses its state, as a diskless one does.
  void restart(size_t machine) {
    const Member member = members_[machine];
    tell("restart", member);
    if (member.is_server()) {
      machines_[machine].cut_power();
      boot(member, 0);
      machines_.loop.run_for(20s);
      return;
    }

    set_down(member.registration.node());
    count_as_out(machine);
    admit(machine, member.pool);
  }

  // Puts a member's row back as it was, which is the bug that the checks are tried with.
  void revive(server::StoredMember member) {
    member.index = server::find_member(state(), member.row.id()).index;
    EXPECT_TRUE(finish(server::store_member(leader().replica().core(), member)).ok());
  }
  server::StoredMember row_of(size_t machine) { return server::find_member(state(), members_[machine].id()); }

  // The checks return what is wrong, or "".
  std::string check_removed_receive_nothing() {
    for (Member& member : out_) {
      if (enroll(member, "")) return member.name() + " got a certificate";
      if (leader().call<Method::kNodeRegister>(member.registration).ok()) return member.name() + " registered";
      if (member.connection && member.connection->session->open_for_use()) return member.name() + " is still connected";
      if (dial(member) != nullptr) return member.name() + " connected";
    }
    return "";
  }

  std::string check_members_are_as_granted() {
    for (auto& [machine, member] : members_) {
      must<Method::kNodeRegister>(member.registration);
      const state::Snapshot now = state();
      const auto node = now.node(*NodeId::parse(member.registration.node().id()));
      if (!node || node->name() != member.name() || node->pool() != member.pool)
        return member.name() + " chose for itself";
    }
    return leader().replica().members().voters.size() == servers() ? "" : "the voters are not the servers";
  }

  // A member that an operator has removed keeps its row until its certificate expires.
  std::string check_tables_are_bounded() {
    for (const Member& member : out_) set_down(member.registration.node());
    machines_.loop.run_for(2s);
    must<Method::kSystemGarbageCollect>({});
    machines_.loop.run_for(65s);
    if (state().node_count() > members_.size()) return "there are too many nodes";

    for (const state::ItemKind& kind : tables::all()) {
      size_t rows = 0;
      state().each_item(kind.name, "", state::Order::kForward, [&](const state::ItemView&) { return ++rows != 0; });
      size_t most = kind.name == tables::kMembers ? members_.size() + removals_ : kMachines;
      // A machine's node may be down while its former member is refused, and the cluster may have two servers.
      if (kind.name == tables::kConditions) most = 2 * kMachines + 1;
      if (rows > most) return std::format("the table {} has {} rows", kind.name, rows);
    }
    return "";
  }

  const std::string& story() const { return story_; }

 private:
  void change_role(Member& member) {
    tell(member.is_server() ? "demote" : "promote", member);
    schema::MemberUpdateRequest request;
    request.set_id(member.id());
    request.set_role(member.is_server() ? "client" : "server");
    if (!change<Method::kClusterUpdateMember>(member, request)) return;

    ASSERT_TRUE(enroll(member, "")) << story_;
    EXPECT_EQ(member.own.grant().role(), request.role());
    machines_[member.machine].stop();
    machines_[member.machine].wipe();
    if (member.is_server()) boot(member, 0);
    machines_.loop.run_for(20s);
  }

  void move_to_another_pool(Member& member) {
    tell("move", member);
    member.pool = member.pool == "edge" ? "core" : "edge";
    schema::MemberUpdateRequest request;
    request.set_id(member.id());
    request.set_node_pool(member.pool);
    must<Method::kClusterUpdateMember>(request);
  }

  void purge(size_t machine) {
    Member& member = members_[machine];
    tell("purge", member);
    member.connection = dial(member);
    schema::NodeDeregisterRequest request;
    request.add_node_ids(member.registration.node().id());
    must<Method::kNodeDeregister>(request);
    if (member.is_server()) return;

    ++removals_;
    count_as_out(machine);
  }

  void rotate() {
    story_ += "rotate\n";
    const connections::ConnectionPtr before = dial(members_.begin()->second);
    ASSERT_NE(before, nullptr) << story_;

    must<Method::kClusterRotate>({});
    renew_all();
    must<Method::kClusterRetire>({});
    renew_all();
    EXPECT_FALSE(before->session->open_for_use()) << story_;
  }

  void save_or_restore() {
    story_ += saved_.empty() ? "save\n" : "restore\n";
    if (saved_.empty()) {
      saved_ = leader().save_snapshot().value();
      return;
    }

    const enrollment::Authority in_use = server::open_cluster_authority(leader().replica().core()).value();
    ASSERT_TRUE(leader().restore_snapshot(std::exchange(saved_, "")).ok()) << story_;
    machines_.loop.run_for(3s);
    ASSERT_TRUE(finish(server::assert_authority(leader().replica().core(), in_use)).ok()) << story_;
    renew_all();
  }

  // Only the last server is refused, since all servers run.
  template <Method M>
  bool change(const Member& member, const typename endpoint::Messages<M>::Request& request) {
    auto done = leader().call<M>(request);
    if (!done.ok() && done.error().http_status() == 500) {
      machines_.loop.run_for(1s);
      done = leader().call<M>(request);
    }
    EXPECT_EQ(done.ok(), !member.is_server() || servers() > 1) << story_ << (done.ok() ? "" : done.error().message());
    return done.ok();
  }

  void count_as_out(size_t machine) {
    out_.push_back(std::move(members_.extract(machine).mapped()));
    machines_.loop.run_for(3s);
    machines_[machine].stop();
  }

  static enrollment::Applicant applicant(const Member& member) {
    return {.name = member.name(), .hardware = member.name(), .unattended = true};
  }

  bool enroll(Member& member, const std::string& token) {
    enrollment::Application application = *enrollment::renewal(applicant(member), member.own);
    application.request.set_join_token(token);
    const auto grant = leader().call<Method::kClusterEnroll>(application.request);
    if (grant.ok()) member.own = enrollment::accept_grant(application, *grant).value();
    return grant.ok();
  }

  void renew_all() {
    for (auto& [machine, member] : members_) EXPECT_TRUE(enroll(member, "")) << story_;
    for (const auto& [machine, member] : members_) {
      if (member.is_server()) machines_[machine].program()->conn_pool->renew(credentials(member), {.authority = true});
    }
    machines_.loop.run_for(5s);
  }

  void start_node(Member& member) {
    member.registration.mutable_write()->set_auth_token(std::string(server::kByMember) + member.own.member_secret());
    schema::Node& node = *member.registration.mutable_node();
    node.set_id(Uuid::random(machines_.rng).text());
    node.set_secret_id(Uuid::random(machines_.rng).text());
    node.set_name("its-own-choice");
    node.set_node_pool("its-own-choice");
    node.set_datacenter("dc1");
    node.set_status("ready");
    must<Method::kNodeRegister>(member.registration);
  }

  // The node may be gone already.
  void set_down(const schema::Node& node) {
    schema::NodeUpdateStatusRequest request;
    request.set_node_id(node.id());
    request.set_secret_id(node.secret_id());
    request.set_status("down");
    (void)leader().call<Method::kNodeUpdateStatus>(request);
  }

  tls::Credentials credentials(const Member& member) const {
    const std::string roots = enrollment::trusted_roots(member.own.grant().authority(), machines_.loop.wall());
    return tls::Credentials::from_pem(member.own.grant().certificate(), member.own.private_key(), roots, machines_.loop)
        .value();
  }

  void boot(const Member& member, int64_t expects) {
    SimServer::Options options{.expects = expects, .issued = credentials(member), .member_id = member.id()};
    for (const auto& [machine, other] : members_) {
      if (machine != member.machine && other.is_server()) options.join.push_back(machines_[machine].ip());
    }
    EXPECT_TRUE(machines_[member.machine].start(options)) << story_;
  }

  connections::ConnectionPtr dial(const Member& member) {
    connections::Pool::Settings settings{.credentials = credentials(member), .card = {.region = "global"}};
    settings.trust.certificates.authority = true;
    pools_.push_back(std::make_unique<connections::Pool>(machines_.loop, *network_, machines_.rng, log::Logger(),
                                                         dispatcher_, settings));

    const connections::ServerAddress address{leader().ip(), 4647};
    return finish(pools_.back()->dial(address, io::Deadline::in(machines_.loop, 5s))).value_or(nullptr);
  }

  template <class T>
  static io::Task<void> into(io::Task<T> task, std::optional<T>& out) {
    out = co_await std::move(task);
  }

  template <class T>
  T finish(io::Task<T> task) {
    std::optional<T> out;
    io::start_root(machines_.loop, into(std::move(task), out), [] {});
    machines_.run_until([&] { return out.has_value(); }, 1min);
    return std::move(out).value();
  }

  template <Method M>
  typename endpoint::Messages<M>::Reply must(const typename endpoint::Messages<M>::Request& request) {
    const auto reply = leader().call<M>(request);
    EXPECT_TRUE(reply.ok()) << story_ << (reply.ok() ? "" : reply.error().message());
    return reply.value_or(typename endpoint::Messages<M>::Reply());
  }

  SimServer& leader() {
    SimServer* found = machines_.wait_for_leader();
    EXPECT_NE(found, nullptr) << story_;
    STEPPE_ASSERT(found != nullptr);
    return *found;
  }
  state::Snapshot state() { return leader().replica().snapshot(); }
  size_t servers() const {
    return static_cast<size_t>(
        std::ranges::count_if(members_, [](const auto& entry) { return entry.second.is_server(); }));
  }
  void tell(std::string_view action, const Member& member) { story_ += std::format("{} {}\n", action, member.name()); }

  SimServers machines_;
  std::unique_ptr<io::Network> network_ = machines_.network.host("10.0.1.1");
  std::unique_ptr<endpoint::Resolver> resolver_ = endpoint::open_resolver();
  endpoint::Dispatcher dispatcher_{*resolver_, machines_.loop};
  std::vector<std::unique_ptr<connections::Pool>> pools_;
  std::map<size_t, Member> members_;  // by machine
  std::vector<Member> out_;
  size_t removals_ = 0;
  std::string token_, saved_, story_;
};

TEST(MemberLives, HoldForEachSeed) {
  for (uint64_t seed = 1; seed <= 6 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Lives lives(seed);
    for (int step = 0; step < 30 && !HasFailure(); ++step) {
      lives.act();
      EXPECT_EQ(lives.check_removed_receive_nothing(), "") << lives.story();
      EXPECT_EQ(lives.check_members_are_as_granted(), "") << lives.story();
    }
    EXPECT_EQ(lives.check_tables_are_bounded(), "") << lives.story();
  }
}

TEST(MemberLives, DisklessStartsLeaveNothingBehind) {
  Lives lives(1);
  lives.admit(1);
  for (int start = 0; start < 40; ++start) lives.restart(1);
  EXPECT_EQ(lives.check_tables_are_bounded(), "");
  EXPECT_EQ(lives.check_removed_receive_nothing(), "");
}

TEST(MemberLives, TheChecksFindARowThatCameBack) {
  Lives lives(1);
  lives.admit(1);
  const server::StoredMember before = lives.row_of(1);
  lives.restart(1);

  lives.revive(before);
  EXPECT_EQ(lives.check_tables_are_bounded(), "the table member has 3 rows");
  EXPECT_EQ(lives.check_removed_receive_nothing(), "server-2 got a certificate");
}

}  // namespace steppe::cluster::member_lives

#include "agent/endpoint/router.h"

#include <gtest/gtest.h>

#include <map>

#include "agent/schema/api.pb.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace steppe::endpoint {
namespace {

using namespace std::chrono_literals;

// Answers with its name, or fails as it is told to.
class Named final : public Caller {
 public:
  explicit Named(std::string name) : name_(std::move(name)) {}
  io::Task<Outcome<std::unique_ptr<Message>>> call(Method method, const Message&, CallContext context) override {
    ++calls;
    hops = context.hops;
    if (failure) co_return *failure;
    std::unique_ptr<Message> reply = new_reply(method);
    if (auto* leader = dynamic_cast<schema::StatusLeaderReply*>(reply.get()); leader != nullptr)
      leader->set_leader(name_);
    co_return reply;
  }
  io::Task<Outcome<std::unique_ptr<Stream>>> open(Method, const Message&, CallContext) override {
    ++calls;
    if (failure) co_return *failure;
    co_return std::unique_ptr<Stream>();
  }
  using Caller::call;
  std::optional<Failure> failure;
  int calls = 0;
  uint32_t hops = 0;

 private:
  std::string name_;
};

class FakeReach final : public Reach {
 public:
  explicit FakeReach(io::Loop& loop) : changed_(loop) {}
  bool serves() const override { return server; }
  bool leads() const override { return leading; }
  std::shared_ptr<Caller> leader() override { return leader_at; }
  Duration paced(Duration usual) const override { return usual + margin; }
  io::Task<Result<>> changed(io::Deadline deadline) override { return changed_.wait(std::move(deadline)); }
  io::Task<Result<>> catch_up(io::Deadline) override {
    if (!caught_up) co_return Error(Code::kUnavailable, "no leader says how far that is");
    co_return Result<>();
  }
  std::optional<std::string> node_of_alloc(std::string_view id) override {
    const auto found = allocs.find(std::string(id));
    return found == allocs.end() ? std::nullopt : std::optional(found->second);
  }
  bool is_own_node(std::string_view id) override { return id == "own"; }
  std::shared_ptr<Caller> node(std::string_view id) override {
    const auto found = nodes.find(std::string(id));
    return found == nodes.end() ? nullptr : found->second;
  }
  std::vector<std::shared_ptr<Caller>> other_servers() override { return others; }
  Region region(std::string_view) const override { return Region::kOwn; }
  io::Task<Outcome<std::shared_ptr<Caller>>> way_to_region(std::string, io::Deadline) override {
    co_return no_path_to_region();
  }

  Duration margin{};
  bool server = true;
  bool leading = false;
  bool caught_up = false;
  std::shared_ptr<Caller> leader_at;
  std::map<std::string, std::string> allocs;
  std::map<std::string, std::shared_ptr<Caller>> nodes;
  std::vector<std::shared_ptr<Caller>> others;

 private:
  io::Event changed_;
};

class Routing : public testing::Test {
 protected:
  template <Method M>
  Outcome<> call(const typename Messages<M>::Request& request, CallContext context = {}) {
    std::optional<Outcome<>> out;
    context.home = &loop;
    io::start_root(loop, into<M>(request, std::move(context), out), [] {});
    EXPECT_TRUE(loop.run_until([&] { return out.has_value(); }, 60s));
    return out.value_or(Outcome<>(Error(Code::kTimeout, "no answer")));
  }
  template <Method M>
  io::Task<void> into(const typename Messages<M>::Request& request, CallContext context,
                      std::optional<Outcome<>>& out) {
    auto reply = co_await router.call<M>(request, std::move(context));
    out = reply.ok() ? Outcome<>() : Outcome<>(reply.error());
  }
  static schema::AllocStatsRequest of_alloc(const std::string& id) {
    schema::AllocStatsRequest request;
    request.set_alloc_id(id);
    return request;
  }

  SeededRng rng{1};
  sim::SimLoop loop{rng};
  std::shared_ptr<Named> here = std::make_shared<Named>("here");
  std::shared_ptr<Named> leader = std::make_shared<Named>("leader");
  std::shared_ptr<Named> other = std::make_shared<Named>("other");
  FakeReach reach{loop};
  Router router{loop, *here, reach};
};

TEST_F(Routing, WritesGoToTheLeaderAndStaleReadsStayHere) {
  reach.leader_at = leader;
  EXPECT_TRUE(call<Method::kJobRegister>({}).ok());
  EXPECT_EQ(leader->calls, 1);
  schema::JobListRequest list;
  EXPECT_TRUE(call<Method::kJobList>(list).ok());
  EXPECT_EQ(leader->calls, 2) << "what is read is fresh unless it may be stale";
  list.mutable_query()->set_allow_stale(true);
  EXPECT_TRUE(call<Method::kJobList>(list).ok());
  EXPECT_EQ(leader->calls, 2);
  EXPECT_EQ(here->calls, 1);
}

TEST_F(Routing, StreamsOfTheLeaderGoToIt) {
  const auto open = [this](Method method, const Message& request) {
    std::optional<bool> done;
    struct Opens {
      static io::Task<void> run(Router& router, io::Loop& loop, Method method, const Message& request,
                                std::optional<bool>& out) {
        out = (co_await router.open(method, request, {.home = &loop})).ok();
      }
    };
    io::start_root(loop, Opens::run(router, loop, method, request, done), [] {});
    EXPECT_TRUE(loop.run_until([&] { return done.has_value(); }, 60s));
    return done.value_or(false);
  };
  EXPECT_FALSE(open(Method::kOperatorSnapshotSave, schema::SnapshotSaveRequest())) << "there is none";
  reach.leader_at = leader;
  EXPECT_TRUE(open(Method::kOperatorSnapshotSave, schema::SnapshotSaveRequest()));
  EXPECT_EQ(leader->calls, 1);
  schema::SnapshotSaveRequest stale;
  stale.mutable_query()->set_allow_stale(true);
  EXPECT_TRUE(open(Method::kOperatorSnapshotSave, stale));
  EXPECT_TRUE(open(Method::kEventStream, schema::EventStreamRequest()));
  EXPECT_EQ(here->calls, 2);
  reach.server = false;  // a client has no state of its own
  EXPECT_TRUE(open(Method::kOperatorSnapshotSave, stale));
  EXPECT_EQ(leader->calls, 2);
}

TEST_F(Routing, AFollowerThatHasCaughtUpAnswersReads) {
  reach.leader_at = leader;
  reach.caught_up = true;
  EXPECT_TRUE(call<Method::kJobList>({}).ok());
  EXPECT_EQ(here->calls, 1);
  EXPECT_TRUE(call<Method::kJobRegister>({}).ok());
  EXPECT_EQ(leader->calls, 1) << "writes are the leader's";
}

TEST_F(Routing, ALeaderAnswersItself) {
  reach.leading = true;
  reach.leader_at = leader;
  EXPECT_TRUE(call<Method::kJobRegister>({}).ok());
  EXPECT_EQ(here->calls, 1);
  EXPECT_EQ(leader->calls, 0);
}

TEST_F(Routing, WhatWasNotDoneIsTriedAgainAndWhatMayHaveBeenIsNot) {
  reach.leader_at = leader;
  leader->failure = no_cluster_leader();
  loop.start_timer(loop.now() + 2s, [this] { leader->failure.reset(); });
  EXPECT_TRUE(call<Method::kJobRegister>({}).ok());
  EXPECT_GT(leader->calls, 1);
  leader->calls = 0;
  leader->failure = Failure(500, Code::kUncertain, "leadership lost while committing log");
  const Outcome<> lost = call<Method::kJobRegister>({});
  ASSERT_FALSE(lost.ok());
  EXPECT_EQ(lost.error().code(), Code::kUncertain);
  EXPECT_EQ(leader->calls, 1);
}

TEST_F(Routing, WithoutALeaderItEndsAfterAWhile) {
  const Outcome<> none = call<Method::kJobRegister>({});
  ASSERT_FALSE(none.ok());
  EXPECT_EQ(none.error().message(), "No cluster leader");
  EXPECT_EQ(here->calls, 0);
}

TEST_F(Routing, ACallWaitsForTheElectionOfASlowCluster) {
  reach.margin = 4s;
  loop.start_timer(loop.now() + 8s, [this] { reach.leader_at = leader; });
  EXPECT_TRUE(call<Method::kJobRegister>({}).ok());
}

TEST_F(Routing, ANodesCallFindsItsNode) {
  const auto node = std::make_shared<Named>("node");
  reach.allocs = {{"a", "own"}, {"b", "near"}, {"c", "far"}};
  reach.nodes["near"] = node;
  reach.others = {other, leader};
  EXPECT_TRUE(call<Method::kAllocationsStats>(of_alloc("a")).ok());
  EXPECT_EQ(here->calls, 1);
  EXPECT_TRUE(call<Method::kAllocationsStats>(of_alloc("b")).ok());
  EXPECT_EQ(node->calls, 1);
  other->failure = Failure(404, Code::kNotHere, "No path to node");
  EXPECT_TRUE(call<Method::kAllocationsStats>(of_alloc("c")).ok());
  EXPECT_EQ(other->calls, 1);
  EXPECT_EQ(leader->calls, 1) << "the next server that may have its connection";
  EXPECT_TRUE(call<Method::kAllocationsStats>(of_alloc("unknown")).ok());
  EXPECT_EQ(here->calls, 2) << "says that there is no such alloc";
}

TEST_F(Routing, AServerThatAsksIsNotSentOnToOthers) {
  reach.allocs = {{"c", "far"}};
  reach.others = {other};
  const Outcome<> none =
      call<Method::kAllocationsStats>(of_alloc("c"), {.peer = {CertificateRole::kServer, ""}, .hops = 1});
  ASSERT_FALSE(none.ok());
  EXPECT_EQ(none.error().code(), Code::kNotHere);
  EXPECT_EQ(other->calls, 0);
}

TEST_F(Routing, AClientAsksItsServer) {
  reach.server = false;
  reach.leader_at = leader;
  EXPECT_TRUE(call<Method::kJobList>({}).ok());
  EXPECT_TRUE(call<Method::kStatusLeader>({}).ok());
  EXPECT_TRUE(call<Method::kAllocationsStats>(of_alloc("x")).ok());
  EXPECT_EQ(leader->calls, 3);
  EXPECT_TRUE(call<Method::kAllocationsStats>(of_alloc("x"), {.hops = 2}).ok());
  EXPECT_EQ(here->calls, 1) << "the servers sent it here";
  reach.leader_at = nullptr;
  EXPECT_TRUE(call<Method::kAllocationsStats>(of_alloc("x")).ok());
  EXPECT_EQ(here->calls, 2) << "its own files are read without servers";
}

TEST_F(Routing, ACallThatGoesRoundEnds) {
  reach.leader_at = leader;
  const Outcome<> round = call<Method::kJobRegister>({}, {.hops = 5});
  ASSERT_FALSE(round.ok());
  EXPECT_EQ(leader->calls, 0);
}

}  // namespace
}  // namespace steppe::endpoint

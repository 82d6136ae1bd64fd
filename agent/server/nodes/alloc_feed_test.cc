#include "agent/server/nodes/alloc_feed.h"

#include <gtest/gtest.h>

#include "agent/client/link/endpoint_link.h"
#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

using endpoint::Method;
using namespace std::chrono_literals;

// A node's link to the server, and the calls that it makes.
class AllocFeedTest : public testing::Test, public endpoint::Caller {
 protected:
  using Message = google::protobuf::Message;
  using Calls = std::vector<Method>;

  io::Task<endpoint::Outcome<std::unique_ptr<Message>>> call(Method method, const Message& request,
                                                             endpoint::CallContext context) override {
    calls_.push_back(method);
    co_return co_await cluster_.dispatcher->call(method, request, std::move(context));
  }
  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(Method method, const Message& request,
                                                                      endpoint::CallContext context) override {
    return cluster_.dispatcher->open(method, request, std::move(context));
  }

  io::Task<void> follow() {
    const std::string secret = "secret-" + node_;
    calls_.clear();
    const auto before =
        std::exchange(list_, (co_await link_.get_client_allocs(node_, secret, list_.index, {})).value());

    std::vector<std::string> ids;
    for (const auto& [id, index] : list_.allocs) {
      if (!before.allocs.contains(id) || before.allocs.at(id) != index) ids.push_back(id);
    }
    fetched_ = (co_await link_.get_allocs(secret, ids, {})).value();
  }

  void submit(const schema::Job& job) {
    cluster_.call<Method::kJobRegister>(registration(job));
    cluster_.settle();
  }

  void SetUp() override {
    submit(test_job("first"));
    cluster_.run(follow());
  }

  TestCluster cluster_{1, {.heartbeats = {.grace = 1h}}};
  std::string node_ = cluster_.add_node();
  client::EndpointLink link_{*this, cluster_.loop, "global"};
  Calls calls_;
  client::ServerLink::AllocIndexes list_;
  std::vector<std::unique_ptr<schema::Allocation>> fetched_;
};

TEST_F(AllocFeedTest, OneCallBringsTheAllocsWithTheirJobs) {
  submit(test_job("web", 3));
  submit(test_job("first", 0));
  cluster_.run(follow());

  EXPECT_EQ(calls_, Calls{Method::kNodeAllocChanges});
  EXPECT_TRUE(list_.same_history);
  ASSERT_EQ(fetched_.size(), 4U);
  for (const auto& alloc : fetched_) {
    schema::Allocation stored = cluster_.snapshot().alloc(*AllocId::parse(alloc->id()))->decode(state::WithJob::kYes);
    stored.clear_metrics();
    EXPECT_EQ(alloc->DebugString(), stored.DebugString());
  }
}

TEST_F(AllocFeedTest, ARemovalWakesTheNodeAndItsOwnReportsDoNot) {
  submit(test_job("web"));
  schema::JobDeregisterRequest purge;
  purge.set_job_id("first");
  purge.set_purge(true);
  cluster_.call<Method::kJobDeregister>(purge);
  cluster_.settle();
  cluster_.run(follow());

  bool woken = false;
  io::start_root(cluster_.loop, follow(), [&] { woken = true; });
  cluster_.report(node_, cluster_.allocs("web").at(0).id(), "running");
  cluster_.run_for(5s);
  EXPECT_FALSE(woken);

  cluster_.obey(node_);
  cluster_.run_for(5s);
  ASSERT_TRUE(woken);
  EXPECT_EQ(list_.allocs.size(), 1U);
  EXPECT_FALSE(list_.same_history);
}

TEST_F(AllocFeedTest, WhatDoesNotFitTheReplyIsFetched) {
  for (const char* name : {"a", "b", "c"}) {
    schema::Job job = test_job(name);
    (*job.mutable_meta())["large"] = std::string(300'000, 'x');
    submit(job);
  }
  cluster_.run(follow());

  EXPECT_EQ(calls_, (Calls{Method::kNodeAllocChanges, Method::kAllocGetAllocs}));
  ASSERT_EQ(fetched_.size(), 3U);
  for (const auto& alloc : fetched_) EXPECT_EQ(alloc->job().id(), alloc->job_id());
}

TEST(FeedPace, DelaysOnlyBeyondTheBurstAndForTwoSecondsAtMost) {
  FeedPace pace;
  const MonoTime now = MonoTime() + 1h;
  for (int i = 0; i < FeedPace::kBurst; ++i) pace.count_answer(now);
  EXPECT_EQ(pace.delay(now), 0s);

  for (int i = 0; i < 10'000; ++i) pace.count_answer(now);
  EXPECT_EQ(pace.delay(now), 2s);
  EXPECT_EQ(pace.delay(now + 2s), 0s);
}

}  // namespace
}  // namespace steppe::server

#include "agent/cluster/connections/edge_link.h"

#include <gtest/gtest.h>

#include "agent/endpoint/edge_watch.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/scope.h"
#include "tests/sim/pipe.h"
#include "tests/sim/sim_loop.h"

namespace steppe::connections {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

// Its server answers pings, but no call.
class EdgeLink : public testing::Test {
 protected:
  void SetUp() override {
    for (rpc::Session* end : {node_.get(), &server_}) io::start_root(loop_, carry(*end), [] {});
    loop_.run_for(1s);
  }

  void TearDown() override {
    for (rpc::Session* end : {node_.get(), &server_}) end->close({});
    loop_.run_for(1s);
  }

  Duration time_of(Method method, Duration limit) {
    const MonoTime began = loop_.now();
    bool ended = false;
    io::start_root(loop_, call(method, limit), [&] { ended = true; });
    EXPECT_TRUE(loop_.run_until([&] { return ended; }, 2h));
    return loop_.now() - began;
  }

  io::Task<void> call(Method method, Duration limit) {
    const auto request = endpoint::new_request(method);
    const auto caller = make_edge_caller(loop_, node_, 2min);
    const endpoint::CallContext context{.home = &loop_, .deadline = io::Deadline::in(loop_, limit)};
    (void)co_await caller->call(method, *request, context);
  }

  static io::Task<void> carry(rpc::Session& session) { (void)co_await session.run(); }
  static io::Task<void> ignore(std::unique_ptr<rpc::Channel> channel) {
    for (bool open = true; open;) {
      const auto message = co_await channel->receive({});
      open = message.ok() && message->has_value();
    }
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  sim::Pipe pipe_{loop_, nullptr};
  std::shared_ptr<rpc::Session> node_ = std::make_shared<rpc::Session>(
      loop_, std::move(pipe_.near), rpc::Session::Side::kOpens, edge_limits(2min, EdgeEnd::kNode));
  rpc::Session server_{loop_, std::move(pipe_.far), rpc::Session::Side::kServes, edge_limits(2min, EdgeEnd::kServer),
                       ignore};
};

TEST_F(EdgeLink, WatchesLastAnHour) {
  for (const Method method : {Method::kNodeAllocChanges, Method::kCatalogWatch, Method::kVariablesWatch,
                              Method::kHomeWatch, Method::kClusterAuthority, Method::kRolloutLease})
    EXPECT_EQ(time_of(method, 6min), endpoint::kEdgeWatchLimit);
  EXPECT_TRUE(node_->open_for_use());
}

TEST_F(EdgeLink, OnlyAMinuteOfSilenceEndsTheConnection) {
  pipe_.stall();
  EXPECT_EQ(time_of(Method::kNodeUpdateAlloc, 3s), 3s);
  EXPECT_TRUE(node_->open_for_use());

  EXPECT_EQ(time_of(Method::kNodeUpdateAlloc, 10s), 1min);
  EXPECT_FALSE(node_->open_for_use());
}

}  // namespace
}  // namespace steppe::connections

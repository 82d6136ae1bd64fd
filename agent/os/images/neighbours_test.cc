#include "agent/os/images/neighbours.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/os/images/neighbour_link.h"
#include "tests/sim/sim_network.h"

namespace steppe::images {
namespace {

using namespace std::chrono_literals;

class NeighboursTest : public testing::Test {
 protected:
  NeighboursTest() {
    io::start_root(loop, server.run(stop.get_token()), [this] { has_ended = true; });
    server.listen_at("192.0.2.1");
    offer("first", "key", file);
  }
  ~NeighboursTest() override {
    stop.request_stop();
    loop.run_until([&] { return has_ended; }, 10min);
  }

  void offer(std::string name, std::string key, const std::string& bytes) {
    const auto read = [this, &bytes](uint64_t offset, size_t most) {
      return Piece{offset < bytes.size() ? bytes.substr(offset, most) : "", rest};
    };
    server.offer(std::move(name), {Secret(std::move(key)), read});
  }
  NeighbourLink& add_link(NeighbourLink::Asks asks = NeighbourLink::Asks::kOnDemand) {
    return *links.emplace_back(std::make_unique<NeighbourLink>(loop, *other, NeighbourLink::Patience{5s, 5s}, asks));
  }
  io::Task<void> fetch_into(NeighbourLink& link, std::string key, uint64_t offset, size_t most, std::string& out) {
    const Result<Piece> piece = co_await link.fetch({server.address(), Secret(std::move(key))}, offset, most, {});
    out = !piece.ok() ? "failed" : piece->rest == Piece::Rest::kNone ? "ended" : piece->bytes;
  }
  std::string fetch(NeighbourLink& link, uint64_t offset, std::string key = "key", size_t most = 4) {
    std::string out;
    bool done = false;
    io::start_root(loop, fetch_into(link, std::move(key), offset, most, out), [&done] { done = true; });
    loop.run_until([&] { return done; }, 10min);
    return out;
  }

  SeededRng rng{1};
  sim::SimLoop loop{rng};
  sim::SimNetwork network{loop};
  std::unique_ptr<io::Network> own = network.host("192.0.2.1"), other = network.host("192.0.2.2");
  Neighbours server{loop, *own, rng, {}};
  std::vector<std::unique_ptr<NeighbourLink>> links;
  std::stop_source stop;
  bool has_ended = false;
  std::string file = "an image";
  Piece::Rest rest = Piece::Rest::kLost;
};

TEST_F(NeighboursTest, PiecesComeAsTheyArrive) {
  NeighbourLink& link = add_link();
  EXPECT_EQ(fetch(link, 0), "an i");
  EXPECT_EQ(fetch(link, 6), "ge");
  EXPECT_EQ(fetch(link, 8), "failed");
  EXPECT_EQ(fetch(link, UINT64_MAX), "failed");

  rest = Piece::Rest::kComing;
  EXPECT_EQ(fetch(link, 8), "");
  loop.start_timer(loop.now() + 1s, [&] { file += "s"; });
  EXPECT_EQ(fetch(link, 8), "s");

  rest = Piece::Rest::kNone;
  EXPECT_EQ(fetch(link, 9), "ended");
  file.resize(2 * kLargestNeighbourPiece);
  EXPECT_EQ(fetch(link, 0, "key", SIZE_MAX).size(), kLargestNeighbourPiece);
}

TEST_F(NeighboursTest, APieceThatWasAskedForAheadIsNotTakenForAnother) {
  NeighbourLink& link = add_link(NeighbourLink::Asks::kAhead);
  EXPECT_EQ(fetch(link, 0), "an i");
  EXPECT_EQ(fetch(link, 1), "n im");
  EXPECT_EQ(fetch(link, 5), "age");
}

TEST_F(NeighboursTest, AKeyOpensItsOwnFileAlone) {
  const std::string layer = "a layer", keyless = "open";
  offer("second", share_key(server.node_key(), "second").reveal(), layer);
  offer("third", "", keyless);

  NeighbourLink& link = add_link();
  EXPECT_EQ(fetch(link, 0, share_key(server.node_key(), "second").reveal()), "a la");
  EXPECT_EQ(fetch(link, 0), "an i");
  for (const std::string& key : {share_key(server.node_key(), "first").reveal(), server.node_key().reveal(), {}})
    EXPECT_EQ(fetch(link, 0, key), "failed");
}

TEST_F(NeighboursTest, NothingIsServedAfterTheShare) {
  NeighbourLink& link = add_link();
  EXPECT_EQ(fetch(link, 0), "an i");
  offer("first", "another key", file);
  EXPECT_EQ(fetch(link, 0), "failed");

  server.withdraw("first");
  loop.run_for(1s);
  const auto taken = own->listen({.ip = "192.0.2.1", .port = Neighbours::kPort});
  EXPECT_TRUE(taken.ok());

  offer("first", "key", file);
  EXPECT_NE(server.address(), "192.0.2.1:4649");
  EXPECT_EQ(fetch(link, 0), "an i") << "on another port";
}

TEST_F(NeighboursTest, OnlySoManyAreServedAtOnce) {
  for (size_t i = 0; i < Neighbours::kMostServed; ++i) EXPECT_EQ(fetch(add_link(), 0), "an i");
  NeighbourLink& late = add_link();
  EXPECT_EQ(fetch(late, 0), "failed");
  links[0]->hang_up();
  loop.run_for(1s);
  EXPECT_EQ(fetch(late, 0), "an i");
}

}  // namespace
}  // namespace steppe::images

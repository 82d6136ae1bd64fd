#include "agent/os/images/neighbours.h"

#include <gtest/gtest.h>

#include <format>

#include "tests/sim/sim_network.h"

namespace steppe::images {
namespace {

using namespace std::chrono_literals;

class NeighboursTest : public testing::Test {
 protected:
  struct Host {
    std::unique_ptr<io::Network> network;
    std::unique_ptr<Neighbours> neighbours;
  };

  ~NeighboursTest() override {
    for (Host& host : hosts) run(host.neighbours->offer({}, {}));
  }

  void run(io::Task<void> task) {
    bool done = false;
    io::start_root(loop, std::move(task), [&done] { done = true; });
    loop.run_until([&] { return done; }, 10min);
    STEPPE_ASSERT(done);
  }
  Neighbours& add(const std::string& key) {
    const std::string ip = std::format("192.0.2.{}", hosts.size() + 1);
    Host& host = hosts.emplace_back(network.host(ip));
    const auto read = [this](const std::string&, uint64_t offset, size_t most) { return piece_of_file(offset, most); };
    host.neighbours = std::make_unique<Neighbours>(loop, *host.network, log::Logger(), read);
    run(host.neighbours->offer({"digest", Secret(key)}, ip));
    return *host.neighbours;
  }
  io::Task<std::string> piece_of_file(uint64_t offset, size_t most) {
    co_return offset < file.size() ? file.substr(offset, most) : "";
  }
  static io::Task<void> fetch_into(Neighbours& by, uint64_t offset, size_t most, std::string& out) {
    out = (co_await by.fetch("192.0.2.1:4649", offset, most, {})).value_or("failed");
  }
  std::string of_the_first(Neighbours& by, uint64_t offset, size_t most = 4) {
    std::string out;
    run(fetch_into(by, offset, most, out));
    return out;
  }

  SeededRng rng{1};
  sim::SimLoop loop{rng};
  sim::SimNetwork network{loop};
  std::vector<Host> hosts;
  std::string file = "an image";
};

TEST_F(NeighboursTest, PiecesComeAsTheyArrive) {
  Neighbours& first = add("key");
  Neighbours& second = add("key");
  EXPECT_EQ(of_the_first(second, 0), "an i");
  EXPECT_EQ(of_the_first(second, 6), "ge");
  EXPECT_EQ(of_the_first(second, 8), "failed");
  EXPECT_EQ(of_the_first(second, UINT64_MAX), "failed");
  first.expect_more(true);
  EXPECT_EQ(of_the_first(second, 8), "");
  loop.start_timer(loop.now() + 1s, [&] {
    file += "s";
    first.has_grown();
  });
  EXPECT_EQ(of_the_first(second, 8), "s");
  file.resize(2 * Neighbours::kLargestPiece);
  EXPECT_EQ(of_the_first(second, 0, SIZE_MAX).size(), Neighbours::kLargestPiece);
}

TEST_F(NeighboursTest, NothingGoesToAnotherKeyOrAfterTheShare) {
  Neighbours& first = add("key");
  EXPECT_EQ(of_the_first(add("another"), 0), "failed");
  Neighbours& third = add("key");
  EXPECT_EQ(of_the_first(third, 0), "an i");
  run(first.offer({}, "192.0.2.1"));
  EXPECT_EQ(of_the_first(third, 0), "failed");
  EXPECT_TRUE(hosts[0].network->listen({.ip = "192.0.2.1", .port = Neighbours::kPort}).ok());
}

TEST_F(NeighboursTest, OnlySoManyAreServedAtOnce) {
  add("key");
  for (size_t i = 0; i < Neighbours::kMostServed; ++i) EXPECT_EQ(of_the_first(add("key"), 0), "an i");
  Neighbours& late = add("key");
  EXPECT_EQ(of_the_first(late, 0), "failed");
  hosts[1].neighbours->hang_up();
  loop.run_for(1s);
  EXPECT_EQ(of_the_first(late, 0), "an i");
}

}  // namespace
}  // namespace steppe::images

#include "agent/cluster/connections/shared_port.h"

#include <gtest/gtest.h>

#include "agent/tls/mutual.h"
#include "init/io/scope.h"
#include "tests/sim/pipe.h"
#include "tests/sim/sim_loop.h"

namespace steppe::connections {
namespace {

struct PipeListener final : io::Listener {
  explicit PipeListener(sim::Pipe& pipe) : end(std::move(pipe.far)) {}
  io::Task<Result<std::unique_ptr<io::Stream>>> accept(io::Deadline) override { co_return std::move(end); }
  io::Address local() const override { return {}; }

  std::unique_ptr<io::Stream> end;
};

// Bytes arrive a few at a time.
struct SharedPort {
  io::Task<void> serve() {
    std::unique_ptr<io::Stream> taken;
    const auto listener = divert_agents(std::make_unique<PipeListener>(pipe), [&](auto stream, std::string first) {
      taken = with_first_bytes(std::move(stream), std::move(first));
    });
    const auto stream = co_await listener->accept({});

    for (std::string piece(4, '\0');;) {
      const auto count = co_await (*stream)->read(std::as_writable_bytes(std::span(piece)), {});
      if (!count.ok() || *count == 0) break;
      read_by_api.append(piece, 0, *count);
    }
    if (taken) met_agent = (co_await credentials.accept(std::move(taken), {})).ok();
  }

  io::Task<void> dial_as_agent() { (void)co_await credentials.connect(std::move(pipe.near), {}); }

  io::Task<void> send(std::string bytes) {
    (void)co_await pipe.near->write(as_bytes(bytes), {});
    pipe.near.reset();
  }

  void run(io::Task<void> peer) {
    int ended = 0;
    io::start_root(loop, serve(), [&] { ++ended; });
    io::start_root(loop, std::move(peer), [&] { ++ended; });
    ASSERT_TRUE(loop.run_until([&] { return ended == 2; }, std::chrono::minutes(1)));
  }

  SeededRng rng{1};
  sim::SimLoop loop{rng};
  sim::Pipe pipe{loop, &rng, {.chunk = 7}};
  tls::Credentials credentials = tls::Credentials::generate("agent").value();
  std::string read_by_api;
  bool met_agent = false;
};

TEST(SharedPorts, AnAgentCompletesItsOwnHandshake) {
  SharedPort port;
  port.run(port.dial_as_agent());
  EXPECT_TRUE(port.met_agent);
  EXPECT_EQ(port.read_by_api, "");
}

TEST(SharedPorts, AllOtherBytesReachTheApiUnchanged) {
  using namespace std::string_literals;
  for (const std::string& bytes : {""s, "GET /steppe/1 HTTP/1.1\r\n\r\n"s, "\x16"s, "\x16\3\1\0\5hello, and more"s,
                                   "\x16\3\1\1\0is cut short"s, "\x16\3\1\xff\xffis too long"s}) {
    SharedPort port;
    port.run(port.send(bytes));
    EXPECT_EQ(port.read_by_api, bytes);
  }
}

}  // namespace
}  // namespace steppe::connections

#include "agent/client/ingress/instance_probe.h"

#include <gtest/gtest.h>

#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace steppe::client {
namespace {

// Gives its pieces one at a time, and then ends or falls silent.
class ScriptedServer final : public io::Stream {
 public:
  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline) override {
    if (next == pieces.size()) co_return is_silent ? Result<size_t>(Error(Code::kTimeout, "late")) : size_t{0};
    co_return pieces[next++].copy(reinterpret_cast<char*>(into.data()), into.size());
  }
  io::Task<Result<>> write(ByteView bytes, io::Deadline) override {
    request += as_text(bytes);
    co_return Result<>();
  }
  Result<> shutdown_write() override { return {}; }
  io::Address peer() const override { return {}; }

  std::vector<std::string> pieces;
  size_t next = 0;
  bool is_silent = false;
  std::string request;
};

io::Task<void> ask(ScriptedServer& server, std::string& verdict) {
  verdict = (co_await ask_in_http(server, "a.org", {})).value();
}

std::string verdict_on(std::vector<std::string> pieces, bool is_silent = false) {
  ScriptedServer server;
  server.pieces = std::move(pieces);
  server.is_silent = is_silent;

  SeededRng rng(1);
  sim::SimLoop loop(rng);
  std::string verdict = "none";
  io::start_root(loop, ask(server, verdict), [] {});
  loop.run_for(std::chrono::seconds(1));
  EXPECT_TRUE(server.request.starts_with("OPTIONS * HTTP/1.1\r\nHost: a.org\r\n"));
  return verdict;
}

TEST(InstanceProbe, AnyStatusIsAnAnswer) {
  EXPECT_EQ(verdict_on({"HTTP/1.0 501 Not Implemented\r\n"}), "");
  EXPECT_EQ(verdict_on({"HT", "T", "P/1.1 200"}, true), "");
}

TEST(InstanceProbe, NamesWhatCameInstead) {
  EXPECT_EQ(verdict_on({}, true), "it does not reply");
  EXPECT_EQ(verdict_on({}), "it closes the connection without a reply");
  EXPECT_EQ(verdict_on({"SSH-2.0-x\r\n"}, true), "it speaks SSH");
  EXPECT_EQ(verdict_on({"\x15\x03\x01"}), "it speaks TLS, and the ingress sends plain HTTP");
  EXPECT_EQ(verdict_on({"-ERR unknown command\r\n"}), "its answer is not HTTP");
}

}  // namespace
}  // namespace steppe::client

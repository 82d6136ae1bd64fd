#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "agent/rpc/session.h"
#include "init/io/scope.h"
#include "tests/sim/pipe.h"
#include "tests/sim/sim_loop.h"

namespace {

using namespace steppe;
using rpc::Channel;
using rpc::Session;

constexpr std::string_view kHello("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", 33);  // with empty settings

// A frame for each run of the input: type, flags, channel, length, payload. Chance seldom finds lengths that agree.
std::string frames(std::string_view rest) {
  constexpr size_t kHeader = 4;
  std::string out(kHello);
  while (rest.size() >= kHeader) {
    const auto size = static_cast<uint8_t>(rest[3]);
    const std::string_view payload = rest.substr(kHeader, size);
    const char header[] = {0, 0, static_cast<char>(payload.size()), rest[0], rest[1], 0, 0, 0, rest[2]};
    out.append(header, sizeof header).append(payload);
    rest.remove_prefix(kHeader + payload.size());
  }
  return out;
}

io::Task<void> echo(std::unique_ptr<Channel> channel) {
  if (channel->name().starts_with('x')) co_return;
  while (true) {
    const Result<std::optional<std::string>> message = co_await channel->receive({});
    if (!message.ok() || !*message) break;
    if (!(co_await channel->send(**message, {})).ok()) break;
  }
  if (!channel->name().starts_with('y')) channel->finish();
}

io::Task<void> ask(Session& session, std::string name, size_t size) {
  const auto channel = co_await session.open(std::move(name), {});
  if (!channel.ok()) co_return;
  if (!(co_await (*channel)->send(std::string(size, 'q'), {})).ok()) co_return;
  (*channel)->finish();
  while (true) {
    const Result<std::optional<std::string>> message = co_await (*channel)->receive({});
    if (!message.ok() || !*message) break;
  }
}

io::Task<void> say(io::Stream& to, std::string bytes) {
  static_cast<void>(co_await to.write(as_bytes(bytes), {}));
  static_cast<void>(to.shutdown_write());
}

io::Task<void> listen(io::Stream& from) {
  std::byte buffer[4096];
  while (true) {
    const Result<size_t> count = co_await from.read(buffer, {});
    if (!count.ok() || *count == 0) break;
  }
}

io::Task<void> carry(Session& session, bool& done) {
  const Error end = co_await session.run();
  if (end.message().empty()) std::abort();
  done = true;
}

void run(Session::Side side, std::string bytes, uint64_t seed) {
  SeededRng rng(seed);
  sim::SimLoop loop(rng);
  sim::Pipe pipe(loop, &rng, {.capacity = 4096, .chunk = 1 + seed * 16});
  const rpc::SessionLimits limits{.message = {5000}, .window = {1000}, .connection_window = {4000}, .channels = 4};
  Session session(loop, std::move(pipe.near), side, limits, echo);
  io::Scope scope(loop);
  bool done = false;
  scope.spawn(carry(session, done));
  scope.spawn(say(*pipe.far, std::move(bytes)));
  scope.spawn(listen(*pipe.far));
  if (side == Session::Side::kOpens) {
    for (const size_t size : {0, 10, 4000}) scope.spawn(ask(session, "Ask", size));
  }
  // The peer's end is in sight: whatever it said, the session ends, and all that used it.
  while (scope.running() > 0 && loop.now() < MonoTime{3600'000'000'000} && loop.turn()) {
  }
  if (!done || scope.running() > 0 || session.channels() > 0) std::abort();
}

}  // namespace

// What a peer says to a session. The first byte is how: to which side, whether frame by frame, and in what pieces.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string_view rest(reinterpret_cast<const char*>(data) + 1, size - 1);
  const auto side = (data[0] & 1) != 0 ? Session::Side::kOpens : Session::Side::kServes;
  std::string bytes = (data[0] & 2) != 0 ? frames(rest) : std::string(rest);
  if (side == Session::Side::kOpens && (data[0] & 2) != 0) bytes.erase(0, 24);  // a server has no such greeting
  run(side, std::move(bytes), data[0] >> 2);
  return 0;
}

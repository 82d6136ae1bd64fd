// rpc_bench: what a session costs beside a plain socket. Both ends are on one loop that never sleeps: each figure is the
// processor time of both, so that what else the machine does matters little. The socket, the session and the session over TLS
// take turns, and ratios are medians of all rounds.
#include <malloc.h>
#include <time.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <format>
#include <string>
#include <vector>

#include "agent/rpc/session.h"
#include "agent/tls/mutual.h"
#include "bench/report/goal.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"

namespace {

using namespace steppe;
using rpc::Channel;
using rpc::Session;

constexpr int kRounds = 15;
constexpr int kPings = 400;
constexpr int kMessages = 40'000;
constexpr int kCalls = 4'000;
constexpr int kCallers = 64;
constexpr int kIdle = 200;
constexpr size_t kSmall = 100;
constexpr size_t kBulk = 256 << 10;
constexpr int kBulks = 200;

double worked() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) / 1e9;
}

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values[values.size() / 2];
}

struct Wires {
  std::unique_ptr<io::Stream> near;
  std::unique_ptr<io::Stream> far;
};

io::Task<void> dial(io::Network& network, io::Address to, std::unique_ptr<io::Stream>& out) {
  auto made = co_await network.connect(std::move(to), {});
  if (made.ok()) out = *std::move(made);
}

io::Task<Wires> connect(io::Loop& loop, io::Network& network) {
  Wires out;
  const auto listener = network.listen({.ip = "127.0.0.1"});
  if (!listener.ok()) co_return out;
  io::Scope scope(loop);
  scope.spawn(dial(network, (*listener)->local(), out.near));
  auto taken = co_await (*listener)->accept({});
  if (taken.ok()) out.far = *std::move(taken);
  co_await scope.join();
  co_return out;
}

// ---- The floor: a plain socket ----

io::Task<void> echo_bytes(io::Stream& stream, int times) {
  std::string buffer(kSmall, '\0');
  for (int i = 0; i < times; ++i) {
    if (!(co_await io::read_exactly(stream, std::as_writable_bytes(std::span(buffer)), {})).ok()) co_return;
    if (!(co_await stream.write(as_bytes(buffer), {})).ok()) co_return;
  }
}

// Small messages are read as they come, long ones each into memory of its own, as whoever uses them would.
io::Task<void> swallow(io::Stream& stream, size_t size, int count) {
  size_t left = size * static_cast<size_t>(count);
  while (left > 0) {
    std::string buffer(std::max(size, size_t{64} << 10), '\0');
    const ByteSpan into = std::as_writable_bytes(std::span(buffer));
    if (size == buffer.size()) {
      if (!(co_await io::read_exactly(stream, into, {})).ok()) co_return;
      left -= size;
      continue;
    }
    const Result<size_t> got = co_await stream.read(into, {});
    if (!got.ok() || *got == 0) co_return;
    left -= *got;
  }
}

io::Task<void> socket_pings(io::Loop& loop, Wires& wires, double& took) {
  io::Scope scope(loop);
  scope.spawn(echo_bytes(*wires.far, kPings));
  std::string message(kSmall, 'p');
  const double start = worked();
  for (int i = 0; i < kPings; ++i) {
    if (!(co_await wires.near->write(as_bytes(message), {})).ok()) break;
    if (!(co_await io::read_exactly(*wires.near, std::as_writable_bytes(std::span(message)), {})).ok()) break;
  }
  took = (worked() - start) / kPings;
  co_await scope.join();
}

io::Task<void> socket_stream(io::Loop& loop, Wires& wires, size_t size, int count, double& took) {
  io::Scope scope(loop);
  const double start = worked();
  scope.spawn(swallow(*wires.far, size, count));
  for (int i = 0; i < count; ++i) {
    const std::string message(size, 'm');
    if (!(co_await wires.near->write(as_bytes(message), {})).ok()) break;
  }
  co_await scope.join();
  took = (worked() - start) / count;
}

// ---- A session ----

io::Task<void> echo(std::unique_ptr<Channel> channel) {
  while (true) {
    Result<std::optional<std::string>> message = co_await channel->receive({});
    if (!message.ok() || !*message) break;
    if (!(co_await channel->send(**std::move(message), {})).ok()) break;
  }
  channel->finish();
}

io::Task<void> sink(std::unique_ptr<Channel> channel) {
  while (true) {
    const Result<std::optional<std::string>> message = co_await channel->receive({});
    if (!message.ok() || !*message) break;
  }
  channel->finish();
}

io::Task<void> serve(std::unique_ptr<Channel> channel) {
  return channel->name() == "Sink" ? sink(std::move(channel)) : echo(std::move(channel));
}

struct Ends {
  Ends(io::Loop& loop, Wires wires)
      : opens(loop, std::move(wires.near), Session::Side::kOpens, {}),
        serves(loop, std::move(wires.far), Session::Side::kServes, {}, serve) {}
  Session opens;
  Session serves;
};

io::Task<void> carry(Session& session) { static_cast<void>(co_await session.run()); }

io::Task<void> session_pings(Session& session, double& took) {
  const auto channel = co_await session.open("Echo", {});
  if (!channel.ok()) co_return;
  const double start = worked();
  for (int i = 0; i < kPings; ++i) {
    if (!(co_await (*channel)->send(std::string(kSmall, 'p'), {})).ok()) break;
    if (!(co_await (*channel)->receive({})).ok()) break;
  }
  took = (worked() - start) / kPings;
}

io::Task<void> session_stream(Session& session, size_t size, int count, double& took) {
  const auto channel = co_await session.open("Sink", {});
  if (!channel.ok()) co_return;
  const double start = worked();
  for (int i = 0; i < count; ++i) {
    if (!(co_await (*channel)->send(std::string(size, 'm'), {})).ok()) break;
  }
  (*channel)->finish();
  static_cast<void>(co_await (*channel)->receive({}));  // the end: all was read
  took = (worked() - start) / count;
}

io::Task<void> caller(Session& session, int& left) {
  while (left-- > 0) {
    const auto channel = co_await session.open("Echo", {});
    if (!channel.ok() || !(co_await (*channel)->send(std::string(kSmall, 'c'), {})).ok()) co_return;
    (*channel)->finish();
    static_cast<void>(co_await (*channel)->receive({}));
    static_cast<void>(co_await (*channel)->receive({}));
  }
}

io::Task<void> session_calls(io::Loop& loop, Session& session, double& took) {
  io::Scope scope(loop);
  int left = kCalls;
  const double start = worked();
  for (int i = 0; i < kCallers; ++i) scope.spawn(caller(session, left));
  co_await scope.join();
  took = (worked() - start) / kCalls;
}

// ---- All of it ----

struct Times {
  std::vector<double> ping, message, call, bulk;
};

struct Outcome {
  Times socket, session, secure;
  double idle_bytes = 0;
};

io::Task<void> session_round(io::Loop& loop, Session& session, Times& out) {
  double took = 0;
  co_await session_pings(session, took);
  out.ping.push_back(took);
  co_await session_stream(session, kSmall, kMessages, took);
  out.message.push_back(took);
  co_await session_calls(loop, session, took);
  out.call.push_back(took);
  co_await session_stream(session, kBulk, kBulks, took);
  out.bulk.push_back(took);
}

io::Task<void> socket_round(io::Loop& loop, Wires& wires, Times& out) {
  double took = 0;
  co_await socket_pings(loop, wires, took);
  out.ping.push_back(took);
  co_await socket_stream(loop, wires, kSmall, kMessages, took);
  out.message.push_back(took);
  co_await socket_stream(loop, wires, kBulk, kBulks, took);
  out.bulk.push_back(took);
}

// Two sessions each, without their sockets, after they have spoken.
io::Task<void> weigh_idle(io::Loop& loop, io::Network& network, double& bytes) {
  io::Scope scope(loop);
  std::vector<Wires> wires;
  wires.reserve(kIdle);
  for (int i = 0; i < kIdle; ++i) wires.push_back(co_await connect(loop, network));
  std::vector<std::unique_ptr<Ends>> idle;
  idle.reserve(kIdle);
  const auto before = static_cast<double>(mallinfo2().uordblks + mallinfo2().hblkhd);
  for (Wires& one : wires) {
    idle.push_back(std::make_unique<Ends>(loop, std::move(one)));
    scope.spawn(carry(idle.back()->opens));
    scope.spawn(carry(idle.back()->serves));
    const auto channel = co_await idle.back()->opens.open("Echo", {});
    static_cast<void>(co_await (*channel)->send("hello", {}));
    static_cast<void>(co_await (*channel)->receive({}));
  }
  static_cast<void>(co_await io::sleep_for(loop, std::chrono::milliseconds(200), {}));
  bytes = (static_cast<double>(mallinfo2().uordblks + mallinfo2().hblkhd) - before) / (2 * kIdle);
  for (const auto& one : idle) one->opens.close(Duration(0));
  co_await scope.join();
}

io::Task<void> take_called(const tls::Credentials& credentials, std::unique_ptr<io::Stream> below,
                           std::unique_ptr<io::Stream>& out) {
  auto link = co_await credentials.accept(std::move(below), {});
  if (link.ok()) out = *std::move(link);
}

io::Task<Wires> secure(io::Loop& loop, const tls::Credentials& credentials, Wires plain) {
  Wires out;
  io::Scope scope(loop);
  scope.spawn(take_called(credentials, std::move(plain.far), out.far));
  auto link = co_await credentials.connect(std::move(plain.near), {});
  if (link.ok()) out.near = *std::move(link);
  co_await scope.join();
  co_return out;
}

io::Task<void> measure(io::Loop& loop, io::Network& network, const tls::Credentials& credentials, Outcome& out) {
  Wires plain = co_await connect(loop, network);
  Ends ends(loop, co_await connect(loop, network));
  Wires below = co_await connect(loop, network);
  Ends over_tls(loop, co_await secure(loop, credentials, std::move(below)));
  io::Scope scope(loop);
  for (Session* session : {&ends.opens, &ends.serves, &over_tls.opens, &over_tls.serves}) scope.spawn(carry(*session));
  for (int round = 0; round < kRounds; ++round) {
    co_await socket_round(loop, plain, out.socket);
    co_await session_round(loop, ends.opens, out.session);
    co_await session_round(loop, over_tls.opens, out.secure);
  }
  co_await weigh_idle(loop, network, out.idle_bytes);
  ends.opens.close();
  over_tls.opens.close();
  co_await scope.join();
}

// Round by round, as what else runs on the machine changes between them.
double over(const std::vector<double>& ours, const std::vector<double>& floor) {
  std::vector<double> ratios;
  ratios.reserve(ours.size());
  for (size_t i = 0; i < ours.size(); ++i) ratios.push_back(ours[i] / floor[i]);
  return median(ratios);
}

bench::Goal line(std::string name, std::string ours, std::string floor, double ratio) {
  return {.name = std::move(name),
          .ours = std::move(ours),
          .floor = std::move(floor),
          .ratio = std::format("{:.2f}", ratio)};
}

std::vector<bench::Goal> judge(Outcome& out) {
  const auto us = [](const std::vector<double>& took) { return std::format("{:.1f} us", median(took) * 1e6); };
  const auto rate = [](const std::vector<double>& took) { return std::format("{:.0f}/s", 1 / median(took)); };
  const auto speed = [](const std::vector<double>& took) {
    return std::format("{:.0f} MB/s", kBulk / median(took) / 1e6);
  };
  std::vector<bench::Goal> goals;
  for (const auto& [name, times] : {std::pair("rpc", &out.session), std::pair("rpc over TLS", &out.secure)}) {
    goals.push_back(line(std::format("{}: round trip of 100 B", name), us(times->ping), us(out.socket.ping),
                         over(times->ping, out.socket.ping)));
    goals.push_back(line(std::format("{}: messages of 100 B", name), rate(times->message), rate(out.socket.message),
                         over(times->message, out.socket.message)));
    goals.push_back(line(std::format("{}: messages of 256 KiB", name), speed(times->bulk), speed(out.socket.bulk),
                         over(times->bulk, out.socket.bulk)));
    goals.push_back({.name = std::format("{}: calls, 64 at once", name), .ours = rate(times->call)});
  }
  bench::Goal idle = bench::at_most("rpc: memory of an idle session over 32 KiB", out.idle_bytes / (32 << 10), 1);
  idle.ours = std::format("{:.1f} KiB", out.idle_bytes / 1024);
  goals.push_back(idle);
  return goals;
}

}  // namespace

int main() {
  const auto loop = io::EpollLoop::create(1);
  const Result<tls::Credentials> credentials = tls::Credentials::generate("bench");
  if (!loop.ok() || !credentials.ok()) return std::fprintf(stderr, "rpc_bench: cannot start\n"), 1;
  const std::unique_ptr<io::Network> network = io::make_posix_network(**loop);
  Outcome out;
  io::start_root(**loop, measure(**loop, *network, *credentials, out), [&loop] { (*loop)->stop(); });
  (*loop)->run();
  return bench::report("rpc", judge(out)) ? 0 : 1;
}

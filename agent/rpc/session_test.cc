#include "agent/rpc/session.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <format>
#include <functional>
#include <optional>

#include "agent/tls/mutual.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"
#include "tests/sim/pipe.h"
#include "tests/sim/sim_loop.h"

namespace steppe::rpc {
namespace {

using namespace std::chrono_literals;
using Side = Session::Side;

struct World {
  explicit World(uint64_t seed = 1) : rng(seed), loop(rng) {}

  io::Deadline soon() const { return io::Deadline::in(loop, 1min); }
  // Runs a task to its end, in at most an hour of simulated time.
  void run(io::Task<void> task) {
    bool done = false;
    io::start_root(loop, std::move(task), [&done] { done = true; });
    ASSERT_TRUE(loop.run_until([&done] { return done; }, 1h));
  }

  SeededRng rng;
  sim::SimLoop loop;
};

// Two sessions on one connection.
struct Ends {
  struct Settings {
    Side near = Side::kOpens;  // of the end that dialled
    sim::PipeOptions pipe = {};
    SessionLimits opener = {};
    SessionLimits server = {};
  };
  Ends(World& world, Session::Serve serve, Settings settings)
      : world(world), pipe(world.loop, &world.rng, settings.pipe), scope(world.loop) {
    auto& mine = settings.near == Side::kOpens ? pipe.near : pipe.far;
    auto& other = settings.near == Side::kOpens ? pipe.far : pipe.near;
    opens = std::make_unique<Session>(world.loop, std::move(mine), Side::kOpens, settings.opener);
    serves = std::make_unique<Session>(world.loop, std::move(other), Side::kServes, settings.server, std::move(serve));
    scope.spawn(carry(*opens, opens_end));
    scope.spawn(carry(*serves, serves_end));
  }
  static io::Task<void> carry(Session& session, std::optional<Error>& end) { end = co_await session.run(); }

  // In order, from the end that opens.
  io::Task<void> close() {
    opens->close();
    co_await scope.join();
  }

  World& world;
  sim::Pipe pipe;
  io::Scope scope;
  std::unique_ptr<Session> opens;
  std::unique_ptr<Session> serves;
  std::optional<Error> opens_end;
  std::optional<Error> serves_end;
};

io::Task<void> echo(std::unique_ptr<Channel> channel) {
  while (true) {
    Result<std::optional<std::string>> message = co_await channel->receive({});
    if (!message.ok() || !*message) break;
    const Result<> sent = co_await channel->send(**std::move(message), {});
    if (!sent.ok()) break;
  }
  channel->finish();
}

// Sends one message, ends its half, and returns the whole answer, or the error that came instead.
io::Task<Result<std::string>> ask(Session& session, std::string name, std::string question, io::Deadline deadline) {
  STEPPE_CO_TRY(const std::unique_ptr<Channel> channel, co_await session.open(std::move(name), deadline));
  STEPPE_CO_TRY_VOID(co_await channel->send(std::move(question), deadline));
  channel->finish();
  std::string answer;
  while (true) {
    STEPPE_CO_TRY(std::optional<std::string> part, co_await channel->receive(deadline));
    if (!part) break;
    answer += *part;
  }
  co_return answer;
}

io::Task<void> ask_both_ways(World& world, Side near) {
  Ends ends(world, echo, {.near = near});
  const Result<std::string> answer = co_await ask(*ends.opens, "Status.Ping", "hello", world.soon());
  EXPECT_EQ(answer.ok() ? *answer : answer.error().message(), "hello");
  co_await ends.close();
  EXPECT_EQ(ends.opens_end->code(), Code::kCancelled) << ends.opens_end->message();
  EXPECT_EQ(ends.serves_end->code(), Code::kUnavailable) << ends.serves_end->message();
}

TEST(Session, EitherEndOpensWhoeverDialled) {
  for (const Side near : {Side::kOpens, Side::kServes}) {
    World world;
    world.run(ask_both_ways(world, near));
  }
}

// ---- Order and wholeness ----

std::string content(Rng& rng, size_t most) {
  std::string out(rng.below(most + 1), '\0');
  rng.fill(std::as_writable_bytes(std::span(out)));
  return out;
}

io::Task<void> send_all(Channel& channel, std::vector<std::string> messages) {
  for (std::string& message : messages) {
    if (!(co_await channel.send(std::move(message), {})).ok()) break;
  }
  channel.finish();
}

// One channel on which both ends talk at once: what comes back is what went there. Says what was wrong, or nothing.
io::Task<std::string> converse(World& world, Session& session, std::string name, std::vector<std::string> messages) {
  const auto channel = co_await session.open(std::move(name), {});
  if (!channel.ok()) co_return channel.error().message();
  io::Scope scope(world.loop);
  scope.spawn(send_all(**channel, messages));
  std::string wrong;
  size_t got = 0;
  while (true) {
    const Result<std::optional<std::string>> message = co_await (*channel)->receive({});
    if (!message.ok()) wrong = message.error().message();
    if (!message.ok() || !*message) break;
    if (got >= messages.size() || **message != messages[got]) wrong = std::format("message {} is another", got);
    ++got;
  }
  co_await scope.join();
  if (wrong.empty() && got != messages.size()) wrong = std::format("{} of {} messages", got, messages.size());
  co_return wrong;
}

io::Task<void> note_wrong(World& world, Session& session, std::string name, std::vector<std::string> messages,
                          std::string& wrong) {
  const std::string one = co_await converse(world, session, name, std::move(messages));
  if (!one.empty()) wrong += std::format("{}: {}\n", name, one);
}

io::Task<void> converse_all(World& world, Ends::Settings settings, int channels) {
  Ends ends(world, echo, settings);
  io::Scope scope(world.loop);
  std::string wrong;
  for (int i = 0; i < channels; ++i) {
    std::vector<std::string> messages(world.rng.below(30));
    // Mostly small, some longer than the window.
    for (std::string& message : messages) message = content(world.rng, world.rng.chance(1, 8) ? 200'000 : 300);
    scope.spawn(note_wrong(world, *ends.opens, std::format("Echo.{}", i), std::move(messages), wrong));
  }
  co_await scope.join();
  EXPECT_EQ(wrong, "");
  EXPECT_EQ(ends.opens->channels(), 0u);
  EXPECT_EQ(ends.serves->channels(), 0u);
  EXPECT_EQ(ends.opens->counters().messages_out, ends.serves->counters().messages_in);
  EXPECT_EQ(ends.serves->counters().messages_out, ends.opens->counters().messages_in);
  co_await ends.close();
}

// STEPPE_SIM_SEEDS: how many seeds (60).
uint64_t seeds() {
  const char* text = std::getenv("STEPPE_SIM_SEEDS");
  return text != nullptr ? std::strtoull(text, nullptr, 10) : 60;
}

// Any sizes, windows, limits, delays and pieces: every message arrives, whole and in order.
TEST(Session, CarriesWhatItIsGiven) {
  for (uint64_t seed = 1; seed <= seeds(); ++seed) {
    SCOPED_TRACE(std::format("seed {}", seed));
    World world(seed);
    Ends::Settings settings{.near = seed % 2 == 0 ? Side::kOpens : Side::kServes};
    settings.pipe = {.capacity = 1000 + world.rng.below(100'000),
                     .chunk = world.rng.below(50'000),
                     .latency = std::chrono::milliseconds(world.rng.below(5))};
    const SessionLimits limits{.window = {100 + world.rng.below(100'000)},
                               .connection_window = {1000 + world.rng.below(400'000)},
                               .channels = 1 + world.rng.below(20)};
    settings.opener = settings.server = limits;
    world.run(converse_all(world, settings, 1 + static_cast<int>(world.rng.below(30))));
  }
}

io::Task<void> converse_over_a_bad_wire(World& world, std::string& wrong) {
  Ends ends(world, echo, {});
  ends.pipe.garble(5000);
  wrong = co_await converse(world, *ends.opens, "Echo", {std::string(10'000, 'x')});
  co_await ends.close();
}

// What the test above stands on: one changed bit is noticed.
TEST(Session, TheTestSeesWhatIsNotWhole) {
  World world;
  std::string wrong;
  world.run(converse_over_a_bad_wire(world, wrong));
  EXPECT_EQ(wrong, "message 0 is another");
}

io::Task<void> send_many(World& world, uint64_t& writes) {
  Ends ends(world, echo, {});
  const auto channel = co_await ends.opens->open("Echo", world.soon());
  for (int i = 0; i < 1000; ++i) EXPECT_TRUE((co_await (*channel)->send("a message of raft", world.soon())).ok());
  for (int i = 0; i < 1000; ++i) EXPECT_TRUE((co_await (*channel)->receive(world.soon())).ok());
  writes = ends.opens->counters().writes;
  (*channel)->finish();
  co_await ends.close();
}

TEST(Session, MessagesThatAreReadyAtOnceAreOneWrite) {
  World world;
  uint64_t writes = 0;
  world.run(send_many(world, writes));
  EXPECT_LE(writes, 4u);
}

// ---- Flow control ----

// Receives nothing until told to.
struct Reluctant {
  explicit Reluctant(io::Loop& loop) : read(loop) {}
  static io::Task<void> serve(Reluctant& self, std::unique_ptr<Channel> channel) {
    static_cast<void>(co_await self.read.wait({.stop = channel->stop()}));
    while (true) {
      const Result<std::optional<std::string>> message = co_await channel->receive({});
      if (!message.ok() || !*message) break;
      self.got += (*message)->size();
    }
    channel->finish();
  }
  io::Event read;
  size_t got = 0;
};

// As much as is taken without anybody reading.
io::Task<size_t> fill(World& world, Channel& channel) {
  size_t sent = 0;
  while (true) {
    const io::Deadline brief = io::Deadline::in(world.loop, 1s);
    const Result<> one = co_await channel.send(std::string(10'000, 'x'), brief);
    if (!one.ok()) {
      EXPECT_EQ(one.error().code(), Code::kTimeout) << one.error().message();
      co_return sent;
    }
    sent += 10'000;
  }
}

io::Task<void> do_not_read(World& world) {
  Reluctant slow(world.loop);
  const auto serve = [&slow](std::unique_ptr<Channel> channel) {
    return channel->name() == "Slow" ? Reluctant::serve(slow, std::move(channel)) : echo(std::move(channel));
  };
  const SessionLimits limits{.window = Bytes::kib(256), .connection_window = Bytes::mib(1)};
  Ends ends(world, serve, {.opener = limits, .server = limits});
  std::vector<std::unique_ptr<Channel>> stuck;
  size_t sent = 0;
  // Together far more than the connection's window.
  for (int i = 0; i < 100; ++i) {
    stuck.push_back(*co_await ends.opens->open("Slow", world.soon()));
    const size_t taken = co_await fill(world, *stuck.back());
    EXPECT_GE(taken, 60'000u) << i;
    EXPECT_LE(taken, (256u << 10) + 65'536 + 10'000) << i;
    sent += taken;
  }
  for (const size_t size : {10, 1000, 100'000, 3'000'000}) {
    const Result<std::string> answer = co_await ask(*ends.opens, "Echo", std::string(size, 'y'), world.soon());
    EXPECT_TRUE(answer.ok() && answer->size() == size) << size << (answer.ok() ? "" : answer.error().message());
  }
  EXPECT_EQ(slow.got, 0u);
  slow.read.set();
  for (const auto& channel : stuck) {
    channel->finish();
    const Result<std::optional<std::string>> end = co_await channel->receive(world.soon());
    EXPECT_TRUE(end.ok() && !*end);
  }
  EXPECT_EQ(slow.got, sent);
  co_await ends.close();
}

TEST(Session, WhoDoesNotReadKeepsItsSenderWaitingAndNobodyElse) {
  World world;
  world.run(do_not_read(world));
}

io::Task<void> bulk(World& world, Session& session, bool& stop) {
  const auto channel = co_await session.open("Slow", world.soon());
  while (!stop) EXPECT_TRUE((co_await (*channel)->send(std::string(1 << 20, 'b'), world.soon())).ok());
  (*channel)->finish();
  while (true) {
    const Result<std::optional<std::string>> end = co_await (*channel)->receive(world.soon());
    if (!end.ok() || !*end) break;
  }
}

io::Task<void> ask_beside_bulk(World& world, std::vector<Duration>& took) {
  Reluctant eager(world.loop);
  eager.read.set();
  const auto serve = [&eager](std::unique_ptr<Channel> channel) {
    return channel->name() == "Slow" ? Reluctant::serve(eager, std::move(channel)) : echo(std::move(channel));
  };
  // 64 KiB on the way at once, 5 ms long: 12 MiB/s.
  Ends ends(world, serve, {.pipe = {.latency = 5ms}});
  io::Scope scope(world.loop);
  bool stop = false;
  for (int i = 0; i < 4; ++i) scope.spawn(bulk(world, *ends.opens, stop));
  static_cast<void>(co_await io::sleep_for(world.loop, 1s, {}));
  for (int i = 0; i < 20; ++i) {
    const MonoTime start = world.loop.now();
    const Result<std::string> answer = co_await ask(*ends.opens, "Echo", "quick", world.soon());
    EXPECT_TRUE(answer.ok() && *answer == "quick");
    took.push_back(world.loop.now() - start);
  }
  stop = true;
  co_await scope.join();
  co_await ends.close();
}

// Four channels have megabytes waiting; a question passes them all. In simulated time.
TEST(Session, SmallMessagesPassLongOnes) {
  World world;
  std::vector<Duration> took;
  world.run(ask_beside_bulk(world, took));
  for (const Duration one : took) EXPECT_LE(one, 100ms);
}

// ---- Limits ----

io::Task<void> send_too_much(World& world) {
  const SessionLimits small{.message = Bytes::kib(100)};
  Ends ends(world, echo, {.server = small});
  const auto channel = *co_await ends.opens->open("Echo", world.soon());
  const Result<> refused = co_await channel->send(std::string((8 << 20) + 1, 'x'), world.soon());
  EXPECT_EQ(refused.error().code(), Code::kExhausted) << refused.error().message();
  EXPECT_TRUE((co_await channel->send("still there", world.soon())).ok());
  EXPECT_EQ(**co_await channel->receive(world.soon()), "still there");
  // The other end takes less than this one may send.
  EXPECT_TRUE((co_await channel->send(std::string((100 << 10) + 1, 'x'), world.soon())).ok());
  const Result<std::optional<std::string>> ended = co_await channel->receive(world.soon());
  EXPECT_EQ(ended.error().code(), Code::kExhausted) << ended.error().message();
  EXPECT_TRUE((co_await ask(*ends.opens, "Echo", "others go on", world.soon())).ok());
  co_await ends.close();
}

TEST(Session, AMessageOverTheLimitEndsItsChannelAtMost) {
  World world;
  world.run(send_too_much(world));
}

io::Task<void> open_too_many(World& world) {
  Ends ends(world, echo, {.server = {.channels = 3}});
  EXPECT_TRUE((co_await ask(*ends.opens, "Echo", "settings are exchanged", world.soon())).ok());
  std::vector<std::unique_ptr<Channel>> open;
  open.reserve(3);
  for (int i = 0; i < 3; ++i) open.push_back(*co_await ends.opens->open("Echo", world.soon()));
  const auto refused = co_await ends.opens->open("Echo", io::Deadline::in(world.loop, 1s));
  EXPECT_EQ(refused.error().code(), Code::kUnavailable) << refused.error().message();
  io::Scope scope(world.loop);
  std::vector<std::string> answers;
  struct Asker {
    static io::Task<void> ask_one(World& world, Session& session, int number, std::vector<std::string>& answers) {
      const Result<std::string> answer = co_await ask(session, "Echo", std::to_string(number), world.soon());
      answers.push_back(answer.ok() ? *answer : answer.error().message());
    }
  };
  for (int i = 0; i < 10; ++i) scope.spawn(Asker::ask_one(world, *ends.opens, i, answers));
  static_cast<void>(co_await io::sleep_for(world.loop, 1s, {}));
  EXPECT_TRUE(answers.empty());
  open.pop_back();
  co_await scope.join();
  EXPECT_EQ(answers, (std::vector<std::string>{"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"}));
  open.clear();
  co_await ends.close();
}

TEST(Session, WhoOpensMoreThanThePeerTakesWaitsItsTurn) {
  World world;
  world.run(open_too_many(world));
}

io::Task<void> open_names(World& world) {
  Ends ends(world, echo, {});
  for (const std::string& bad :
       {std::string(), std::string("a b"), std::string("a\r\nb"), std::string("\0", 1), std::string(256, 'a')}) {
    const auto refused = co_await ends.opens->open(bad, world.soon());
    EXPECT_EQ(refused.ok() ? Code::kExists : refused.error().code(), Code::kInvalid) << bad;
  }
  for (const std::string& good : {std::string("/v1/x.y-z_0:9"), std::string(255, 'a')}) {
    EXPECT_TRUE((co_await ask(*ends.opens, good, "x", world.soon())).ok()) << good;
  }
  co_await ends.close();
}

TEST(Session, ChannelsHaveNames) {
  World world;
  world.run(open_names(world));
}

io::Task<void> open_and_drop(World& world) {
  Ends ends(world, echo, {});
  for (int i = 0; i < 100; ++i) {
    auto channel = *co_await ends.opens->open("Echo", world.soon());
    if (i % 2 == 0) EXPECT_TRUE((co_await channel->send("?", world.soon())).ok());
    if (i % 3 == 0) channel->finish();
    if (i % 5 == 0) static_cast<void>(co_await io::sleep_for(world.loop, 1ms, {}));
  }
  static_cast<void>(co_await io::sleep_for(world.loop, 1s, {}));
  EXPECT_EQ(ends.opens->channels(), 0u);
  EXPECT_EQ(ends.serves->channels(), 0u);
  EXPECT_TRUE((co_await ask(*ends.opens, "Echo", "fine", world.soon())).ok());
  co_await ends.close();
}

TEST(Session, ChannelsThatAreDroppedAtOnceLeaveNothing) {
  World world;
  world.run(open_and_drop(world));
}

// ---- Ending ----

struct Watched {
  explicit Watched(io::Loop& loop) : done(loop) {}
  static io::Task<void> serve(Watched& self, std::unique_ptr<Channel> channel) {
    const std::stop_token stop = channel->stop();
    while (true) {
      const Result<std::optional<std::string>> message = co_await channel->receive({});
      if (message.ok() && *message) {
        self.got.push_back(**message);
        continue;
      }
      self.end = message.ok() ? "end" : std::string(code_name(message.error().code()));
      break;
    }
    self.stopped = stop.stop_requested();
    self.done.set();
  }
  io::Event done;
  std::vector<std::string> got;
  std::string end;
  bool stopped = false;
};

// What the server sees of a channel that `leave` ends.
io::Task<void> leave_channel(World& world, std::function<void(Ends&, std::unique_ptr<Channel>&)> leave, std::string end,
                             bool stopped) {
  Watched seen(world.loop);
  Ends ends(world, [&seen](std::unique_ptr<Channel> channel) { return Watched::serve(seen, std::move(channel)); }, {});
  auto channel = *co_await ends.opens->open("Watched", world.soon());
  EXPECT_TRUE((co_await channel->send("one", world.soon())).ok());
  EXPECT_TRUE((co_await channel->send("two", world.soon())).ok());
  static_cast<void>(co_await io::sleep_for(world.loop, 1s, {}));
  leave(ends, channel);
  static_cast<void>(co_await seen.done.wait(world.soon()));
  EXPECT_EQ(seen.got, (std::vector<std::string>{"one", "two"}));
  EXPECT_EQ(seen.end, end);
  EXPECT_EQ(seen.stopped, stopped);
  co_await ends.close();
  if (channel) {
    const Result<std::optional<std::string>> after = co_await channel->receive(world.soon());
    EXPECT_FALSE(after.ok()) << "a channel outlives its session and says so";
  }
}

TEST(Session, ThePeerSeesHowAChannelEnded) {
  World world;
  world.run(leave_channel(world, [](Ends&, std::unique_ptr<Channel>& it) { it->finish(); }, "end", false));
  world.run(leave_channel(world, [](Ends&, std::unique_ptr<Channel>& it) { it.reset(); }, "cancelled", true));
  world.run(leave_channel(world, [](Ends& ends, std::unique_ptr<Channel>&) { ends.pipe.cut(); }, "io", true));
  world.run(leave_channel(world, [](Ends& ends, std::unique_ptr<Channel>&) { ends.pipe.stall(); }, "io", true));
  world.run(leave_channel(world, [](Ends& ends, std::unique_ptr<Channel>&) { ends.opens->close(0s); }, "io", true));
}

io::Task<void> answer_and_leave(std::unique_ptr<Channel> channel) {
  static_cast<void>(co_await channel->receive({}));
  for (int i = 0; i < 50; ++i) EXPECT_TRUE((co_await channel->send(std::string(10'000, 'a'), {})).ok());
  channel->finish();
}

// The one that asked has not finished; it gets all of the answer, and then is told that nobody listens any more.
io::Task<void> hear_out(World& world) {
  Ends ends(world, answer_and_leave, {.pipe = {.latency = 3ms}});
  const auto channel = *co_await ends.opens->open("Answer", world.soon());
  EXPECT_TRUE((co_await channel->send("?", world.soon())).ok());
  size_t got = 0;
  while (true) {
    const Result<std::optional<std::string>> part = co_await channel->receive(world.soon());
    EXPECT_TRUE(part.ok()) << part.error().message();
    if (!part.ok() || !*part) break;
    got += (*part)->size();
  }
  EXPECT_EQ(got, 500'000u);
  static_cast<void>(co_await io::sleep_for(world.loop, 1s, {}));
  const Result<> late = co_await channel->send("more", world.soon());
  EXPECT_EQ(late.error().code(), Code::kCancelled) << late.error().message();
  co_await ends.close();
}

TEST(Session, WhatWasFinishedArrivesThoughTheSenderLeft) {
  World world;
  world.run(hear_out(world));
}

io::Task<void> close_while_busy(World& world, Side closes) {
  Ends ends(world, echo, {.pipe = {.latency = 5ms}});
  const auto channel = *co_await ends.opens->open("Echo", world.soon());
  EXPECT_TRUE((co_await channel->send("one", world.soon())).ok());
  static_cast<void>(co_await io::sleep_for(world.loop, 1s, {}));
  (closes == Side::kOpens ? *ends.opens : *ends.serves).close();
  static_cast<void>(co_await io::sleep_for(world.loop, 100ms, {}));
  EXPECT_FALSE(ends.opens->open_for_use());
  const auto late = co_await ends.opens->open("Echo", world.soon());
  EXPECT_EQ(late.error().code(), Code::kUnavailable);
  // What is under way goes on.
  EXPECT_TRUE((co_await channel->send("two", world.soon())).ok());
  channel->finish();
  EXPECT_EQ(**co_await channel->receive(world.soon()), "one");
  EXPECT_EQ(**co_await channel->receive(world.soon()), "two");
  EXPECT_FALSE((*co_await channel->receive(world.soon())).has_value());
  co_await ends.scope.join();
  const auto& [closer, other] =
      closes == Side::kOpens ? std::tie(ends.opens_end, ends.serves_end) : std::tie(ends.serves_end, ends.opens_end);
  EXPECT_EQ(closer->code(), Code::kCancelled) << closer->message();
  EXPECT_EQ(other->code(), Code::kUnavailable) << other->message();
}

TEST(Session, ClosingLetsEndWhatIsUnderWay) {
  for (const Side side : {Side::kOpens, Side::kServes}) {
    World world;
    world.run(close_while_busy(world, side));
  }
}

io::Task<void> close_on_the_stubborn(World& world) {
  Ends ends(world, echo, {});
  const auto channel = *co_await ends.opens->open("Echo", world.soon());
  static_cast<void>(co_await io::sleep_for(world.loop, 1s, {}));
  ends.serves->close(3s);
  co_await ends.scope.join();
  EXPECT_EQ((co_await channel->receive(world.soon())).error().code(), Code::kIo);
}

TEST(Session, ClosingDoesNotWaitForever) {
  World world;
  const MonoTime start = world.loop.now();
  world.run(close_on_the_stubborn(world));
  EXPECT_LE(world.loop.now() - start, 5s);
}

io::Task<void> stay_silent(World& world) {
  Ends ends(world, echo, {.pipe = {.latency = 20ms}});
  static_cast<void>(co_await io::sleep_for(world.loop, 30min, {}));
  EXPECT_TRUE(ends.opens->open_for_use());
  EXPECT_GE(ends.opens->counters().round_trip, 40ms);
  EXPECT_LE(world.loop.now() - ends.serves->last_heard(), 11s);
  EXPECT_TRUE((co_await ask(*ends.opens, "Echo", "awake?", world.soon())).ok());
  ends.pipe.stall();
  const MonoTime from = world.loop.now();
  co_await ends.scope.join();
  EXPECT_LE(world.loop.now() - from, 41s);
  EXPECT_EQ(ends.opens_end->code(), Code::kTimeout) << ends.opens_end->message();
  EXPECT_EQ(ends.serves_end->code(), Code::kTimeout) << ends.serves_end->message();
}

TEST(Session, SilenceIsBrokenByPingsAndEndsASessionWithoutAnswers) {
  World world;
  world.run(stay_silent(world));
}

io::Task<void> use_before_and_after(World& world) {
  sim::Pipe pipe(world.loop, nullptr);
  std::unique_ptr<Channel> channel;
  {
    Session never_ran(world.loop, std::move(pipe.near), Side::kOpens, {});
    channel = *co_await never_ran.open("Echo", world.soon());
    EXPECT_TRUE((co_await channel->send("into the void", world.soon())).ok());
  }
  const Result<std::optional<std::string>> after = co_await channel->receive(world.soon());
  EXPECT_EQ(after.error().code(), Code::kUnavailable) << "nothing was sent: " << after.error().message();
  EXPECT_TRUE(channel->stop().stop_requested());
}

TEST(Session, WhatNeverWentOutIsSafeToSendElsewhere) {
  World world;
  world.run(use_before_and_after(world));
}

std::string frame(uint8_t type, uint8_t flags, uint32_t stream, std::string_view payload) {
  std::string out{static_cast<char>(payload.size() >> 16),
                  static_cast<char>(payload.size() >> 8),
                  static_cast<char>(payload.size()),
                  static_cast<char>(type),
                  static_cast<char>(flags),
                  static_cast<char>(stream >> 24),
                  static_cast<char>(stream >> 16),
                  static_cast<char>(stream >> 8),
                  static_cast<char>(stream)};
  return out.append(payload);
}

io::Task<void> talk_without_listening(World& world) {
  sim::Pipe pipe(world.loop, nullptr);
  Session session(world.loop, std::move(pipe.near), Side::kOpens, {});
  io::Scope scope(world.loop);
  std::optional<Error> end;
  scope.spawn(Ends::carry(session, end));
  const auto channel = *co_await session.open("Echo", world.soon());
  EXPECT_TRUE((co_await channel->send(std::string(200'000, 'x'), world.soon())).ok());
  static_cast<void>(co_await io::sleep_for(world.loop, 100ms, {}));
  // Settings, and a window for all of it.
  EXPECT_TRUE(
      (co_await pipe.far->write(as_bytes(frame(4, 0, 0, "") + frame(8, 0, 0, std::string_view("\0\x10\0\0", 4)) +
                                         frame(8, 0, 1, std::string_view("\0\x10\0\0", 4))),
                                world.soon()))
          .ok());
  while (!end) {
    static_cast<void>(co_await pipe.far->write(as_bytes(frame(6, 0, 0, "12345678")), world.soon()));
    static_cast<void>(co_await io::sleep_for(world.loop, 1s, {}));
  }
  co_await scope.join();
  EXPECT_EQ(end->code(), Code::kTimeout) << end->message();
}

TEST(Session, WhoTalksButNeverReadsIsGone) {
  World world;
  world.run(talk_without_listening(world));
}

// ---- Nonsense ----

io::Task<void> say(World& world, Side to, std::string bytes, std::optional<Error>& end) {
  sim::Pipe pipe(world.loop, &world.rng, {.chunk = 10});
  Session session(world.loop, std::move(pipe.near), to, {}, echo);
  io::Scope scope(world.loop);
  scope.spawn(Ends::carry(session, end));
  EXPECT_TRUE((co_await pipe.far->write(as_bytes(bytes), world.soon())).ok());
  co_await scope.join();
}

TEST(Session, NonsenseEndsItWithOneClearError) {
  const std::string hello = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  const std::string settings = frame(4, 0, 0, "");
  // HPACK (RFC 7541): POST, https, authority "x", and a path, as literals without indexing.
  const auto request = [](std::string_view path) {
    return std::string("\x83\x87\x01\x01x\x04", 6) + static_cast<char>(path.size()) + std::string(path);
  };
  const struct {
    const char* what;
    Side to;
    std::string bytes;
  } rows[] = {
      {"HTTP/1", Side::kServes, "GET / HTTP/1.1\r\nHost: rig-7\r\n\r\n"},
      {"HTTP/1", Side::kOpens, "HTTP/1.1 400 Bad Request\r\n\r\n"},
      {"two that open", Side::kOpens, hello + settings},
      {"no settings", Side::kServes, hello + frame(6, 0, 0, "12345678")},
      {"data of no channel", Side::kServes, hello + settings + frame(0, 0, 1, "x")},
      {"a request without fields", Side::kServes, hello + settings + frame(1, 4, 1, "")},
      {"a name that is none", Side::kServes, hello + settings + frame(1, 4, 1, request("/a b"))},
      {"an end inside a message", Side::kServes,
       hello + settings + frame(1, 4, 1, request("/Echo")) + frame(0, 1, 1, std::string_view("\5\0\0\0hell", 8))},
      {"an end inside a length", Side::kServes,
       hello + settings + frame(1, 4, 1, request("/Echo")) + frame(0, 1, 1, std::string_view("\5\0", 2))},
      {"a frame too long after nonsense", Side::kServes,
       hello + settings + frame(1, 4, 1, request("/a b")) + std::string("\xff\xff\xff\0\0\0\0\0\1", 9)},
      {"more than the window", Side::kServes,
       hello + settings + frame(1, 4, 1, request("/Echo")) + frame(8, 0, 1, std::string_view("\0\0\0\0", 4))},
  };
  for (const auto& row : rows) {
    World world;
    std::optional<Error> end;
    world.run(say(world, row.to, row.bytes, end));
    ASSERT_TRUE(end) << row.what;
    EXPECT_EQ(end->code(), Code::kCorrupt) << row.what << ": " << end->message();
    EXPECT_TRUE(end->message().contains("192.0.2.1:4647 broke the protocol: ")) << row.what << ": " << end->message();
  }
}

// ---- All of it, on this machine's network ----

io::Task<void> accept_link(io::Listener& listener, const tls::Credentials& credentials,
                           std::unique_ptr<tls::Link>& out) {
  auto plain = co_await listener.accept({});
  if (!plain.ok()) co_return;
  auto link = co_await credentials.accept(*std::move(plain), {});
  EXPECT_TRUE(link.ok()) << (link.ok() ? "" : link.error().message());
  if (link.ok()) out = *std::move(link);
}

// The node dials twice; on the second connection its server asks.
io::Task<void> ask_the_one_that_dialled(io::Loop& loop, io::Network& network, std::string& answer) {
  const tls::Credentials node = *tls::Credentials::generate("rig-7");
  const tls::Credentials server = *tls::Credentials::generate("server");
  const auto listener = *network.listen({.ip = "127.0.0.1"});
  io::Scope scope(loop);
  std::unique_ptr<tls::Link> called;
  scope.spawn(accept_link(*listener, server, called));
  auto dialled = co_await node.connect(*co_await network.connect(listener->local(), {}), {});
  co_await scope.join();
  EXPECT_TRUE(dialled.ok() && called);
  if (!dialled.ok() || !called) co_return;
  Session serves(loop, *std::move(dialled), Side::kServes, {}, echo);
  Session opens(loop, std::move(called), Side::kOpens, {});
  std::optional<Error> ends[2];
  scope.spawn(Ends::carry(serves, ends[0]));
  scope.spawn(Ends::carry(opens, ends[1]));
  const Result<std::string> said = co_await ask(opens, "Logs", std::string(3'000'000, 'l'), {});
  answer = said.ok() ? *said : said.error().message();
  opens.close();
  co_await scope.join();
  EXPECT_EQ(ends[0]->code(), Code::kUnavailable) << ends[0]->message();
}

TEST(Session, AServerAsksANodeThatDialledIt) {
  const auto loop = *io::EpollLoop::create(1);
  const auto network = io::make_posix_network(*loop);
  std::string answer;
  io::start_root(*loop, ask_the_one_that_dialled(*loop, *network, answer), [&loop] { loop->stop(); });
  loop->run();
  EXPECT_EQ(answer.size(), 3'000'000u) << answer.substr(0, 200);
}

}  // namespace
}  // namespace steppe::rpc

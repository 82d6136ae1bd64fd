// raft-cluster DIRECTORY STEPPE [ETCD]: three servers of ours beside three of etcd, all on one disk, written to over their
// network API from this process; and the floor of a commit, one fdatasync and one loopback round trip. All take turns, and
// a ratio is the median of the rounds' ratios. Then the leader is killed again and again: how long is nothing written?
#include <stdlib.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <format>
#include <random>
#include <string>
#include <vector>

#include "bench/raft/floor.h"
#include "bench/raft/members.h"
#include "bench/report/goal.h"
#include "bench/report/priority.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"

namespace {

using namespace steppe;
using bench::kMembers;
using bench::Members;

constexpr size_t kValue = 256;
constexpr int kClients = 64;
constexpr int kKeysPerClient = 16;
constexpr Duration kAlone = std::chrono::milliseconds(700);  // of one client in a round
constexpr Duration kTogether = std::chrono::milliseconds(1500);
constexpr int kFloorCalls = 300;
constexpr Duration kTry = std::chrono::milliseconds(100);  // of a write while there may be no leader
constexpr Duration kGivenUp = std::chrono::seconds(60);

struct Options {
  int rounds = 9;
  int kills = 15;
};

double percentile(std::vector<double> values, double share) {
  if (values.empty()) return 0;
  std::ranges::sort(values);
  return values[std::min(values.size() - 1, static_cast<size_t>(share * static_cast<double>(values.size())))];
}
double median(std::vector<double> values) { return percentile(std::move(values), 0.5); }
double micros(Duration time) { return static_cast<double>(time.count()) / 1000; }

// Of one side, a value for each round.
struct Rounds {
  std::vector<double> per_second, median_us, p99_us;
  std::vector<double> worked_us;  // processor time of the three servers for each write
};

struct Side {
  std::unique_ptr<Members> members;
  uint64_t term = 0;  // before the rounds
  Rounds alone, together;
  std::vector<double> failovers_s;
};

struct Outcome {
  Side ours, etcd;
  std::vector<double> sync_us, trip_us;  // medians of the rounds
};

io::Task<void> write_on(io::Loop& loop, bench::Writer& writer, int client, MonoTime end, std::vector<double>& took,
                        Result<>& result) {
  const std::string value(kValue, 'v');
  for (int i = 0; result.ok(); ++i) {
    const MonoTime start = loop.now();
    if (start >= end) co_return;
    std::string key = std::format("bench-{}-{}", client, i % kKeysPerClient);
    Result<> written = co_await writer.put(std::move(key), value, io::Deadline::in(loop, kGivenUp));
    if (!written.ok()) result = std::move(written);
    else took.push_back(micros(loop.now() - start));
  }
}

io::Task<Result<>> load(io::Loop& loop, Members& members, int clients, Duration time, Rounds& out) {
  STEPPE_CO_TRY(const size_t leader, co_await members.settled());
  std::vector<std::unique_ptr<bench::Writer>> writers;
  for (int i = 0; i < clients; ++i) {
    auto writer = co_await members.connect(leader, io::Deadline::in(loop, kGivenUp));
    if (!writer.ok()) co_return std::move(writer).error();
    // The first write of a connection settles what both ends agree on.
    STEPPE_CO_TRY_VOID(co_await (*writer)->put("bench", "v", io::Deadline::in(loop, kGivenUp)));
    writers.push_back(*std::move(writer));
  }
  std::vector<double> took;
  Result<> result;
  io::Scope scope(loop);
  const Duration worked = members.worked();
  const MonoTime start = loop.now();
  for (int i = 0; i < clients; ++i) scope.spawn(write_on(loop, *writers[i], i, start + time, took, result));
  co_await scope.join();
  STEPPE_CO_TRY_VOID(std::move(result));
  out.per_second.push_back(static_cast<double>(took.size()) / (micros(loop.now() - start) / 1e6));
  out.median_us.push_back(median(took));
  out.p99_us.push_back(percentile(took, 0.99));
  out.worked_us.push_back(micros(members.worked() - worked) / static_cast<double>(took.size()));
  co_return Result<>();
}

// Asks one of those that are left until it has written something, or another has.
io::Task<void> insist(io::Loop& loop, Members& members, size_t which, std::optional<MonoTime>& written, MonoTime late) {
  while (!written && loop.now() < late) {
    const io::Deadline soon = io::Deadline::in(loop, kTry);
    auto writer = co_await members.connect(which, soon);
    Result<> done = Error(Code::kUnavailable, "no connection");
    if (writer.ok()) done = co_await (*writer)->put("bench-failover", "v", soon);
    if (done.ok() && !written) written = loop.now();
    if (!done.ok()) static_cast<void>(co_await io::sleep_for(loop, std::chrono::milliseconds(5), {}));
  }
}

io::Task<Result<>> fail_over(io::Loop& loop, Members& members, std::vector<double>& took_s) {
  STEPPE_CO_TRY(const size_t leader, co_await members.settled());
  std::optional<MonoTime> written;
  const MonoTime start = loop.now();
  members.kill(leader);
  io::Scope scope(loop);
  for (size_t which = 0; which < kMembers; ++which) {
    if (which != leader) scope.spawn(insist(loop, members, which, written, start + kGivenUp));
  }
  co_await scope.join();
  if (!written) co_return Error(Code::kTimeout, "nothing was written in a minute after the leader's death");
  took_s.push_back(micros(*written - start) / 1e6);
  co_return members.start(leader);
}

io::Task<Result<>> measure(io::Loop& loop, const std::string& directory, Options options, Outcome& out) {
  std::vector<Side*> sides{&out.ours};
  if (out.etcd.members) sides.push_back(&out.etcd);
  for (Side* side : sides) {
    for (size_t which = 0; which < kMembers; ++which) STEPPE_CO_TRY_VOID(side->members->start(which));
    STEPPE_CO_TRY(const size_t leader, co_await side->members->settled());
    static_cast<void>(leader);
    STEPPE_CO_TRY(side->term, co_await side->members->term());
  }
  for (int round = 0; round < options.rounds; ++round) {
    STEPPE_CO_TRY(std::vector<double> syncs, bench::time_syncs(directory, kValue, kFloorCalls));
    out.sync_us.push_back(median(std::move(syncs)));
    STEPPE_CO_TRY(std::vector<double> trips, bench::time_round_trips(kValue, kFloorCalls));
    out.trip_us.push_back(median(std::move(trips)));
    for (Side* side : sides) STEPPE_CO_TRY_VOID(co_await load(loop, *side->members, 1, kAlone, side->alone));
    for (Side* side : sides)
      STEPPE_CO_TRY_VOID(co_await load(loop, *side->members, kClients, kTogether, side->together));

    for (Side* side : sides) {
      const char* name = side == &out.ours ? "steppe" : "etcd";
      std::printf("round %d of %d, %s: %.0f us alone, %.0f writes a second together\n", round + 1, options.rounds, name,
                  side->alone.median_us.back(), side->together.per_second.back());
      STEPPE_CO_TRY(const uint64_t term, co_await side->members->term());
      if (term != side->term) co_return Error(Code::kUnavailable, std::format("{} had an election under load", name));
    }
  }
  for (int i = 0; i < options.kills; ++i) {
    std::printf("killing the leader, %d of %d\n", i + 1, options.kills);
    for (Side* side : sides) STEPPE_CO_TRY_VOID(co_await fail_over(loop, *side->members, side->failovers_s));
  }
  co_return Result<>();
}

io::Task<void> run_all(io::Loop& loop, const std::string& directory, Options options, Outcome& out, Result<>& result) {
  result = co_await measure(loop, directory, options, out);
}

double over(const std::vector<double>& ours, const std::vector<double>& other) {
  std::vector<double> ratios;
  for (size_t i = 0; i < std::min(ours.size(), other.size()); ++i) ratios.push_back(ours[i] / other[i]);
  return median(std::move(ratios));
}

std::string us(const std::vector<double>& rounds) { return std::format("{:.0f} us", median(rounds)); }
std::string rate(const std::vector<double>& rounds) { return std::format("{:.0f}/s", median(rounds)); }

void print_table(const Outcome& out) {
  std::printf("%-34s %10s %10s %10s %10s\n", "medians of the rounds", "writes/s", "p50 us", "p99 us", "cpu us");
  const auto line = [](const char* name, const Rounds& rounds) {
    if (rounds.per_second.empty()) return;
    std::printf("%-34s %10.0f %10.0f %10.0f %10.0f\n", name, median(rounds.per_second), median(rounds.median_us),
                median(rounds.p99_us), median(rounds.worked_us));
  };
  line("steppe, 1 client", out.ours.alone);
  line("etcd, 1 client", out.etcd.alone);
  line("steppe, 64 clients", out.ours.together);
  line("etcd, 64 clients", out.etcd.together);
  std::printf("%-34s %10s %10.0f\n%-34s %10s %10.0f\n", "floor: fdatasync of 256 B", "", median(out.sync_us),
              "floor: loopback round trip", "", median(out.trip_us));
}

std::vector<bench::Goal> judge(const Outcome& out) {
  const bool beside = out.etcd.members != nullptr;
  const auto peer = [&](const std::string& figure) { return beside ? "etcd " + figure : std::string(); };
  bench::Goal writes =
      bench::at_least("cluster: writes a second over etcd's, 64 clients",
                      beside ? over(out.ours.together.per_second, out.etcd.together.per_second) : 0, 3);
  writes.ours = rate(out.ours.together.per_second);
  writes.peer = beside ? peer(rate(out.etcd.together.per_second)) : "no etcd";
  std::vector<double> floor;
  floor.reserve(out.sync_us.size());
  for (size_t i = 0; i < out.sync_us.size(); ++i) floor.push_back(out.sync_us[i] + out.trip_us[i]);
  bench::Goal commit =
      bench::at_most("cluster: p50 commit over fdatasync + round trip", over(out.ours.alone.median_us, floor), 3);
  commit.ours = us(out.ours.alone.median_us);
  commit.peer = peer(us(out.etcd.alone.median_us));
  commit.floor = us(floor);
  const auto seconds = [](double value) { return std::format("{:.2f} s", value); };
  std::vector<bench::Goal> goals{writes, commit};
  const auto more = [&](std::string name, std::string ours, const std::string& theirs) {
    goals.push_back({.name = std::move(name), .ours = std::move(ours), .peer = peer(theirs)});
  };
  more("cluster: p99 commit, 1 client", us(out.ours.alone.p99_us), us(out.etcd.alone.p99_us));
  more("cluster: p50 commit, 64 clients", us(out.ours.together.median_us), us(out.etcd.together.median_us));
  more("cluster: p99 commit, 64 clients", us(out.ours.together.p99_us), us(out.etcd.together.p99_us));
  more("cluster: processor time of the three a write", us(out.ours.together.worked_us),
       us(out.etcd.together.worked_us));
  if (out.ours.failovers_s.empty()) return goals;
  const auto failover = [&](double share) {
    return std::pair(percentile(out.ours.failovers_s, share), percentile(out.etcd.failovers_s, share));
  };
  const auto [p50, etcd_p50] = failover(0.5);
  const auto [p99, etcd_p99] = failover(0.99);
  bench::Goal usual =
      bench::at_most(std::format("cluster: p50 failover of {} over etcd's", out.ours.failovers_s.size()),
                     beside ? p50 / etcd_p50 : 0, 0.5);
  usual.ours = seconds(p50);
  usual.peer = peer(seconds(etcd_p50));
  goals.push_back(usual);
  bench::Goal worst = bench::at_most("cluster: p99 failover over etcd's", beside ? p99 / etcd_p99 : 0, 1);
  worst.ours = seconds(p99);
  worst.peer = peer(seconds(etcd_p99));
  goals.push_back(worst);
  return goals;
}

int run_in(const std::string& directory, const std::string& steppe, const std::string& etcd, Options options) {
  auto loop = io::EpollLoop::create(1);
  if (!loop.ok()) return std::fprintf(stderr, "raft-cluster: %s\n", loop.error().message().c_str()), 1;
  const std::unique_ptr<io::Network> network = io::make_posix_network(**loop);
  const auto number = std::random_device()() % 120 + 1;
  const auto place = [&](const char* name, unsigned net) {
    std::filesystem::create_directories(directory + "/" + name);
    return std::pair(directory + "/" + name, std::format("127.1.{}", net));
  };
  Outcome out;
  const auto [our_base, our_net] = place("steppe", number);
  out.ours.members = bench::steppe_members(**loop, *network, steppe, our_base, our_net);
  if (etcd.empty()) {
    std::printf("no etcd beside ours: name one by STEPPE_ETCD or put it into PATH (Debian: etcd-server)\n");
  } else {
    const auto [base, net] = place("etcd", number + 120);
    out.etcd.members = bench::etcd_members(**loop, *network, etcd, base, net);
  }
  Result<> result;
  io::start_root(**loop, run_all(**loop, directory, options, out, result), [&loop] { (*loop)->stop(); });
  (*loop)->run();
  if (!result.ok()) return std::fprintf(stderr, "raft-cluster: %s\n", result.error().message().c_str()), 1;
  print_table(out);
  return bench::report("cluster", judge(out)) ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);  // progress shows through a pipe, too
  Options options;
  std::vector<std::string> words;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    if (word == "--rounds" && i + 1 < argc) options.rounds = std::max(1, std::atoi(argv[++i]));
    else if (word == "--kills" && i + 1 < argc) options.kills = std::atoi(argv[++i]);
    else words.push_back(word);
  }
  if (words.size() < 2 || words.size() > 3) {
    std::fprintf(stderr, "usage: raft-cluster [--rounds N] [--kills N] DIRECTORY STEPPE [ETCD]   (absolute paths)\n");
    return 2;
  }
  if (!bench::run_preferred()) std::printf("without priority: beside other work, waits are as long as its turns\n");
  return run_in(words[0], words[1], words.size() == 3 ? words[2] : "", options);
}

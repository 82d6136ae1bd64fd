#include "agent/client/floating/protocol/contest.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "init/base/rng.h"

namespace steppe::floating {
namespace {

using namespace std::chrono_literals;

struct Host {
  Card card = {};
  std::vector<Card> other_cards;
  Candidacy candidacy;
  std::optional<Contest> agent;
  bool has_address = false, reaches_servers = false;
  int side = 0;  // of a partition
};

// Three hosts, each with a newer allocation than the one before. Their kernels answer probes.
struct Lan {
  explicit Lan(uint64_t seed = 1) : rng(seed) {
    for (uint8_t i = 0; i < 3; ++i) {
      hosts[i].card = {2, 0, 0, 0, 0, static_cast<uint8_t>(9 - i)};
      hosts[i].candidacy = {.rank = {Standing::kRegular, 10U + i}, .progress = Progress::kServing};
    }
  }

  void start(size_t number) {
    Host& host = hosts[number];
    host.agent.emplace().begin(host.card, host.has_address ? Phase::kHolding : Phase::kWaiting, now);
    host.agent->update(host.candidacy);
  }

  void cut_power(size_t number) {
    hosts[number].agent.reset();
    hosts[number].has_address = false;
  }

  void step(Host& host) {
    host.candidacy.confirmed_at = host.reaches_servers ? std::optional(now) : std::nullopt;
    host.agent->update(host.candidacy);
    Contest::Frames frames = host.agent->step(now);
    EXPECT_GT(host.agent->next_step(), now);
    host.has_address = host.agent->has_address();
    if (frames.announcement && host.side == 0) visitor_cache = host.card;
    if (frames.announcement) ++announcements;
    if (frames.claim) frames.claim->other_cards = host.other_cards;
    if (frames.claim && hides_ranks) frames.claim->rank.index = 0;

    for (Host& other : hosts) {
      if (&other == &host || other.side != host.side || rng.chance(loss_percent, 100)) continue;
      if (frames.probe && other.has_address) host.agent->hear({Heard::Kind::kAnswer, other.card}, now);
      for (const Card& card : other.other_cards) {
        if (frames.probe && other.has_address) host.agent->hear({Heard::Kind::kAnswer, card}, now);
      }
      if (frames.announcement && other.agent) other.agent->hear({Heard::Kind::kAnswer, host.card}, now);
      if (frames.claim && other.agent) other.agent->hear({Heard::Kind::kClaim, host.card, *frames.claim}, now);
    }
  }

  std::string holders() const {
    std::string numbers;
    for (size_t i = 0; i < hosts.size(); ++i) numbers += hosts[i].has_address ? std::to_string(i) : "";
    return numbers.empty() ? "-" : numbers;
  }

  // Returns the hosts that had the address, with a word for each change: "0 01 1".
  std::string run(Duration time) {
    std::string last = holders(), history = last;
    for (const MonoTime end = now + time; now < end; now = now + 100ms) {
      for (Host& host : hosts) {
        if (host.agent) step(host);
        if (holders() != last) history += " " + (last = holders());
      }
    }
    return history;
  }

  SeededRng rng;
  MonoTime now = MonoTime() + 1h;
  std::array<Host, 3> hosts;
  Card visitor_cache = {};
  uint64_t loss_percent = 0;
  int announcements = 0;
  bool hides_ranks = false;  // a planted bug
};

Lan held_by(size_t number) {
  Lan lan;
  lan.start(number);
  EXPECT_EQ(lan.run(600ms), "-");
  EXPECT_EQ(lan.run(5s), "- " + std::to_string(number));
  return lan;
}

TEST(Contest, ASuccessorTakesOverWithoutAGapOnceItServes) {
  Lan lan = held_by(0);
  lan.hosts[1].candidacy.progress = Progress::kRunning;
  lan.start(1);
  EXPECT_EQ(lan.run(60s), "0");
  EXPECT_TRUE(lan.hosts[0].agent->has_successor());

  lan.hosts[1].candidacy.progress = Progress::kServing;
  EXPECT_EQ(lan.run(4s), "0 01");
  EXPECT_EQ(lan.hosts[1].agent->predecessor(), lan.hosts[0].card);
  EXPECT_EQ(lan.visitor_cache, lan.hosts[1].card);
  EXPECT_EQ(lan.run(2s), "01 1");
  EXPECT_FALSE(lan.hosts[1].agent->stranger());
}

TEST(Contest, ACanaryWaitsUntilTheHolderStops) {
  Lan lan = held_by(0);
  lan.hosts[1].candidacy.rank.standing = Standing::kCanary;
  lan.start(1);
  EXPECT_EQ(lan.run(60s), "0");
  lan.hosts[0].candidacy.rank.standing = Standing::kStopping;
  EXPECT_EQ(lan.run(10s), "0 01 1");
}

TEST(Contest, AnOldNodeTakesItBackOnlyWithTheServersWord) {
  Lan lan = held_by(1);
  lan.start(0);
  EXPECT_EQ(lan.run(60s), "1");
  lan.cut_power(1);
  EXPECT_EQ(lan.run(60s), "-");
  lan.hosts[0].reaches_servers = true;
  EXPECT_EQ(lan.run(1s), "- 0");
}

TEST(Contest, AnOldNodeLeavesItToASuccessorThatBootsSlowly) {
  Lan lan;
  lan.hosts[1].candidacy.progress = Progress::kStarting;
  lan.start(0);
  lan.start(1);
  EXPECT_EQ(lan.run(20s), "-");
  lan.hosts[1].candidacy.progress = Progress::kRunning;
  EXPECT_EQ(lan.run(60s), "- 1");
}

TEST(Contest, AKernelWithoutItsAgentIsOverruledOnlyByTheServers) {
  Lan lan = held_by(0);
  lan.hosts[0].agent.reset();
  lan.start(1);
  EXPECT_EQ(lan.run(60s), "0");
  lan.hosts[1].candidacy.former_cards = {lan.hosts[0].card};
  EXPECT_EQ(lan.run(6s), "0 01");

  lan.visitor_cache = lan.hosts[0].card;
  lan.hosts[1].agent->hear({Heard::Kind::kQuestion}, lan.now);
  lan.run(100ms);
  EXPECT_EQ(lan.visitor_cache, lan.hosts[1].card);

  lan.start(0);
  EXPECT_EQ(lan.run(1s), "01 1");
}

TEST(Contest, AHoldersSecondCardIsNoStranger) {
  Lan lan = held_by(0);
  const Card second{2, 0, 0, 0, 1, 9};
  lan.hosts[0].other_cards = {second};
  lan.hosts[1].candidacy.progress = Progress::kRunning;
  lan.start(1);
  EXPECT_EQ(lan.run(3s), "0");
  EXPECT_FALSE(lan.hosts[1].agent->stranger());

  lan.hosts[0].agent.reset();
  lan.hosts[1].candidacy.former_cards = {lan.hosts[0].card, second};
  EXPECT_EQ(lan.run(6s), "0 01");
}

TEST(Contest, AHolderOfAnotherClusterIsAStrangerAndCausesNoStorm) {
  Lan lan = held_by(0);
  lan.hosts[1].candidacy.cluster = 7;
  lan.hosts[1].has_address = true;
  lan.start(1);
  lan.run(10s);

  lan.announcements = 0;
  EXPECT_EQ(lan.run(60s), "01");
  EXPECT_EQ(lan.announcements, 12);
  EXPECT_EQ(lan.hosts[0].agent->stranger(), lan.hosts[1].card);
}

// Returns the holders from 8 s after the last fault on.
std::string holders_after_faults(Lan& lan) {
  lan.loss_percent = lan.rng.below(60);
  for (int fault = 0; fault < 25; ++fault) {
    const size_t number = lan.rng.below(3);
    switch (lan.rng.below(6)) {
      case 0: lan.cut_power(number); break;
      case 1: lan.hosts[number].agent.reset(); break;
      case 2: lan.hosts[number].side ^= 1; break;
      case 3: lan.hosts[number].candidacy.progress = static_cast<Progress>(lan.rng.below(3)); break;
      default: lan.start(number);
    }
    lan.run(100ms * static_cast<int>(lan.rng.below(50)));
  }

  lan.loss_percent = 0;
  for (size_t i = 0; i < 3; ++i) {
    lan.hosts[i].side = 0;
    lan.hosts[i].candidacy.progress = Progress::kServing;
    if (!lan.hosts[i].agent) lan.start(i);
  }
  lan.run(8s);
  const bool is_announced = lan.visitor_cache == lan.hosts[2].card;
  return lan.run(40s) + (is_announced ? "" : ", unknown to the visitor");
}

TEST(Contest, AfterAnyFaultsOnlyTheNewestHoldsWithoutAServer) {
  int caught = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Lan lan(seed), mutant(seed);
    EXPECT_EQ(holders_after_faults(lan), "2") << "seed " << seed;

    mutant.hides_ranks = true;
    if (seed <= 10 && holders_after_faults(mutant) != "2") ++caught;
  }
  EXPECT_GT(caught, 0);
}

}  // namespace
}  // namespace steppe::floating

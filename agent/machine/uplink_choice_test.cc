#include "agent/machine/uplink_choice.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace steppe::machine_api {
namespace {

using namespace std::chrono_literals;

// An uplink is one letter: 'w' works, 'd' drops everything, and '-' has no carrier.
struct Period {
  Duration length;
  std::string uplinks;
  bool servers_run = true;
};

// A machine with the uplinks a, b and c, whose last one is metered. A session begins and ends with its path.
class UplinkModel {
 public:
  void live(const Period& period) {
    period_ = period;
    for (const MonoTime end = now_ + period.length; now_ < end; now_ = now_ + 1s) {
      if (!probe_ || now_ >= probe_ends_) step();
      route();
    }
  }

  bool needs_dns = false;  // until a server has been reached
  std::string used;  // each uplink that has carried the traffic, in turn
  Duration last_move{};
  std::map<std::string, int> probes;

 private:
  char state_of(const std::string& name) const { return period_.uplinks[static_cast<size_t>(name[0] - 'a')]; }
  bool reaches(const std::string& name) const { return period_.servers_run && state_of(name) == 'w'; }
  std::string in_use() const { return used.substr(used.size() - 1); }

  void route() {
    std::string name = choice_.chosen();
    if (name.empty() || state_of(name) == '-') name = static_cast<char>('a' + period_.uplinks.find_first_not_of('-'));
    if (!used.ends_with(name)) {
      used += name;
      last_move = now_ - MonoTime();
    }
    if (reaches(name)) needs_dns = false;
  }

  void step() {
    route();
    UplinkChoice::Sight sight{.hears_servers = reaches(in_use()), .result = std::exchange(probe_, {}), .now = now_};
    for (std::string name = "a"; sight.uplinks.size() < period_.uplinks.size(); ++name[0]) {
      const bool is_last = sight.uplinks.size() + 1 == period_.uplinks.size();
      sight.uplinks.push_back({name, state_of(name) != '-', is_last, name == in_use()});
    }

    const std::optional<UplinkChoice::Probe> probe = choice_.step(sight);
    if (!probe) return;
    ++probes[probe->uplink];
    probe_ = reaches(probe->uplink) ? ProbeResult::kPassed : ProbeResult::kFailed;
    if (needs_dns && state_of(in_use()) != 'w') probe_ = ProbeResult::kNoAddress;
    probe_ends_ = now_ + (probe_ == ProbeResult::kPassed ? Duration(1s) : probe->limit);
  }

  UplinkChoice choice_;
  Period period_;
  MonoTime now_, probe_ends_;
  std::optional<ProbeResult> probe_;
};

TEST(UplinkChoice, MovesOnlyToWhatWorks) {
  const struct {
    const char* name;
    std::vector<Period> periods;
    const char* used;
  } cases[] = {
      {"all work", {{24h, "www"}}, "a"},
      {"the first dies", {{1min, "ww"}, {1min, "dw"}}, "ab"},
      {"two die", {{1min, "www"}, {1min, "ddw"}}, "ac"},
      {"one has no carrier", {{1min, "w-w"}, {1min, "d-w"}}, "ac"},
      {"dead from the start", {{1min, "dw"}}, "ab"},
      {"it stays dead", {{1min, "ww"}, {24h, "dw"}}, "ab"},
      {"it heals", {{1min, "ww"}, {5min, "dw"}, {2min, "ww"}}, "aba"},
      {"it heals for a moment", {{1min, "ww"}, {5min, "dw"}, {50s, "ww"}, {1h, "dw"}}, "ab"},
      {"the middle one heals", {{1min, "ddw"}, {2min, "dww"}}, "acb"},
      {"the second dies while the first heals", {{1min, "dw"}, {1min, "wd"}}, "aba"},
      {"a short gap", {{1min, "ww"}, {8s, "dw"}, {1h, "ww"}}, "a"},
      {"all die", {{1min, "www"}, {24h, "ddd"}}, "a"},
      {"one of them comes back", {{1min, "www"}, {24h, "ddd"}, {8min, "ddw"}}, "ac"},
      {"the servers are down", {{1min, "ww"}, {24h, "ww", false}, {1h, "ww"}}, "a"},
      {"they come back between two probes", {{1min, "ww"}, {15s, "ww", false}, {1h, "ww"}}, "a"},
      {"they are down, and so is the first", {{1min, "dw"}, {24h, "dw", false}}, "ab"},
      {"a cable is back while they are down", {{1min, "ww"}, {1min, "-w", false}, {10min, "ww", false}}, "aba"},
      {"a cable is back, and dead", {{1min, "ww"}, {1min, "-w"}, {1h, "dw"}, {1h, "dw", false}}, "ab"},
      {"a loose cable", {{1min, "ww"}, {5s, "-w"}, {30s, "ww"}, {5s, "-w"}, {30s, "ww"}, {5s, "-w"}}, "ab"},
      {"DHCP is slow at boot", {{10s, "-w"}, {2min, "ww"}}, "ba"},
  };
  for (const auto& one : cases) {
    UplinkModel machine;
    for (const Period& period : one.periods) machine.live(period);
    EXPECT_EQ(machine.used, one.used) << one.name;
  }
}

TEST(UplinkChoice, LeavesTwoDeadUplinksWithinAMinuteOfSilence) {
  UplinkModel machine;
  machine.live({1min, "www"});
  machine.live({1h, "ddw"});
  EXPECT_LE(machine.last_move, 1min + 45s);
}

TEST(UplinkChoice, ProbesNothingWhileTheFirstWorksOrIsAlone) {
  for (const char* uplinks : {"www", "w", "d", "d-"}) {
    UplinkModel machine;
    machine.live({24h, uplinks});
    EXPECT_TRUE(machine.probes.empty()) << uplinks;
  }
}

TEST(UplinkChoice, SparesTheMeteredUplink) {
  UplinkModel outage;
  outage.live({24h, "ww", false});
  EXPECT_LE(outage.probes["b"], 24h / 5min);

  UplinkModel failed_over;
  failed_over.live({24h, "dw"});
  EXPECT_EQ(failed_over.probes["b"], 1);
}

TEST(UplinkChoice, StopsReturningToAnUplinkThatKeepsFailing) {
  UplinkModel machine;
  for (int round = 0; round < 100; ++round) {
    machine.live({10min, "ww"});
    machine.live({2min, "dw"});
  }
  EXPECT_EQ(machine.used, "ababab");

  machine.live({3h, "ww"});
  machine.live({2min, "dw"});
  machine.live({2min, "ww"});
  EXPECT_EQ(machine.used, "ababababa") << "an hour of work restores its short hold time";
}

TEST(UplinkChoice, TriesOtherUplinksForDns) {
  UplinkModel machine;
  machine.needs_dns = true;
  machine.live({5min, "ddw"});
  EXPECT_EQ(machine.used, "abc");

  UplinkModel cut_off;
  cut_off.needs_dns = true;
  cut_off.live({24h, "dd"});
  EXPECT_TRUE(cut_off.used.ends_with('a'));
  EXPECT_LE(std::ranges::count(cut_off.used, 'b'), 10);
}

}  // namespace
}  // namespace steppe::machine_api

#include "agent/server/membership/autopilot.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <format>

#include "init/base/rng.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;

// One letter a server. Voters: V healthy, d dead for 11 s, D dead for 11 minutes, b unreachable for 1 s. Non-voters: L stable for
// 11 s, l stable for 1 s, x dead for 2 minutes.
std::vector<MemberHealth> members_of(std::string_view letters) {
  std::vector<MemberHealth> out;
  for (const char letter : letters) {
    MemberHealth& member = out.emplace_back();
    const std::string name = std::to_string(out.size());
    member.server.id = member.server.name = name;
    member.server.raft_id = out.size();
    member.server.rpc_address = std::format("10.0.0.{}:4647", name);
    member.voter = std::string_view("VdDb").contains(letter);
    member.healthy = std::string_view("VLl").contains(letter);
    if (member.healthy) member.stable_for = letter == 'l' ? 1s : 11s;
    else member.unreachable_for = letter == 'd' ? 11s : letter == 'D' ? 660s : letter == 'x' ? 120s : 1s;
  }
  return out;
}

std::string step_of(const std::vector<MemberHealth>& members, const AutopilotRules& rules = {}) {
  const auto step = next_autopilot_step(members, rules, Vacancy::kNobodyWaits);
  if (!step) return "";
  return (step->kind == AutopilotStep::Kind::kPromote ? "promote " : "remove ") + step->server.id;
}

TEST(Autopilot, ASecondAutomaticServerWaitsForAThird) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"VL", ""}, {"VLl", "promote 2"}, {"VVl", "promote 3"}, {"VLx", "remove 3"}};
  for (const auto& [letters, wanted] : cases) {
    std::vector<MemberHealth> members = members_of(letters);
    for (MemberHealth& member : members) member.server.as_needed = true;
    EXPECT_EQ(step_of(members), wanted) << letters;
  }
  EXPECT_EQ(step_of(members_of("VL")), "promote 2");
}

TEST(Autopilot, TakesOneStep) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"VVV", ""},          {"VVl", "promote 3"}, {"VVVl", ""},          {"VVVL", "promote 4"},
      {"VVd", ""},          {"VVD", ""},          {"VVdL", "promote 4"}, {"VVdV", "remove 3"},
      {"VVbV", ""},         {"VVVVd", ""},        {"VVVVD", "remove 5"}, {"VVVdd", "remove 4"},
      {"VVVx", "remove 4"}, {"Vd", ""},           {"VVdd", ""}};
  for (const auto& [letters, wanted] : cases) EXPECT_EQ(step_of(members_of(letters)), wanted) << letters;
}

TEST(Autopilot, FollowsItsRules) {
  EXPECT_EQ(step_of(members_of("VVdV"), {.cleanup_dead_servers = false}), "");
  EXPECT_EQ(step_of(members_of("VVdV"), {.min_quorum = 4}), "");
  EXPECT_EQ(step_of(members_of("VVdV"), {.min_quorum = 3}), "remove 3");
  EXPECT_EQ(step_of(members_of("VVVdd"), {.min_quorum = 4}), "");
  EXPECT_EQ(step_of(members_of("VVVL"), {.server_stabilization_time = 30s}), "");
  EXPECT_EQ(step_of(members_of("VVVl"), {.server_stabilization_time = 1s}), "promote 4");
}

TEST(Autopilot, AReplacementRetiresTheOldServer) {
  std::vector<MemberHealth> same_address = members_of("VVbl");
  same_address[3].server.rpc_address = same_address[2].server.rpc_address;
  EXPECT_EQ(step_of(same_address, {.cleanup_dead_servers = false, .min_quorum = 3}), "remove 3");
  std::vector<MemberHealth> same_name = members_of("VVdl");
  same_name[3].server.name = "3";
  EXPECT_EQ(step_of(same_name), "remove 3");
  std::vector<MemberHealth> both_alive = members_of("VVVl");
  both_alive[3].server.name = "3";
  EXPECT_EQ(step_of(both_alive), "");
}

TEST(Autopilot, NoStepLowersTheFailureTolerance) {
  SeededRng rng(1);
  const auto margin = [](const std::vector<MemberHealth>& members) {
    const auto voters = std::ranges::count_if(members, &MemberHealth::voter);
    return std::ranges::count_if(members, [](const auto& one) { return one.voter && one.healthy; }) - (voters / 2 + 1);
  };
  size_t steps = 0;
  for (int round = 0; round < 2000; ++round) {
    std::string letters = "V";
    for (uint64_t more = rng.below(8); more > 0; --more) letters += "VVVdDbLlx"[rng.below(9)];
    std::vector<MemberHealth> members = members_of(letters);
    for (MemberHealth& member : members) member.server.name = std::to_string(rng.below(6));
    while (const auto step = next_autopilot_step(members, {}, Vacancy::kMachineWaits)) {
      const auto before = margin(members);
      const auto chosen = std::ranges::find(members, step->server, &MemberHealth::server);
      if (step->kind == AutopilotStep::Kind::kPromote) chosen->voter = true;
      else members.erase(chosen);
      ASSERT_GE(margin(members), before) << letters;
      ++steps;
    }
  }
  EXPECT_GT(steps, 1000U);
}

}  // namespace
}  // namespace steppe::server

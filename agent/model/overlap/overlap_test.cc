#include "agent/model/overlap/overlap.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

const std::string kAddress = R"("Meta": {"steppe_address": "10.0.0.9"}, )";
const std::string kCanary = R"("Update": {"Canary": 1}, )";
const std::string kTogether = R"("Meta": {"steppe_together": "true"}, )";

std::string task_with(const std::string& fields) { return R"("Tasks": [{"Driver": "docker", )" + fields + "}], "; }
std::string mounting(const std::string& bind) { return task_with(R"("Config": {"volumes": [")" + bind + R"("]})"); }
std::string static_port(const std::string& mode) {
  return R"("Networks": [{"Mode": ")" + mode + R"(", "ReservedPorts": [{"Label": "p", "Value": 80}]}], )";
}

// Describes the first group's overlap.
std::string overlap_with(const std::vector<std::string>& groups, const std::string& in_job = "") {
  std::string list;
  for (const std::string& fields : groups)
    list += std::format(R"({}{{{}"Count": 1}})", list.empty() ? "" : ", ", fields);
  schema::Job job;
  const std::string text = std::format(R"({{{}"Type": "service", "TaskGroups": [{}]}})", in_job, list);
  EXPECT_TRUE(schema::read_json(text, &job).ok()) << text;

  const Overlap overlap = overlap_of(job, job.task_groups(0));
  return std::format("{}{}{}", overlap.is_placed_first ? "first " : "", overlap.on_another_node ? "elsewhere " : "",
                     overlap.on_its_node ? "here" : "");
}

TEST(Overlap, ACanaryOrAnAddressAllowsItWithoutWrittenData) {
  EXPECT_EQ(overlap_with({""}), "");
  EXPECT_EQ(overlap_with({kCanary + mounting("/srv/pg:/data:ro")}), "first ");
  EXPECT_EQ(overlap_with({kAddress + mounting("/srv/pg:/data:ro")}), "elsewhere here");
  EXPECT_EQ(overlap_with({kCanary + kAddress}), "first elsewhere here");
  EXPECT_EQ(overlap_with({kCanary + kAddress + mounting("/srv/pg:/data")}), "");
  EXPECT_EQ(overlap_with({kAddress + R"("EphemeralDisk": {"Sticky": true}, )"}), "");
  EXPECT_EQ(overlap_with({R"("Meta": {"steppe_failover": "overlap"}, )" + mounting("/srv/pg:/data")}), "first ");
}

TEST(Overlap, ASuccessorOnTheSameNodeMustNeedNothingThatTheOldOneHas) {
  EXPECT_EQ(overlap_with({kAddress + static_port("bridge")}), "elsewhere here");
  EXPECT_EQ(overlap_with({kAddress + static_port("host")}), "elsewhere ");
  EXPECT_EQ(overlap_with({kAddress + mounting("/var/log:/log")}), "elsewhere ");
  EXPECT_EQ(overlap_with({kAddress + task_with(R"("Resources": {"Devices": [{"Name": "gpu"}]})")}), "elsewhere ");
}

TEST(Overlap, GroupsThatStayTogetherOverlapAsOne) {
  EXPECT_EQ(overlap_with({"", kAddress}), "");
  EXPECT_EQ(overlap_with({"", kAddress}, kTogether), "elsewhere ");
  EXPECT_EQ(overlap_with({kCanary, ""}, kTogether), "");
  EXPECT_EQ(overlap_with({kAddress, mounting("/srv/pg:/data")}, kTogether), "");
}

}  // namespace
}  // namespace steppe::model

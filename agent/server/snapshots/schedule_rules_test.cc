#include "agent/server/snapshots/schedule_rules.h"

#include <gtest/gtest.h>

#include "agent/schema/codec.h"
#include "agent/server/snapshots/shared_disk.h"

namespace steppe::server {
namespace {

schema::SnapshotSchedule schedule_after(std::string_view request) {
  schema::SnapshotSchedule before, wanted;
  EXPECT_TRUE(schema::read_json(R"({"Target": "s3://b/a", "Interval": "2h", "Retain": 500, "Endpoint": "https://own",
                                    "AccessKeyID": "id", "SecretAccessKey": "key", "SessionToken": "token"})",
                                &before)
                  .ok());
  EXPECT_TRUE(schema::read_json(request, &wanted).ok());
  return completed_schedule(before, wanted).value();
}

TEST(ScheduleRules, WhatIsLeftOutStays) {
  const schema::SnapshotSchedule after = schedule_after(R"({"Target": "s3://b/other"})");
  EXPECT_EQ(after.retain(), 500);
  EXPECT_EQ(after.endpoint(), "https://own");
  EXPECT_EQ(after.secret_access_key(), "key");
  EXPECT_EQ(after.session_token(), "token");
}

TEST(ScheduleRules, AnEmptyTextClearsAndNoKeyGoesToAnotherEndpoint) {
  EXPECT_EQ(schedule_after(R"({"SessionToken": ""})").session_token(), "");
  EXPECT_EQ(schedule_after(R"({"AccessKeyID": "new", "SecretAccessKey": "new"})").session_token(), "");
  EXPECT_EQ(schedule_after(R"({"Target": "/mnt"})").endpoint(), "");

  const schema::SnapshotSchedule at_amazon = schedule_after(R"({"Endpoint": ""})");
  EXPECT_EQ(at_amazon.endpoint(), "");
  EXPECT_EQ(at_amazon.secret_access_key(), "");
}

TEST(SharedDisk, IsOneFileSystemOrOneDevice) {
  EXPECT_TRUE(share_a_disk("/usr", "/usr/bin"));
  EXPECT_FALSE(share_a_disk("/usr", "/proc"));
  EXPECT_FALSE(share_a_disk("/nowhere", "/nowhere"));
}

}  // namespace
}  // namespace steppe::server

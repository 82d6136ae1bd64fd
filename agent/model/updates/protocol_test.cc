#include "agent/model/updates/protocol.h"

#include <gtest/gtest.h>

#include "agent/model/updates/downloads.h"
#include "agent/model/updates/report_event.h"
#include "agent/model/updates/stop_reason.h"
#include "agent/schema/job.pb.h"

namespace steppe::model::protocol_test {

schema::TaskGroup group_with(const std::string& image) {
  schema::TaskGroup group;
  group.add_tasks()->set_driver("docker");
  (*group.mutable_tasks(0)->mutable_config())["image"].set_text(image);
  return group;
}

TEST(UpdateProtocol, EachOrderHasANewTurnAndMayNameAnEarlierVersion) {
  schema::Allocation alloc;
  order_update(alloc, 2);
  withdraw_order(alloc);
  EXPECT_FALSE(ordered_version(alloc, 5));

  order_update(alloc, 0);
  EXPECT_EQ(ordered_version(alloc, 5), 0U);
  EXPECT_FALSE(ordered_version(alloc, 0));
  EXPECT_EQ(alloc.update_order().turn(), 2U);
  EXPECT_TRUE(alloc.alloc_states().empty());
}

TEST(UpdateProtocol, AReportCanBeReadFromItsEvent) {
  schema::UpdateReport report;
  report.set_version(7);
  report.set_stage(schema::UpdateReport::LOCKED);
  report.set_message("mixing");

  schema::Allocation status;
  (*status.mutable_task_states())["t"].set_state("running");
  add_update_report(report, status);
  EXPECT_EQ(report_in_events(status).value_or(schema::UpdateReport()).SerializeAsString(), report.SerializeAsString());
}

TEST(UpdateProtocol, OnlyWhatAVersionOrASettingCausesWaits) {
  const auto stopped = [](const StopReason& reason) {
    schema::Allocation alloc;
    alloc.set_desired_status("stop");
    alloc.set_stop_cause(reason.cause);
    alloc.set_desired_description(std::string(reason.text));
    return alloc;
  };
  for (const StopReason& reason : {kAllocUpdating, kAllocNotNeeded, kAllocOfRemovedGroup})
    EXPECT_TRUE(stop_waits(stopped(reason))) << reason.cause;
  for (const StopReason& reason : {kAllocOfStoppedJob, kAllocMigrating, kAllocGoesBack, kAllocLost, kAllocDuplicate})
    EXPECT_FALSE(stop_waits(stopped(reason))) << reason.cause;

  schema::Allocation stopped_by_hand = stopped(kAllocUpdating);
  stopped_by_hand.mutable_desired_transition()->set_migrate(true);
  EXPECT_FALSE(stop_waits(stopped_by_hand));
}

TEST(UpdateProtocol, OnlyAnImageThatMayDifferOrAnArtifactIsADownload) {
  EXPECT_FALSE(needs_downloads(group_with("host:5000/app:1"), group_with("host:5000/app:1")));
  EXPECT_TRUE(needs_downloads(group_with("app:1"), group_with("app:2")));
  for (const char* moving : {"host:5000/app", "app:latest", "app:${TAG}"})
    EXPECT_TRUE(needs_downloads(group_with(moving), group_with(moving))) << moving;

  schema::TaskGroup group = group_with("app:1");
  group.mutable_tasks(0)->add_artifacts();
  EXPECT_TRUE(needs_downloads(group, group));
}

}  // namespace steppe::model::protocol_test

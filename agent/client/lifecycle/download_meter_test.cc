#include "agent/client/lifecycle/download_meter.h"

#include <gtest/gtest.h>

#include "agent/client/lifecycle/download_event.h"
#include "agent/client/lifecycle/health_machine.h"
#include "agent/client/lifecycle/task_machine.h"

namespace steppe::client::download_test {

using namespace std::chrono_literals;
using Step = DownloadMeter::Step;
using Link = DownloadPace::Link;

MonoTime at(Duration time) { return MonoTime{} + time; }

int reports_in_an_hour(DownloadPace pace) {
  ReportPacer pacer;
  int reports = 0;
  for (Duration time = 2s; time <= 1h; time += 2s) reports += pacer.is_due(pace, at(time)) ? 1 : 0;
  return reports;
}

TEST(DownloadPace, FewOfAnHoursEventsAreReportedAndFewerFromAnEdgeNode) {
  EXPECT_NEAR(reports_in_an_hour(DownloadPace::of(Link::kOrdinary, 5min)), 125, 5);
  EXPECT_NEAR(reports_in_an_hour(DownloadPace::of(Link::kMetered, 5min)), 38, 3);
  EXPECT_NEAR(reports_in_an_hour(DownloadPace::of(Link::kMetered, 1h)), 19, 3);
}

TEST(DownloadPace, AShortDeadlineGetsThreeReports) {
  EXPECT_EQ(reports_in_an_hour(DownloadPace::of(Link::kMetered, 12s)), 900);
}

TEST(DownloadMeter, TheSameBytesAreNoAdvanceAndTheNextFileIsOne) {
  DownloadMeter meter;
  EXPECT_EQ(meter.note({.arrived = 50}, at(1s)), Step::kAdvance);
  EXPECT_EQ(meter.note({.arrived = 50}, at(2s)), Step::kStandstill);
  EXPECT_EQ(meter.advanced_at(), at(1s));
  EXPECT_EQ(meter.note({.arrived = 10}, at(3s)), Step::kAdvance);
}

TEST(DownloadMeter, ALaterAttemptAdvancesOnlyBeyondTheEarlierOnes) {
  DownloadMeter meter;
  (void)meter.note({.arrived = 60, .total = 100}, at(1s));
  for (int attempt = 0; attempt < 2; ++attempt) {
    meter.begin_attempt();
    EXPECT_EQ(meter.note({.arrived = 30, .total = 100}, at(2s)), Step::kRepeat);
  }
  EXPECT_EQ(meter.note({.arrived = 60, .total = 100}, at(3s)), Step::kRepeat);
  EXPECT_EQ(meter.advanced_at(), at(1s));

  EXPECT_EQ(meter.note({.arrived = 61, .total = 100}, at(4s)), Step::kAdvance);
  EXPECT_EQ(meter.note({.arrived = 5, .total = 20}, at(5s)), Step::kAdvance);
}

TEST(DownloadEvent, ReplacesTheOneBeforeAndPushesNoOtherOut) {
  SeededRng rng(1);
  TaskMachine machine({}, rng);
  (void)machine.record(event::plain(event::kReceived), {});
  (void)machine.record(event::download_progress("Artifact download", 1, 0), {});
  (void)machine.record(event::plain(event::kTaskSetup), {});
  for (uint64_t arrived = 1; arrived <= 50; ++arrived)
    (void)machine.record(event::download_progress("Image pull", arrived, 100), {});

  const std::deque<TaskEvent>& events = machine.snapshot().events;
  ASSERT_EQ(events.size(), 3U);
  EXPECT_EQ(events.front().type, event::kReceived);
  const schema::TaskDownload last =
      schema::TaskDownload::read_from(events.back().details).value_or(schema::TaskDownload());
  EXPECT_EQ(last.subject, "Image pull");
  EXPECT_EQ(last.arrived, 50U);
  EXPECT_EQ(last.total, 100U);
}

TEST(DownloadHealth, TheDeadlineCountsFromTheLastAdvance) {
  HealthMachine health({.healthy_deadline = 5min}, {TaskRole{.name = "serve"}}, at(1min));
  const std::vector<TaskView> preparing{{.phase = TaskPhase::kPreparing}};
  health.note_download(at(0s));
  EXPECT_EQ(health.wake(), at(6min));

  health.note_download(at(1h));
  EXPECT_EQ(health.step(preparing, {0}, at(1h + 4min)), std::nullopt);
  EXPECT_EQ(health.step(preparing, {0}, at(1h + 5min)), false);
}

}  // namespace steppe::client::download_test

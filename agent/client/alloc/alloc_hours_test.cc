#include "agent/client/client_test_world.h"
#include "agent/model/schedule/hours.h"
#include "init/io/path_file.h"

namespace steppe::client::test {
namespace {

constexpr const char *kAllDay = "0 0 * * * *", *kNeverAgain = "0 0 * * * 1999";

class TaskHours : public World {
 protected:
  schema::TaskGroup& group() { return *alloc_.mutable_job()->mutable_task_groups(0); }

  void submit(const char* start) {
    schema::TaskScheduleCron& cron = *group().mutable_tasks(0)->mutable_schedule()->mutable_cron();
    cron.set_start(start);
    cron.set_end("0 0");
    model::set_keeps_hours(group(), true);
    server_->put(alloc_);
  }

  io::Task<void> reports(std::string wanted) {
    const auto is_reported = [&] {
      const schema::Allocation* report = server_->reported(alloc_.id());
      if (report == nullptr || !report->task_states().contains("mine")) return false;
      return report->task_states().at("mine").state() + "/" + report->task_states().at("mine").paused() == wanted;
    };
    co_await until(is_reported, wanted.c_str());
  }

  AllocRunner& runner() { return *client_->find(alloc_.id()); }
  void force(TaskPause pause) { runner().override_schedule(*runner().task("mine"), pause); }

  schema::Allocation alloc_ = make_alloc(70, "service", {"mine", "watch:prestart:sidecar"});
};

TEST_F(TaskHours, APauseIsNoRestartAndSparesTheOtherTasks) {
  live([&]() -> io::Task<void> {
    for (int night = 0; night < 3; ++night) {
      submit(kAllDay);
      co_await reports("running/");
      submit(kNeverAgain);
      co_await reports("pending/scheduled_pause");
      EXPECT_EQ(driver_.process("mine"), nullptr);
    }
    EXPECT_EQ(runner().task("mine")->snapshot().restarts, 0U);
    EXPECT_EQ(driver_.starts(), 4);

    model::set_keeps_hours(group(), false);
    server_->put(alloc_);
    co_await reports("running/");
  });
}

TEST_F(TaskHours, AnOverrideOutlastsTheAgent) {
  const auto pause_and_leave = [&]() -> io::Task<void> {
    submit(kAllDay);
    co_await reports("running/");
    force(TaskPause::kForcedPause);
    force(TaskPause::kForcedRun);
    co_await until([&] { return driver_.starts() == 3; }, "a start after a pause that ended during the stop");
    force(TaskPause::kForcedPause);
    co_await reports("pending/force_pause");
  };
  live(pause_and_leave, Client::Leave::kKeepTasks);

  live([&]() -> io::Task<void> {
    co_await until([&] { return client_->find(alloc_.id()) != nullptr && !runner().recovering(); }, "recovered");
    EXPECT_TRUE(runner().has_paused_task());
    force(TaskPause::kNone);
    co_await reports("running/");
  });
  EXPECT_EQ(driver_.starts(), 4);
}

TEST_F(TaskHours, ANewVersionIsJudgedWhenItRunsAndAChangeInPlaceAtOnce) {
  alloc_.set_deployment_id("first");
  group().mutable_update()->set_min_healthy_time(0);
  group().mutable_update()->set_healthy_deadline(1);
  live([&]() -> io::Task<void> {
    submit(kNeverAgain);
    co_await reports("pending/scheduled_pause");
    co_await until([&] { return driver_.process("watch") != nullptr; }, "the sidecar");
    EXPECT_EQ(runner().healthy(), std::nullopt);

    group().mutable_update()->set_healthy_deadline(Duration(1h).count());
    submit(kAllDay);
    co_await until([&] { return runner().healthy().value_or(false); }, "healthy");

    alloc_.set_deployment_id("second");
    submit(kNeverAgain);
    co_await reports("pending/scheduled_pause");
    co_await until([&] { return runner().healthy().value_or(false); }, "healthy while paused");
  });
}

TEST(StoredPause, AStopThatWasUnderWayEndsInThePause) {
  const std::string record = io::read_path("tests/data/schedules-1/task", Bytes::kib(4)).value();
  SeededRng rng(1);
  TaskMachine machine({}, rng);
  (void)machine.restore(StoredTask::decode(as_bytes(record)).value().snapshot, true, {});
  (void)machine.exited({.code = 1}, {});

  EXPECT_EQ(machine.phase(), TaskPhase::kWaiting);
  EXPECT_EQ(machine.snapshot().pause, TaskPause::kForcedPause);
  EXPECT_EQ(machine.snapshot().restarts, 0U);
}

}  // namespace
}  // namespace steppe::client::test

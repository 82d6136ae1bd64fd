#include "agent/server/core/leader_duty.h"

#include <gtest/gtest.h>

#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;

// Runs one duty of its own on the loop of a test cluster.
class OneDuty : public testing::Test {
 protected:
  static constexpr Duty kId{};

  void declare(LeaderDuty duty) {
    duties_.emplace(cluster_.loop, cluster_.rng, cluster_.server->store(), cluster_.server->core().log,
                    std::vector{std::move(duty)});
  }

  void lead(LeaderDuty duty) {
    declare(std::move(duty));
    duties_->begin_term();
    duties_->start(kId, work_);
    cluster_.run_for(1ms);
  }

  void TearDown() override { cluster_.run(duties_->end_term()); }

  io::Task<endpoint::Outcome<>> pass(DutyPass& pass) {
    ++passes_;
    told_ = pass.changes;
    first_passes_ += pass.is_first ? 1 : 0;
    if (in_pass_) in_pass_(pass);
    if (failing_) co_return Error(Code::kUnavailable, "the disk is full");
    co_return endpoint::Outcome<>();
  }

  io::Task<void> sleep_until_stopped(std::stop_token stop) {
    (void)co_await io::sleep_for(cluster_.loop, 24h, std::move(stop));
    ++stopped_tasks_;
  }

  template <class Command>
  io::Task<void> commit(uint32_t type, Command command) {
    const state::Snapshot before = cluster_.snapshot();
    const auto done = co_await cluster_.server->core().commands.propose(type, command);
    EXPECT_TRUE(done.ok());
    if (duties_) duties_->applied(before, cluster_.snapshot(), *done);
  }

  io::Task<void> write(schema::ItemWrite row) {
    return commit(schema::LOG_ITEMS, ItemBatch().add(std::move(row)).command());
  }

  TestCluster cluster_;
  std::optional<LeaderDuties> duties_;
  const LeaderDuties::Work work_ = std::bind_front(&OneDuty::pass, this);
  std::function<void(DutyPass&)> in_pass_;
  Changes told_;
  bool failing_ = false;
  int passes_ = 0;
  int first_passes_ = 0;
  int stopped_tasks_ = 0;
};

TEST_F(OneDuty, PassesAfterItsDelayAndThenInEachPeriod) {
  lead({.id = kId, .delay = 5s, .period = 10s});
  EXPECT_EQ(passes_, 0);
  cluster_.run_for(30s);
  EXPECT_EQ(passes_, 3);
  EXPECT_EQ(first_passes_, 1);
}

TEST_F(OneDuty, GathersWakesUnlessItIsHurried) {
  lead({.id = kId, .gather = 1s});
  for (int i = 0; i < 5; ++i) {
    duties_->wake(kId);
    cluster_.run_for(100ms);
  }
  EXPECT_EQ(passes_, 1);
  cluster_.run_for(1min);
  EXPECT_EQ(passes_, 2);

  duties_->wake(kId);
  duties_->hurry(kId);
  cluster_.run_for(1ms);
  EXPECT_EQ(passes_, 3);
}

TEST_F(OneDuty, LosesNoWakeDuringAPass) {
  in_pass_ = [&](DutyPass& pass) {
    if (pass.is_first) duties_->wake(kId);
  };
  lead({.id = kId, .rest = 1s});
  EXPECT_EQ(passes_, 1);
  cluster_.run_for(1min);
  EXPECT_EQ(passes_, 2);
}

TEST_F(OneDuty, BacksOffEvenIfAFailedPassAsksForAnother) {
  failing_ = true;
  in_pass_ = [](DutyPass& pass) { pass.again_in(0s); };
  lead({.id = kId, .retry = {2s, 1min}});
  cluster_.run_for(30s);
  EXPECT_EQ(passes_, 5);  // Four pauses take 15 to 30 s, and five at least 31 s.

  failing_ = false;
  in_pass_ = nullptr;
  cluster_.run_for(10min);
  EXPECT_EQ(duties_->totals().at(0).passes, 6U);
  EXPECT_EQ(duties_->totals().at(0).failures, 5U);
}

TEST_F(OneDuty, WakesOnlyForTheTablesThatItWatches) {
  cluster_.make_keys();
  lead({.id = kId, .watches = {watch::keys_of(tables::kKeyFence)}});
  cluster_.run(write(tables::kClaimMark.put("a", "1")));
  cluster_.run_for(1s);
  EXPECT_EQ(passes_, 1);

  cluster_.run(write(tables::kKeyFence.put("a", "")));
  cluster_.run_for(1s);
  EXPECT_EQ(passes_, 2);
}

TEST_F(OneDuty, IsToldOfAllRowsFirstAndYieldsMeanwhile) {
  cluster_.make_keys();
  ItemBatch rows;
  for (int i = 0; i < 2000; ++i) rows.put(tables::kKeyFence, std::to_string(i), "");
  cluster_.run(commit(schema::LOG_ITEMS, rows.command()));

  int turns = 0;
  const std::function<void()> other_work = [&] {
    ++turns;
    if (passes_ == 0) cluster_.loop.post(other_work);
  };
  other_work();
  lead({.id = kId, .watches = {watch::keys_of(tables::kKeyFence)}});
  EXPECT_TRUE(told_.is_full);
  EXPECT_EQ(told_.keys(tables::kKeyFence).size(), 2000U);
  EXPECT_GE(turns, 8);

  cluster_.run(write(tables::kKeyFence.erase("7")));
  cluster_.run_for(1s);
  EXPECT_FALSE(told_.is_full);
  EXPECT_EQ(told_.keys(tables::kKeyFence), std::set<std::string>{"7"});
}

TEST_F(OneDuty, IsToldAgainWhatAFailedPassWasTold) {
  cluster_.make_keys();
  lead({.id = kId, .watches = {watch::keys_of(tables::kKeyFence)}, .retry = {1min, 1min}});
  failing_ = true;
  cluster_.run(write(tables::kKeyFence.put("a", "")));
  cluster_.run_for(1s);

  failing_ = false;
  cluster_.run(write(tables::kKeyFence.put("b", "")));
  cluster_.run_for(1s);
  EXPECT_EQ(told_.keys(tables::kKeyFence), (std::set<std::string>{"a", "b"}));
}

TEST_F(OneDuty, LearnsTheJobAndNodeOfErasedRowsAtItsNextPass) {
  cluster_.make_keys();
  const std::string node = cluster_.add_node();
  cluster_.call<endpoint::Method::kJobRegister>(registration(test_job("shop/web")));
  cluster_.settle();
  lead({.id = kId, .follows = {watch::jobs_of(state::Table::kAllocs), watch::nodes_of(state::Table::kAllocs)}});

  schema::LogEvalDelete erasure;
  erasure.add_alloc_ids(cluster_.allocs("shop/web").at(0).id());
  cluster_.run(commit(schema::LOG_EVAL_DELETE, erasure));
  cluster_.run_for(1s);
  EXPECT_EQ(passes_, 1);

  duties_->wake(kId);
  cluster_.run_for(1s);
  EXPECT_FALSE(told_.is_full);
  EXPECT_EQ(told_.jobs, (std::set{state::JobName{"default", "shop/web"}}));
  EXPECT_EQ(told_.nodes, std::set{*NodeId::parse(node)});
}

TEST_F(OneDuty, RunsInEachTermAndEndsItsTasksInBetween) {
  in_pass_ = [&](DutyPass& pass) { pass.tasks.spawn(sleep_until_stopped(pass.stop)); };
  declare({.id = kId});
  int ended_terms = 0;
  io::Scope owner(cluster_.loop);
  owner.spawn(duties_->run(kId, work_, owner.token(), [&] { ++ended_terms; }));
  cluster_.run_for(1s);
  EXPECT_EQ(passes_, 0);

  duties_->begin_term();
  cluster_.run_for(1s);
  cluster_.run(duties_->end_term());
  duties_->begin_term();
  cluster_.run_for(1s);
  EXPECT_EQ(first_passes_, 2);
  EXPECT_EQ(stopped_tasks_, 1);

  owner.request_stop();
  cluster_.run(owner.join());
  EXPECT_EQ(stopped_tasks_, 2);
  EXPECT_EQ(ended_terms, 2);
}

TEST(DutyList, AsksForOwnersOnlyOfKeyedTables) {
  for (LeaderDuty& duty : duty_list({})) {
    duty.watches.insert(duty.watches.end(), duty.follows.begin(), duty.follows.end());
    for (const TableWatch& one : duty.watches) {
      if (one.table.table != state::Table::kItems || one.tells == TableWatch::Tells::kKeys) continue;
      EXPECT_NE(tables::find(one.table.items)->owners, nullptr) << duty.name << " " << one.table.items;
    }
  }
}

TEST(DutyList, HasEachDutyThatATableNames) {
  std::set<std::string_view> names;
  for (const LeaderDuty& duty : duty_list({})) EXPECT_TRUE(names.insert(duty.name).second) << duty.name;

  for (const state::ItemKind& table : tables::all()) {
    if (table.end.cause == state::RowEnd::Cause::kDuty) EXPECT_TRUE(names.contains(table.end.name)) << table.name;
  }
}

}  // namespace
}  // namespace steppe::server

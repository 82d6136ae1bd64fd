#include "agent/server/core/data_duty.h"

#include <gmock/gmock.h>

#include "agent/schema/backups.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"

namespace steppe::server::data_duty_test {

using namespace std::chrono_literals;
using testing::ElementsAre;
using Kind = DataOperation::Kind;

// Each row of a move stands for one operation of a second. The real planner ignores them, since they have no id.
class DataOperations : public testing::Test, public DataPlanner {
 protected:
  struct Wanted {
    Kind kind = Kind::kHandOver;
    std::string set = {};
    bool fails = false, goes_on = true;
  };

  DataOperations() { duty().add(*this, {tables::kVolumeMoves}); }
  ~DataOperations() override { cluster_.run(cluster_.server->revoke()); }
  DataDuty& duty() { return cluster_.server->core().data; }

  DataPlan plan(const state::Snapshot&, const std::string& key) override {
    if (!wanted_.contains(key)) return {};
    const auto goes_on = [this, key](const state::Snapshot&) { return wanted_.at(key).goes_on; };
    const Wanted& wanted = wanted_.at(key);
    return {DataOperation{wanted.kind, wanted.set, std::bind_front(&DataOperations::work, this, key), goes_on}};
  }

  DataOperation::Done work(std::string key, std::stop_token stop) {
    events_.push_back("+" + key);
    if (wanted_.at(key).fails) co_return Error(Code::kIo, "it fails");

    const Result<> slept = co_await io::sleep_for(cluster_.loop, 1s, stop);
    events_.push_back((slept.ok() ? "-" : "!") + key);
    wanted_.erase(key);
    co_return endpoint::Outcome<>();
  }

  io::Task<void> begin(DataDuty::MakeWrites make) { (void)co_await duty().begin(std::move(make)); }

  void want(const std::string& key, Wanted wanted) {
    wanted_[key] = std::move(wanted);
    cluster_.run(begin([&](const state::Snapshot&) { return DataDuty::Writes{tables::kVolumeMoves.put(key, {})}; }));
    cluster_.run_for(20ms);
  }

  TestCluster cluster_;
  std::map<std::string, Wanted> wanted_;
  std::vector<std::string> events_;
};

TEST_F(DataOperations, ASetHasOneAtATime) {
  want("a", {.set = "db"});
  want("b", {.set = "db"});
  want("c", {.set = "wiki"});
  cluster_.run_for(3s);
  EXPECT_THAT(events_, ElementsAre("+a", "+c", "-a", "+b", "-c", "-b"));
}

TEST_F(DataOperations, OneThatMustGiveWayIsCancelled) {
  want("a", {.set = "db"});
  want("b", {.set = "db"});
  wanted_.at("a").goes_on = false;
  cluster_.run_for(300ms);
  EXPECT_THAT(events_, ElementsAre("+a", "!a", "+b"));
}

TEST_F(DataOperations, OnlyFourCopiesRunAtOnce) {
  for (const char* key : {"a", "b", "c", "d", "e"}) want(key, {Kind::kCopy, key});
  EXPECT_THAT(events_, ElementsAre("+a", "+b", "+c", "+d"));
  cluster_.run_for(3s);
  EXPECT_EQ(events_.back(), "-e");
}

TEST_F(DataOperations, AFailureHoldsBackOnlyItsOwnKind) {
  want("a", {.kind = Kind::kDiscard, .fails = true});
  cluster_.run_for(29s);
  EXPECT_THAT(events_, ElementsAre("+a"));

  want("a", {.kind = Kind::kFailover});
  EXPECT_THAT(events_, ElementsAre("+a", "+a"));
}

TEST_F(DataOperations, EachBeginningSeesTheOneBefore) {
  const auto unless = [](const char* other, const char* own) {
    return [=](const state::Snapshot& snapshot) {
      if (snapshot.item(tables::kVolumeMoves, other)) return DataDuty::Writes();
      return DataDuty::Writes{tables::kVolumeMoves.put(own, {})};
    };
  };
  io::Scope both(cluster_.loop);
  both.spawn(begin(unless("b", "a")));
  both.spawn(begin(unless("a", "b")));
  cluster_.run(both.join());
  EXPECT_EQ(tables::kVolumeMoves.list(cluster_.snapshot()).size(), 1U);
}

}  // namespace steppe::server::data_duty_test

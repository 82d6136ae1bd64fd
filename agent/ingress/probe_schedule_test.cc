#include "agent/ingress/probe_schedule.h"

#include <gtest/gtest.h>

namespace steppe::ingress {
namespace {

using namespace std::chrono_literals;

class ProbeSchedules : public testing::Test {
 protected:
  // Returns how many attempts have reached the instance's node.
  int run_for(Duration time) {
    schedule_.follow({{"a1:80", target_}}, now_);
    int arrived = 0;
    for (const MonoTime end = now_ + time; now_ < end; now_ = now_ + 1s) {
      for (const schema::IngressTarget& asked : schedule_.take_due(now_, 10)) {
        schema::IngressAttempt attempt;
        if (!has_direct_way_) attempt.set_direct_failure("no answer");
        const bool is_relayed = !has_direct_way_ && asked.tries_relay();
        if (is_relayed && !is_connected_) attempt.set_relay_failure("absent");
        attempt.set_node_is_absent(!attempt.relay_failure().empty());

        const bool arrives = has_direct_way_ || (is_relayed && is_connected_);
        if (arrives) attempt.set_answer_failure(answer_failure_);
        arrived += arrives ? 1 : 0;
        schedule_.note(asked, &attempt, now_);
      }
    }
    return arrived;
  }

  Observation seen() const { return schedule_.observations().at("a1:80"); }

  ProbeSchedule schedule_;
  ProbeTarget target_{.address = "10.0.0.1:80", .host = "a.org", .alloc_id = "a1", .port = 80, .tries_relay = true};
  MonoTime now_;
  bool has_direct_way_ = true, is_connected_ = true;
  std::string answer_failure_;
};

TEST_F(ProbeSchedules, TheSecondFailureCounts) {
  EXPECT_EQ(run_for(60s), 3);
  answer_failure_ = "it does not reply";
  run_for(1s);
  EXPECT_EQ(seen().result, Observation::Result::kAnswered);
  run_for(1s);
  EXPECT_EQ(seen().result, Observation::Result::kNoHttp);
}

TEST_F(ProbeSchedules, TheRelayIsTakenAfterTwoFailuresAndLeftAfterOneSuccess) {
  run_for(20s);
  has_direct_way_ = false;
  run_for(1s);
  EXPECT_EQ(seen().is_relayed, false);
  run_for(1s);
  EXPECT_EQ(seen(), (Observation{Observation::Result::kAnswered, "", true}));

  has_direct_way_ = true;
  run_for(20s);
  EXPECT_EQ(seen().is_relayed, false);
}

TEST_F(ProbeSchedules, AnIdleEdgeNodeIsSentNothing) {
  target_.is_quiet = true;
  has_direct_way_ = false;
  EXPECT_EQ(run_for(24h), 1);
  EXPECT_EQ(seen().is_relayed, true);
  schedule_.try_again(now_);
  schedule_.note_visit("a1:80", true, now_);
  EXPECT_EQ(run_for(1h), 0);

  has_direct_way_ = true;
  EXPECT_EQ(run_for(2min), 1);
  EXPECT_EQ(seen().is_relayed, false);
  EXPECT_EQ(run_for(24h), 0);
}

TEST_F(ProbeSchedules, AVisitorsFateHasAnEdgeNodeTriedAgain) {
  target_.is_quiet = true;
  has_direct_way_ = false;
  run_for(1min);

  answer_failure_ = "it does not reply";
  schedule_.note_visit("a1:80", false, now_);
  EXPECT_LT(run_for(24h), 40);
  EXPECT_EQ(seen().result, Observation::Result::kNoHttp);

  answer_failure_.clear();
  schedule_.note_visit("a1:80", true, now_);
  run_for(11s);
  EXPECT_EQ(seen().result, Observation::Result::kAnswered);
}

TEST_F(ProbeSchedules, AnAbsentNodeIsSeenSoonAfterItsReturn) {
  target_.is_quiet = true;
  has_direct_way_ = is_connected_ = false;
  run_for(5h);
  EXPECT_EQ(seen().result, Observation::Result::kNodeAbsent);
  is_connected_ = true;
  run_for(20s);
  EXPECT_EQ(seen().result, Observation::Result::kAnswered);
}

TEST_F(ProbeSchedules, WhatAnEarlierLeaderHasSeenHoldsUntilTheAddressChanges) {
  target_.is_quiet = true;
  target_.stored = Observation{Observation::Result::kAnswered, "", true};
  has_direct_way_ = false;
  EXPECT_EQ(run_for(1h), 0);
  target_.address = "10.0.0.2:80";
  EXPECT_EQ(run_for(1h), 1);
}

}  // namespace
}  // namespace steppe::ingress

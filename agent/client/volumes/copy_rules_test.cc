#include "agent/client/volumes/copy_rules.h"

#include <gtest/gtest.h>

#include <fstream>

namespace steppe::client {
namespace {

using enum volumes::CopyState;
namespace verbs = volumes::order;

TEST(CopyRules, NoOrderChangesWhatATaskMayHaveWritten) {
  schema::MoveOrder order;
  order.mutable_move()->set_delete_source(true);
  for (const char* verb : {verbs::kReceive, verbs::kCompare, verbs::kWrite, verbs::kDiscard}) {
    order.set_verb(verb);
    EXPECT_TRUE(state_after(kIncoming, order).ok()) << verb;
    for (const auto state : {kLive, kArrived, kFrozen, kBusy, kOutdated})
      EXPECT_FALSE(state_after(state, order).ok()) << verb << " " << name_of(state);
  }
}

TEST(CopyRules, OnlyTheOwnerDeletesOrRevivesAMovedCopy) {
  schema::MoveOrder order;
  order.set_verb(verbs::kDiscard);
  EXPECT_FALSE(state_after(kMoved, order).ok());
  order.mutable_move()->set_delete_source(true);
  EXPECT_EQ(state_after(kMoved, order).value(), kMissing);

  order.set_verb(verbs::kThaw);
  EXPECT_FALSE(state_after(kMoved, order).ok());
  order.mutable_move()->set_reverted(true);
  EXPECT_EQ(state_after(kMoved, order).value(), kLive);
}

TEST(CopyRules, AMoveStartsOnlyFromTheRetiredCopyThatItNames) {
  schema::CopyRecord record;
  record.mutable_move()->set_id("first");
  schema::MoveOrder order;
  order.set_verb(verbs::kReceive);
  order.mutable_move()->set_id("back");
  const auto receives = [&](volumes::CopyState recorded, const char* base) {
    record.set_state(name_of(recorded));
    order.mutable_move()->set_base_move_id(base);
    return state_after(state_for_target(record, order.move()), order).ok();
  };

  EXPECT_TRUE(receives(kMoved, "first"));
  EXPECT_FALSE(receives(kMoved, "another"));
  EXPECT_FALSE(receives(kMoved, ""));
  for (const auto state : {kLive, kArrived, kFrozen, kIncoming})
    EXPECT_FALSE(receives(state, "first")) << name_of(state);
}

TEST(CopyRules, ACopyThatHasThawedIsNotHandedOver) {
  schema::MoveOrder order;
  order.mutable_move()->set_stopping(true);
  for (const char* verb : {verbs::kDescribe, verbs::kRetire}) {
    order.set_verb(verb);
    EXPECT_TRUE(state_after(kFrozen, order).ok()) << verb;
    EXPECT_FALSE(state_after(kLive, order).ok()) << verb;
  }
}

TEST(CopyRules, TheFirstFormatOfARecordStillReads) {
  std::ifstream file("tests/data/volumes-1/copy_record");
  schema::CopyRecord record;
  ASSERT_TRUE(record.ParseFromIstream(&file));

  EXPECT_EQ(record.path(), "/data/containers/volumes/default/pg");
  EXPECT_EQ(volumes::copy_attribute(record.move()), "unique.storage.copy.default/pg");
  EXPECT_TRUE(keeps_tasks_off(record));
  EXPECT_EQ(state_for_move(record, "00000000-0000-0000-0000-000000000004"), kMoved);
  EXPECT_EQ(state_for_move(record, "another"), kOutdated);
}

}  // namespace
}  // namespace steppe::client

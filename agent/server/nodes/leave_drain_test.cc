#include "agent/server/nodes/leave_drain.h"

#include <gtest/gtest.h>

namespace steppe::server {
namespace {

TEST(LeaveDrain, AnOperatorsMessageDoesNotMakeOne) {
  schema::DrainMetadata drain;
  EXPECT_FALSE(is_leave_drain(drain));
  (*drain.mutable_meta())["message"] = kLeaveDrainMessage;
  EXPECT_TRUE(is_leave_drain(drain));  // as older servers write it
  drain.set_accessor_id("operator");
  EXPECT_FALSE(is_leave_drain(drain));

  (*drain.mutable_meta())["message"] = "other words";
  (*drain.mutable_meta())[kLeaveDrainMeta] = "true";
  EXPECT_TRUE(is_leave_drain(drain));
}

}  // namespace
}  // namespace steppe::server

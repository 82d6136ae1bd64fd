#include "agent/cli/declared_kinds/profile_kind.h"

#include <gtest/gtest.h>

#include "agent/cli/declared_kinds/json_calls.h"
#include "agent/schema/profile.pb.h"

namespace steppe::cli::declared::kinds {
namespace {

TEST(ProfileKind, NamesTheMachineThatAnApplyWaitsFor) {
  schema::ProfileStatus status;
  status.add_machines()->set_state("behind");
  EXPECT_EQ(describe_profile_update(json_of(status).value()), "its machines wait for their update");

  schema::ProfileMachine& machine = *status.add_machines();
  machine.set_name("m4");
  machine.set_state("updating");
  machine.set_reason("draining");
  EXPECT_EQ(describe_profile_update(json_of(status).value()), "machine m4 is being updated: draining");
}

}  // namespace
}  // namespace steppe::cli::declared::kinds

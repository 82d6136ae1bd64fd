#include "agent/server/jobs/stateless_revert.h"

#include <gtest/gtest.h>

#include "agent/model/groups/service_state.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"

namespace steppe::server {
namespace {

class StatelessRevert : public testing::Test {
 protected:
  static constexpr int kWeb = 0, kDb = 1;

  StatelessRevert() {
    stable_.set_type("service");
    stable_.set_stable(true);
    (*stable_.mutable_meta())[job_settings::kRevert.key] = "stateless";
    for (const char* name : {"web", "db"}) {
      schema::TaskGroup& group = *stable_.add_task_groups();
      group.set_name(name);
      group.set_count(1);
      group.add_tasks()->set_name(name);
    }
    stable_.mutable_task_groups(kDb)->mutable_ephemeral_disk()->set_sticky(true);
  }

  schema::Job changed(int group) const {
    schema::Job job = stable_;
    job.set_stable(false);
    job.mutable_task_groups(group)->mutable_tasks(0)->set_user("other");
    return job;
  }

  schema::Job stable_;
};

TEST_F(StatelessRevert, GoesByTheGroupsThatHaveChangedSinceTheStableVersion) {
  EXPECT_TRUE(is_revert_harmless({changed(kWeb), stable_}, {"db"}));
  EXPECT_FALSE(is_revert_harmless({changed(kWeb), stable_}, {"web"}));
  EXPECT_FALSE(is_revert_harmless({changed(kDb), stable_}, {}));
  EXPECT_FALSE(is_revert_harmless({changed(kWeb), changed(kDb), stable_}, {}));
  EXPECT_FALSE(is_revert_harmless({changed(kWeb)}, {}));
}

TEST_F(StatelessRevert, ADependencyWithDataPreventsIt) {
  (*stable_.mutable_task_groups(kWeb)->mutable_meta())[job_settings::kAfter.key] = "db:started";
  EXPECT_FALSE(is_revert_harmless({changed(kWeb), stable_}, {}));

  stable_.mutable_task_groups(kDb)->clear_ephemeral_disk();
  EXPECT_TRUE(is_revert_harmless({changed(kWeb), stable_}, {}));
  EXPECT_FALSE(is_revert_harmless({changed(kWeb), stable_}, {"db"}));
}

TEST_F(StatelessRevert, AMigrationPreventsIt) {
  stable_.mutable_task_groups(kDb)->clear_ephemeral_disk();
  (*stable_.mutable_task_groups(kDb)->mutable_meta())[job_settings::kOnce.key] = "true";
  EXPECT_FALSE(is_revert_harmless({changed(kWeb), stable_}, {}));
}

TEST_F(StatelessRevert, DoesNotOverruleTheOwner) {
  schema::Job paused = changed(kWeb), down = changed(kWeb), stopped = changed(kWeb);
  (*paused.mutable_task_groups(kWeb)->mutable_meta())[job_settings::kRevert.key] = "off";
  down.set_stop(true);
  model::stop_group(*stopped.mutable_task_groups(kWeb));

  EXPECT_FALSE(is_revert_harmless({paused, stable_}, {}));
  EXPECT_FALSE(is_revert_harmless({changed(kWeb), down, stable_}, {}));
  EXPECT_FALSE(is_revert_harmless({stopped, stable_}, {}));
}

}  // namespace
}  // namespace steppe::server

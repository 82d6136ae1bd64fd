#include "agent/server/volumes/restore_repairs.h"

#include "agent/server/test_cluster.h"
#include "agent/server/volumes/former_moves.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/node_data.h"

namespace steppe::server {
namespace {

// The rows say that the volume "data" has moved from `here_` to `there_`.
class RestoreRepairs : public testing::Test {
 protected:
  RestoreRepairs() {
    cluster_.make_keys();
    here_ = cluster_.add_node("here");
    there_ = cluster_.add_node("there");

    move_ = volumes::move_from(here_, "default", "data", "old");
    move_.set_id("first");
    move_.set_status(volumes::kMoveComplete);
    move_.set_target_id("new");
    move_.set_target_node_id(there_);
    apply({put_move(move_), put_in_state(volume("old", here_), volumes::kMoved)});
  }

  static schema::HostVolume volume(const std::string& id, const std::string& node_id) {
    schema::HostVolume row;
    row.set_namespace_("default");
    row.set_id(id);
    row.set_name("data");
    row.set_node_id(node_id);
    return row;
  }

  void make_home_here() {
    schema::Home home;
    home.set_namespace_("default");
    home.set_job_id("db");
    home.set_name("db.g[0]");
    schema::HomeCopy& copy = *home.add_copies();
    copy.set_node_id(here_);
    copy.set_revision(1);
    schema::HomeData& data = *copy.add_data();
    data.set_kind(model::kHostVolume);
    data.set_name("data");
    data.set_volume_id("old");
    apply(volumes::home_writes(cluster_.snapshot(), home));
  }

  static schema::MoveAnswer record(volumes::CopyState state, const schema::VolumeMove& move) {
    schema::MoveAnswer answer;
    answer.add_records()->set_state(volumes::name_of(state));
    *answer.mutable_records(0)->mutable_move() = move;
    return answer;
  }

  io::Task<void> commit(MoveWrites writes) {
    VolumeContext context(cluster_.server->core());
    const auto written = co_await context.commit(std::move(writes));
    EXPECT_TRUE(written.ok());
  }
  void apply(MoveWrites writes) { cluster_.run(commit(std::move(writes))); }
  bool revives(const schema::MoveAnswer& records) {
    return !revived_volume_writes(cluster_.snapshot(), here_, records).empty();
  }

  TestCluster cluster_;
  std::string here_, there_;
  schema::VolumeMove move_;
};

TEST_F(RestoreRepairs, AStoredMoveWithoutAnIdEndsAndDeletesNothing) {
  EXPECT_TRUE(end_unrecorded_moves(cluster_.snapshot()).empty());

  const struct {
    const char *status, *leftover, *source, *target, *status_after, *source_after, *target_after;
  } rows[] = {{"running", "", "moving", "incoming", "failed", "unavailable", "moved"},
              {"failed", "to", "unavailable", "incoming", "failed", "unavailable", "moved"},
              {"complete", "from", "moved", "unavailable", "complete", "moved", "unavailable"}};
  for (const auto& row : rows) {
    const std::string from = std::string(row.status) + "-from", to = std::string(row.status) + "-to";
    schema::VolumeMove move = volumes::move_from("", "default", "data", from);
    move.set_target_id(to);
    move.set_status(row.status);
    move.set_delete_source(true);
    if (*row.leftover != '\0') move.set_leftover_id(std::string(row.status) + "-" + row.leftover);
    apply(
        {put_move(move), put_in_state(volume(from, here_), row.source), put_in_state(volume(to, there_), row.target)});

    apply(end_unrecorded_moves(cluster_.snapshot()));
    const state::Snapshot after = cluster_.snapshot();
    move = move_row(after, from).value();
    EXPECT_EQ(move.status(), row.status_after);
    EXPECT_EQ(move.source_node_id(), here_);
    EXPECT_FALSE(volumes::has_work_left(move) || move.delete_source());
    EXPECT_EQ(host_volume_row(after, from).value().state(), row.source_after);
    EXPECT_EQ(host_volume_row(after, to).value().state(), row.target_after);
    EXPECT_TRUE(end_unrecorded_moves(after).empty());
  }
}

TEST_F(RestoreRepairs, AVolumeThatCameBackByAForgottenMoveIsUsable) {
  schema::VolumeMove back = volumes::move_from(there_, "default", "data", "new");
  back.set_target_id("old");
  apply(revived_volume_writes(cluster_.snapshot(), here_, record(volumes::CopyState::kArrived, back)));

  EXPECT_FALSE(volumes::is_fenced(host_volume_row(cluster_.snapshot(), "old")->state()));
  EXPECT_FALSE(move_row(cluster_.snapshot(), "old"));
}

TEST_F(RestoreRepairs, ACopyWithoutARecordCountsOnlyAtItsHome) {
  EXPECT_FALSE(revives({}));
  make_home_here();
  EXPECT_TRUE(revives({}));
  EXPECT_FALSE(revives(record(volumes::CopyState::kMoved, move_)));
  EXPECT_FALSE(revives(record(volumes::CopyState::kIncoming, move_)));
}

TEST_F(RestoreRepairs, AHomeFollowsAMoveThatHasCompletedBeforeIt) {
  make_home_here();
  EXPECT_TRUE(overdue_home_writes(cluster_.snapshot(), here_, record(volumes::CopyState::kArrived, move_)).empty());

  const schema::MoveAnswer moved = record(volumes::CopyState::kMoved, move_);
  apply(overdue_home_writes(cluster_.snapshot(), here_, moved));
  EXPECT_EQ(volumes::homes_of_job(cluster_.snapshot(), "default", "db").at(0).copies(0).node_id(), there_);
  EXPECT_TRUE(overdue_home_writes(cluster_.snapshot(), here_, moved).empty());
}

}  // namespace
}  // namespace steppe::server

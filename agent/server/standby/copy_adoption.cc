#include "agent/server/standby/copy_adoption.h"

#include "agent/server/standby/standby_link.h"
#include "agent/server/volumes/move_writes.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/standby.h"

namespace steppe::server {

DataPlan CopyAdoption::plan(const state::Snapshot& snapshot, const std::string& node_id) {
  if (snapshot.restored_index() == 0 || adopted_.contains(node_id)) return {};

  const auto node = volumes::find_node(snapshot, node_id);
  if (!node || node->status() != state::NodeStatus::kReady) return {};
  if (!node_has_attribute(snapshot, node_id, volumes::kHasStandbyAttribute)) return {};
  return {DataOperation{DataOperation::Kind::kNote, "", std::bind_front(&CopyAdoption::adopt, this, node_id)}};
}

DataOperation::Done CopyAdoption::adopt(std::string node_id, std::stop_token stop) {
  StandbyLink link{context_, {}, "", std::move(stop)};
  schema::StandbyAnswer listed;
  STEPPE_CO_TRY_VOID(co_await link.order(node_id, volumes::standby_order::kList, listed));

  for (const schema::MomentManifest& moment : listed.moments()) {
    // With a row, the copy of an unknown job would be deleted. That job may yet be run again.
    link.instance = moment.instance();
    const state::Snapshot snapshot = context_.core.store.snapshot();
    if (!snapshot.job(link.instance.namespace_(), link.instance.job_id()) &&
        !snapshot.item(tables::kHomes, volumes::instance_key(link.instance)))
      continue;

    STEPPE_CO_TRY_VOID(co_await link.change_row([&](schema::Standby& row) {
      add_holder(row, node_id);
      if (row.moment().id() == moment.id() || (row.has_moment() && row.copied_at() >= moment.taken_at())) return;

      forget_complete_copy(row);
      row.set_node_id(node_id);
      row.set_node_name(name_of_node(snapshot, node_id));
      *row.mutable_moment() = moment;
      row.set_copied_at(moment.taken_at());
    }));
  }
  adopted_.insert(std::move(node_id));
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server

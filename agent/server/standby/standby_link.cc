#include "agent/server/standby/standby_link.h"

#include <algorithm>

#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/standby.h"

namespace steppe::server {
namespace {

constexpr Duration kStandbyCallLimit = std::chrono::seconds(30), kStandbyReleaseLimit = std::chrono::seconds(3);

}  // namespace

StandbyLink::Done StandbyLink::order(std::string node_id, const char* verb, schema::StandbyAnswer& answer,
                                     schema::StandbyOrder details) const {
  if (const Result<> current = state::check_floor(context.core.store.snapshot(), node_id); !current.ok())
    co_return Error(Code::kDenied, current.error().message());

  details.set_node_id(node_id);
  details.set_verb(verb);
  details.set_id(id);
  *details.mutable_instance() = instance;

  endpoint::Outcome<> done;
  do {
    answer.Clear();
    if (stop.stop_requested()) co_return Error(Code::kCancelled, "the copy was interrupted");
    done = co_await context.call_node(endpoint::Method::kClientStandby, details, answer, stop, kStandbyCallLimit);
  } while (done.ok() && answer.pending());

  if (done.ok() && answer.fault().empty()) co_return done;
  const Code refusal = answer.fault() == volumes::standby_fault::kInterrupted ? Code::kUnavailable : Code::kDenied;
  const Error error = done.ok() ? Error(refusal, answer.error()) : Error(done.error());
  co_return error.wrap("node " + node_for_people(context.core.store.snapshot(), node_id));
}

io::Task<void> StandbyLink::release(std::string node_id) const {
  schema::StandbyOrder order;
  order.set_node_id(std::move(node_id));
  order.set_verb(volumes::standby_order::kRelease);
  order.set_id(id);
  *order.mutable_instance() = instance;

  schema::StandbyAnswer unused;
  (void)co_await context.call_node(endpoint::Method::kClientStandby, order, unused, stop, kStandbyReleaseLimit);
}

StandbyLink::Done StandbyLink::change_row(std::function<void(schema::Standby&)> edit) const {
  const auto make = [&](const state::Snapshot& snapshot) -> endpoint::Outcome<DataDuty::Writes> {
    if (stop.stop_requested()) return Error(Code::kCancelled, "the copy was interrupted");
    auto stored = tables::kStandbys.find_or_new(snapshot, volumes::instance_key(instance));
    const std::string before = stored.row.SerializeAsString();
    *stored.row.mutable_instance() = instance;
    edit(stored.row);

    if (stored.row.SerializeAsString() == before) return DataDuty::Writes();
    return DataDuty::Writes{tables::kStandbys.put(stored.id, stored.row, stored.index)};
  };
  co_return co_await context.core.data.change(make);
}

std::string name_of_node(const state::Snapshot& snapshot, const std::string& node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return node ? std::string(node->name()) : node_id.substr(0, 8);
}

void add_holder(schema::Standby& standby, const std::string& node_id) {
  if (!std::ranges::contains(standby.node_ids(), node_id)) standby.add_node_ids(node_id);
}

void drop_holder(schema::Standby& standby, const std::string& node_id) {
  auto& ids = *standby.mutable_node_ids();
  ids.erase(std::remove(ids.begin(), ids.end(), node_id), ids.end());
  if (standby.node_id() == node_id) forget_complete_copy(standby);
}

void forget_complete_copy(schema::Standby& standby) {
  standby.clear_node_id();
  standby.clear_node_name();
  standby.clear_moment();
  standby.clear_copied_at();
  standby.clear_paused();
  standby.clear_sent_bytes();
  standby.clear_unchanged();
  standby.clear_damage();
}

}  // namespace steppe::server

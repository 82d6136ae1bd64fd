#include "agent/server/sweeper/ended_rows.h"

#include <algorithm>

#include "agent/schema/enrollment.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/assert.h"

namespace steppe::server {
namespace {

using Cause = state::RowEnd::Cause;
using state::ItemKind;
using state::ItemView;
using state::Snapshot;

bool member_exists(const Snapshot& snapshot, std::string_view id) {
  const auto member = tables::kMembers.find(snapshot, id);
  return member && !member->removed();
}

bool owner_exists(const Snapshot& snapshot, const ItemKind& table, const ItemView& item) {
  const state::RowOwners owners = table.owners(snapshot, item);
  const auto job_exists = [&](const state::JobName& job) { return snapshot.job(job.space, job.id).has_value(); };
  const auto node_exists = [&](const NodeId& node) { return snapshot.node(node).has_value(); };
  return std::ranges::any_of(owners.jobs, job_exists) || std::ranges::any_of(owners.nodes, node_exists);
}

bool may_precede_owner(const ItemKind& table) {
  const Cause cause = table.end.cause;
  return cause == Cause::kNode || cause == Cause::kAgent || cause == Cause::kParentRow ||
         table.name == tables::kJobGrants.name();
}

FoundRow found_row(const ItemKind& table, const ItemView& item) {
  return {&table, std::string(item.id()), item.modify_index()};
}

}  // namespace

bool has_ended(const Snapshot& snapshot, const ItemKind& table, const ItemView& item, WallTime now) {
  const state::RowEnd& end = table.end;
  switch (end.cause) {
    case Cause::kCluster:
    case Cause::kOwner:
    case Cause::kDuty: return false;
    case Cause::kJob:
    case Cause::kNode: return !owner_exists(snapshot, table, item);
    case Cause::kAgent: return !owner_exists(snapshot, table, item) && !snapshot.item(tables::kServers, item.id());
    case Cause::kMember: return !member_exists(snapshot, item.id());
    case Cause::kNamespace: {
      const std::string space = end.owner(item);
      return !space.empty() && space != "default" && !snapshot.item(tables::kNamespaces, space);
    }
    case Cause::kParentRow: {
      const std::string parent = end.owner(item);
      return !parent.empty() && !snapshot.item(end.name, parent);
    }
    case Cause::kExpiry: {
      const std::optional<WallTime> expiry = end.expiry(item);
      return expiry && *expiry <= now;
    }
  }
  assertion_failed("a table has an unknown end");
}

std::vector<FoundRow> rows_of_job(const Snapshot& snapshot, std::string_view job_key) {
  const size_t separator = job_key.find('\0');
  STEPPE_ASSERT(separator != std::string_view::npos);
  std::string with_slash(job_key);
  with_slash[separator] = '/';

  std::vector<FoundRow> rows;
  for (const ItemKind& table : tables::all()) {
    if (table.end.cause != Cause::kJob) continue;

    for (const std::string_view id : {job_key, std::string_view(with_slash)}) {
      if (const auto item = snapshot.item(table.name, id)) rows.push_back(found_row(table, *item));
    }
    state::each_item_below(snapshot, table.name, std::string(job_key) + '\0', [&](const ItemView& item) {
      rows.push_back(found_row(table, item));
      return true;
    });
  }
  return rows;
}

std::vector<FoundRow> ended_rows(const Snapshot& snapshot, uint64_t settled, WallTime now) {
  std::vector<FoundRow> rows;
  for (const ItemKind& table : tables::all()) {
    if (!table.end.is_swept()) continue;

    state::each_item_below(snapshot, table.name, "", [&](const ItemView& item) {
      const bool too_new = may_precede_owner(table) && item.modify_index() > settled;
      if (!too_new && has_ended(snapshot, table, item, now)) rows.push_back(found_row(table, item));
      return true;
    });
  }
  return rows;
}

std::vector<FoundRow> damaged_rows(const Snapshot& snapshot, uint64_t checked) {
  std::vector<FoundRow> rows;
  for (const ItemKind& table : tables::all()) {
    if (snapshot.item_index(table.name) <= checked) continue;

    state::each_item_below(snapshot, table.name, "", [&](const ItemView& item) {
      if (item.modify_index() > checked && !table.is_intact(item)) rows.push_back(found_row(table, item));
      return true;
    });
  }
  return rows;
}

}  // namespace steppe::server

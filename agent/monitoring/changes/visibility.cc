#include "agent/monitoring/changes/visibility.h"

#include <algorithm>

#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::changes {
namespace {

using endpoint::Capability;

bool may_see_in_namespace(const state::Snapshot& snapshot, const endpoint::Identity& reader,
                          const schema::Change& change) {
  const std::string& space = change.namespace_();
  if (!reader.allows(Capability::kReadJob, space)) return false;

  const auto may_list = [&](const std::string& path) {
    return reader.allows_variable(endpoint::VariableAccess::kList, space, path);
  };
  if (!std::ranges::all_of(change.variables(), may_list)) return false;

  const std::optional<std::string> start = tables::kNamespaceStarts.find(snapshot, space);
  return !start || change.time() >= parse_int(*start).value_or(0);
}

void hide_foreign_job(const endpoint::Identity& reader, schema::Change& change) {
  constexpr std::string_view kJob = "job ";
  const std::string_view actor = change.actor();
  if (!change.token().empty() || !actor.starts_with(kJob)) return;

  const std::string_view space = actor.substr(kJob.size(), actor.find('/') - kJob.size());
  if (!reader.allows(Capability::kReadJob, space)) change.set_actor("a job of another namespace");
}

}  // namespace

bool show_to(const state::Snapshot& snapshot, const endpoint::Identity& reader, const std::string& space,
             schema::Change& change) {
  if (space != "*" && space != change.namespace_()) return false;
  if (reader.allows(Capability::kManagement, {})) return true;

  if (change.namespace_().empty()) {
    const Capability needed = change.node_id().empty() ? Capability::kOperatorRead : Capability::kNodeRead;
    return change.kind() == "condition" && reader.allows(needed, {});
  }

  hide_foreign_job(reader, change);
  return may_see_in_namespace(snapshot, reader, change);
}

}  // namespace steppe::changes

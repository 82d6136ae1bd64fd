#include "agent/monitoring/changes/names.h"

#include "agent/changes/description.h"
#include "agent/schema/acl.pb.h"
#include "agent/schema/volumes.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::changes {
namespace {

std::string first_digits(std::string_view id) { return clipped(id.substr(0, 8)); }

void put_first(schema::Change& change, std::string_view name, std::string_view id) {
  std::string object;
  add_word(object, name);
  add_word(object, id);
  for (const std::string_view word : split(change.object(), ' ')) add_word(object, word);
  change.set_object(std::move(object));
}

template <class View>
void name_part_of_job(const std::optional<View>& part, const std::string& id, schema::Change& change) {
  if (part) {
    change.set_namespace_(std::string(part->ns()));
    change.set_job_id(clipped(part->job_id()));
  }
  put_first(change, change.job_id(), first_digits(id));
}

void name_object(const state::Snapshot& snapshot, const std::string& id, schema::Change& change) {
  const std::string& action = change.action();
  // A user may have typed a token's secret in the place of its id.
  if (action.starts_with("ACL.") && action.contains("Token")) {
    const auto token = tables::kAclTokens.find(snapshot, id);
    return token ? put_first(change, token->name(), first_digits(id)) : put_first(change, "unknown", "");
  }
  if (action == "Cluster.RevokeToken")
    return put_first(change, snapshot.item(tables::kJoinTokens, id) ? id : "unknown", "");

  if (const auto role = action.contains("Role") ? tables::kAclRoles.find(snapshot, id) : std::nullopt)
    return put_first(change, role->name(), "");
  if (const auto volume = action.starts_with("HostVolume.") ? tables::kHostVolumes.find(snapshot, id) : std::nullopt)
    return put_first(change, volume->name(), first_digits(id));
  put_first(change, Uuid::parse(id).ok() ? first_digits(id) : id, "");
}

}  // namespace

const std::string& Names::name_of_token(const state::Snapshot& snapshot, const std::string& accessor) {
  const uint64_t index = snapshot.item_index(tables::kAclTokens);
  if (accessor == accessor_ && index == tokens_index_) return name_;

  const schema::ACLToken token = tables::kAclTokens.find(snapshot, accessor).value_or(schema::ACLToken());
  name_ = clipped(token.login().empty() ? token.name() : token.login());
  accessor_ = accessor;
  tokens_index_ = index;
  return name_;
}

void Names::fill_in(const state::Snapshot& snapshot, schema::ChangeDraft& draft) {
  schema::Change& change = *draft.mutable_change();
  if (!draft.accessor_id().empty()) {
    const std::string& name = name_of_token(snapshot, draft.accessor_id());
    if (!name.empty()) change.set_actor(name);
    change.set_token(first_digits(draft.accessor_id()));
  }

  if (const std::string& id = draft.alloc_id(); !id.empty())
    name_part_of_job(snapshot.alloc(AllocId::parse(id).value_or(AllocId())), id, change);
  if (const std::string& id = draft.deployment_id(); !id.empty())
    name_part_of_job(snapshot.deployment(DeploymentId::parse(id).value_or(DeploymentId())), id, change);
  if (!draft.object_id().empty()) name_object(snapshot, draft.object_id(), change);

  for (const std::string& id : draft.node_ids()) {
    const auto node = snapshot.node(NodeId::parse(id).value_or(NodeId()));
    add_word(*change.mutable_object(), node ? std::string(node->name()) : first_digits(id));
    if (node) change.set_node_id(id);
  }

  draft.clear_alloc_id();
  draft.clear_deployment_id();
  draft.clear_object_id();
  draft.clear_node_ids();
}

}  // namespace steppe::changes

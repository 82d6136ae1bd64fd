#include "agent/state/tables/row_keys.h"

#include "agent/model/volume_owner.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"

namespace steppe::state {
namespace {

RowOwners owned_by_node(std::string_view id) {
  const Result<NodeId> node = NodeId::parse(id);
  return node.ok() ? RowOwners{.nodes = {*node}} : RowOwners();
}

}  // namespace

JobName JobName::of_key(std::string_view key) {
  const size_t cut = key.find('\0');
  const std::string_view rest = cut == std::string_view::npos ? std::string_view() : key.substr(cut + 1);
  return {std::string(key.substr(0, cut)), std::string(rest.substr(0, rest.find('\0')))};
}

std::string JobName::key() const { return job_key(space, id); }

RowOwners keyed_by::Job::owners(const Snapshot&, const ItemView& item) {
  if (!item.id().contains('\0')) return {};

  JobName job = JobName::of_key(item.id());
  if (job.id.empty()) job.id = model::owner_of_home("", item.id().substr(item.id().rfind('\0') + 1));
  return {.jobs = {std::move(job)}};
}

RowOwners keyed_by::JobPath::owners(const Snapshot&, const ItemView& item) {
  const std::string id(item.id());
  const size_t cut = id.find('/');
  if (cut == std::string::npos) return {};
  return {.jobs = {JobName{id.substr(0, cut), id.substr(cut + 1)}}};
}

RowOwners keyed_by::Node::owners(const Snapshot&, const ItemView& item) { return owned_by_node(item.id()); }

RowOwners keyed_by::ServiceSet::owners(const Snapshot& snapshot, const ItemView& item) {
  if (item.id().starts_with(kOfNode)) {
    const std::string_view rest = item.id().substr(kOfNode.size());
    return owned_by_node(rest.substr(0, rest.find('/')));
  }

  const Result<AllocId> id = AllocId::parse(item.id());
  const auto alloc = id.ok() ? snapshot.alloc(*id) : std::nullopt;
  if (!alloc) return {};
  return {.jobs = {JobName{std::string(alloc->ns()), std::string(alloc->job_id())}}, .nodes = {alloc->node_id()}};
}

RowOwners keyed_by::Member::owners(const Snapshot&, const ItemView& item) {
  const schema::ClusterMember member = tables::kMembers.decode_or_blank(item);
  RowOwners found;
  for (const std::string& id : member.node_ids()) {
    if (const Result<NodeId> node = NodeId::parse(id); node.ok()) found.nodes.push_back(*node);
  }
  return found;
}

RowOwners keyed_by::Repository::owners(const Snapshot&, const ItemView& item) {
  const schema::BackupRepository row = tables::kBackupRepositories.decode_or_blank(item);
  if (row.job_id().empty()) return {};
  return {.jobs = {JobName{row.namespace_(), row.job_id()}}};
}

}  // namespace steppe::state

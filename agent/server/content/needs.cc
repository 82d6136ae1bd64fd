#include "agent/server/content/needs.h"

#include <algorithm>
#include <format>
#include <functional>

#include "agent/fetch/artifact_plan.h"
#include "agent/fetch/registry/reference.h"
#include "agent/fleets/fleet.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/image_pins.h"
#include "agent/schema/backups.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/rows.h"

namespace steppe::content {
namespace {

// Returns the part of a pushed image's name that is the same on all nodes, if another part is not.
std::optional<std::string_view> fixed_part_of(std::string_view name) {
  const size_t variable = name.find("${");
  if (variable == std::string_view::npos || !name.starts_with(pushed_repository(""))) return std::nullopt;
  return name.substr(0, variable);
}

void for_each_version(const state::Snapshot& snapshot, std::string_view space, std::string_view job_id,
                      const std::function<void(const schema::Job&)>& visit) {
  std::set<uint64_t> versions;
  for (const state::JobVersionView& version : snapshot.job_versions(space, job_id)) {
    versions.insert(version.version());
    visit(version.decode());
  }

  for (const schema::Job& kept : tables::kDeviceVersions.list(snapshot, fleets::job_prefix(space, job_id))) visit(kept);

  // A device that was away may run a version that is no longer kept.
  for (const state::AllocView& alloc : snapshot.allocs_by_job(space, job_id, state::Incarnation::kCurrent)) {
    if (!alloc.terminal() && versions.insert(alloc.job().version()).second) visit(alloc.job().decode());
  }
}

std::set<std::string> names_in_all_versions(const state::Snapshot& snapshot, std::string_view space,
                                            std::string_view job_id) {
  std::set<std::string> names;
  for_each_version(snapshot, space, job_id, [&](const schema::Job& job) {
    std::ranges::move(names_in(job), std::inserter(names, names.end()));
  });
  return names;
}

bool has_artifact(const schema::Job& job, const std::string& digest) {
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    return std::ranges::any_of(
        group.tasks(), [&](const schema::Task& task) { return artifact_digests(job, group, task).contains(digest); });
  });
}

std::set<std::string> jobs_for_node(const state::Snapshot& snapshot, const state::NodeView& node,
                                    std::string_view space) {
  std::set<std::string> jobs;
  for (const state::AllocView& alloc : snapshot.allocs_by_node(node.id())) {
    if (alloc.ns() == space && !alloc.client_terminal()) jobs.emplace(alloc.job_id());
  }

  const std::string node_id = node.id().text();
  for (const schema::Standby& standby : tables::kStandbys.list(snapshot, std::string(space) + '\0')) {
    if (std::ranges::contains(standby.node_ids(), node_id)) jobs.insert(standby.instance().job_id());
  }

  for (const schema::VolumeMove& move : tables::kVolumeMoves.list(snapshot)) {
    if (move.status() != volumes::kMoveRunning || move.target_node_id() != node_id || move.space() != space) continue;
    const auto source = volumes::find_node(snapshot, move.source_node_id());
    if (!source) continue;
    for (const state::AllocView& alloc : snapshot.allocs_by_node(source->id())) {
      if (alloc.ns() == space && !alloc.terminal()) jobs.emplace(alloc.job_id());
    }
  }
  return jobs;
}

}  // namespace

std::vector<std::string> names_in(const schema::Job& job) {
  std::vector<std::string> names = model::images_of(job);
  for (model::MountedSeed& seed : model::seeds_of(job)) {
    if (is_artifact_source(seed.source)) names.push_back(std::move(seed.source));
  }
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const schema::TaskArtifact& artifact : task.artifacts()) {
        std::string source = model::with_fixed_variables(job, group, task, artifact.getter_source());
        if (is_artifact_source(source)) names.push_back(std::move(source));
      }
    }
  }
  return names;
}

Digests digests_named(const state::Snapshot& snapshot, std::string_view space, const std::string& name) {
  if (const auto artifact = ArtifactName::parse(name); artifact.ok()) return {artifact->digest};

  Digests digests;
  if (const auto fixed = fixed_part_of(name)) {
    for (const schema::ContentTag& tag : tables::kContentTags.list(snapshot, std::format("{}/{}", space, *fixed)))
      digests.insert(tag.digest());
    return digests;
  }

  const Result<registry::Reference> image = registry::Reference::parse(name);
  if (!image.ok()) return {};
  if (!image->digest.empty()) return {image->digest};
  const auto tag =
      tables::kContentTags.find(snapshot, tag_key(space, image->host + "/" + image->repository, image->tag));
  if (tag) digests.insert(tag->digest());
  return digests;
}

Digests with_references(const state::Snapshot& snapshot, std::string_view space, Digests roots) {
  std::vector<std::string> unread(roots.begin(), roots.end());
  while (!unread.empty()) {
    const auto blob = tables::kContentBlobs.find(snapshot, blob_key(space, unread.back()));
    unread.pop_back();
    if (!blob) continue;

    for (const std::string& digest : blob->references()) {
      if (roots.insert(digest).second) unread.push_back(digest);
    }
  }
  return roots;
}

std::map<std::string, std::set<std::string>> jobs_by_digest(const state::Snapshot& snapshot, std::string_view space) {
  std::map<std::string, std::set<std::string>> jobs;
  snapshot.each_job(std::string(space) + '\0', state::Order::kForward, [&](const state::JobView& job) {
    if (job.ns() != space) return false;
    const bool is_run = !job.parent_id().empty();
    if (is_run && job.status() == state::JobStatus::kDead) return true;

    for (const std::string& name : names_in_all_versions(snapshot, space, job.id())) {
      for (const std::string& digest : digests_named(snapshot, space, name))
        jobs[digest].emplace(is_run ? job.parent_id() : job.id());
    }
    return true;
  });
  return jobs;
}

std::set<std::string> names_for_node(const state::Snapshot& snapshot, const state::NodeView& node,
                                     std::string_view space) {
  std::set<std::string> names;
  for (const std::string& job : jobs_for_node(snapshot, node, space))
    names.merge(names_in_all_versions(snapshot, space, job));
  return names;
}

bool names_digest(const state::Snapshot& snapshot, std::string_view space, const std::set<std::string>& names,
                  const std::string& digest) {
  Digests roots;
  for (const std::string& name : names) roots.merge(digests_named(snapshot, space, name));
  return with_references(snapshot, space, std::move(roots)).contains(digest);
}

bool names_repository(const std::set<std::string>& names, std::string_view repository) {
  return std::ranges::any_of(names, [&](const std::string& name) {
    if (const auto fixed = fixed_part_of(name))
      return repository.starts_with(*fixed) || fixed->starts_with(std::string(repository) + ":");

    const Result<registry::Reference> image = registry::Reference::parse(name);
    return image.ok() && image->host + "/" + image->repository == repository;
  });
}

Digests artifact_digests(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task) {
  Digests digests;
  for (const schema::TaskArtifact& artifact : task.artifacts()) {
    for (const schema::ModelFile& file : artifact.model_pin().files()) digests.insert(file.digest());

    client::ArtifactFetcher::Request request{
        .source = model::with_fixed_variables(job, group, task, artifact.getter_source()), .mode = "any"};
    if (const auto upload = ArtifactName::parse(request.source); upload.ok()) digests.insert(upload->digest);

    // The address may depend on the node, while the checksum does not.
    if (const auto checksum = artifact.getter_options().find("checksum"); checksum != artifact.getter_options().end()) {
      request.source = "/file";
      request.options["checksum"] = model::with_fixed_variables(job, group, task, checksum->second);
    }
    const Result<client::ArtifactPlan> plan = client::ArtifactPlan::make(request);
    if (plan.ok() && plan->checksum_type == "sha256") digests.insert("sha256:" + plan->checksum);
  }
  return digests;
}

bool node_may_share(const state::Snapshot& snapshot, const state::NodeView& node, const schema::SharedFile& file) {
  const std::string& space = file.namespace_();
  const std::set<std::string> names = names_for_node(snapshot, node, space);
  const bool is_outside_layer = !file.repository().empty() && !file.repository().starts_with(pushed_repository(""));
  if (is_outside_layer) return names_repository(names, file.repository());
  if (names_digest(snapshot, space, names, file.digest())) return true;

  bool is_artifact = false;
  for (const std::string& job_id : jobs_for_node(snapshot, node, space)) {
    for_each_version(snapshot, space, job_id,
                     [&](const schema::Job& job) { is_artifact = is_artifact || has_artifact(job, file.digest()); });
  }
  return is_artifact && file.repository().empty();
}

}  // namespace steppe::content

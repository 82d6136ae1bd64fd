#include "agent/server/content/job_check.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/lib/content_names/content_names.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/content/needs.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::content {
namespace {

Result<> check_source(const state::Snapshot& snapshot, std::string_view space, const std::string& source) {
  if (is_local_path(source)) {
    return {Code::kInvalid,
            std::format("artifact \"{}\" is a file on your machine: `job run` uploads it with the job. Other "
                        "tools need the source that {} or the page Content gives",
                        source, CommandLine("content upload").in(space).quoted())};
  }
  if (!is_artifact_source(source) || source.contains("${")) return {};

  STEPPE_TRY(const ArtifactName name, ArtifactName::parse(source));
  const auto blob = find_blob(snapshot, space, "", name.digest);
  if (blob && !blob->missing()) return {};
  return {Code::kInvalid,
          std::format("namespace {} has no upload of artifact {} with the digest {}: upload it with "
                      "{}",
                      space, name.file_name, name.digest, CommandLine("content upload").in(space).quoted())};
}

Result<> check_architecture(const state::Snapshot& snapshot, const schema::Job& job, const std::string& wanted) {
  const std::string pool = job.node_pool().empty() ? "default" : job.node_pool();
  std::set<std::string> present;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& view) {
    if (pool != "all" && view.pool() != pool) return true;
    const schema::Node node = view.decode();
    if (const auto found = node.attributes().find("cpu.arch"); found != node.attributes().end())
      present.insert(found->second);
    return !present.contains(wanted);
  });

  if (present.empty() || present.contains(wanted)) return {};
  return {Code::kInvalid,
          std::format("its program is built for {}, and the nodes of pool {} are {}: build it for those", wanted, pool,
                      join({present.begin(), present.end()}, " and "))};
}

Result<> check_task(const state::Snapshot& snapshot, std::string_view space, const schema::Job& job,
                    const schema::Task& task) {
  bool has_upload = false;
  for (const schema::TaskArtifact& artifact : task.artifacts()) {
    STEPPE_TRY_VOID(check_source(snapshot, space, artifact.getter_source()));
    has_upload = has_upload || is_artifact_source(artifact.getter_source());
  }

  for (const schema::Constraint& constraint : task.constraints()) {
    if (has_upload && constraint.l_target() == kArchitectureAttribute && constraint.operand() == "=")
      STEPPE_TRY_VOID(check_architecture(snapshot, job, constraint.r_target()));
  }
  return {};
}

}  // namespace

Result<> check_artifacts(const state::Snapshot& snapshot, std::string_view space, const schema::Job& job) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      if (!task.artifacts().empty())
        STEPPE_TRY_VOID(check_task(snapshot, space, job, task).wrap(std::format("task \"{}\"", task.name())));
    }
  }
  return {};
}

std::vector<std::string> warnings_of_missing(const state::Snapshot& snapshot, const schema::Job& job) {
  const std::string& space = job.namespace_();
  const auto is_missing = [&](const std::string& digest) {
    const auto blob = tables::kContentBlobs.find(snapshot, blob_key(space, digest));
    return !blob || blob->missing();
  };

  std::vector<std::string> warnings;
  const std::vector<std::string> names = names_in(job);
  for (const std::string& name : std::set(names.begin(), names.end())) {
    if (!is_artifact_source(name) && !name.starts_with(pushed_repository(""))) continue;
    if (std::ranges::none_of(with_references(snapshot, space, digests_named(snapshot, space, name)), is_missing))
      continue;
    warnings.push_back(
        std::format("no server has all of {}, so only a node that kept it can start it: push it again", name));
  }
  return warnings;
}

}  // namespace steppe::content

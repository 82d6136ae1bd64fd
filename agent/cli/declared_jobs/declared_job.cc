#include "agent/cli/declared_jobs/declared_job.h"

#include <algorithm>
#include <memory>

#include "agent/lib/content_names/content_names.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/pinned_image.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli::declared {

DeclaredJob& job_of(const Object& wanted) { return *std::any_cast<const std::shared_ptr<DeclaredJob>&>(wanted.data); }

std::string job_route(const std::string& id) { return "/v1/job/" + http::percent_encode(id); }

io::Task<Result<std::optional<schema::Job>>> fetch_job(Context& context, JobName name) {
  schema::Job job;
  const Result<> got = co_await context.get_into(job_route(name.id), in_space(name.space), &job);
  if (got.ok()) co_return std::optional(std::move(job));
  if (got.error().code() == Code::kNotFound) co_return std::optional<schema::Job>();
  co_return got.error();
}

io::Task<Result<schema::JobSubmission>> fetch_submission(Context& context, const schema::Job& job) {
  http::Query query = in_space(job.namespace_());
  query.add("version", std::to_string(job.version()));

  schema::JobSubmission submission;
  const Result<> got = co_await context.get_into(job_route(job.id()) + "/submission", std::move(query), &submission);
  if (!got.ok() && got.error().code() != Code::kNotFound) co_return got.error();
  co_return submission;
}

io::Task<Result<Objects>> list_jobs(Session& session) {
  Objects objects;
  std::string next;
  do {
    http::Query query = in_space("*");
    query.add("per_page", "2000");
    if (!next.empty()) query.add("next_token", next);
    schema::JobListReply reply;
    STEPPE_CO_TRY_VOID(co_await session.context.get_into("/v1/jobs", std::move(query), &reply, "Jobs"));
    next = session.context.next_token();

    for (const schema::JobListStub& job : reply.jobs()) {
      if (!job.parent_id().empty()) continue;
      objects.push_back({.space = job.namespace_(),
                         .name = job.id(),
                         .index = job.job_modify_index(),
                         .create_index = job.create_index()});
    }
  } while (!next.empty());
  co_return objects;
}

std::vector<Key> needs_of_job(const schema::Job& job) {
  std::vector<Key> needs{{"namespace", "", job.namespace_()}};
  if (!job.node_pool().empty()) needs.push_back({"node pool", "", job.node_pool()});

  for (const schema::TaskGroup& group : job.task_groups()) {
    if (std::string address = model::floating_address_of(group); !address.empty())
      needs.push_back({"floating address", "", std::move(address)});
  }
  return needs;
}

bool awaits_its_needs(const Session& session, const schema::Job& job) {
  return std::ranges::any_of(needs_of_job(job), [&](const Key& need) {
    return session.to_create.contains(need) || session.to_update.contains(need);
  });
}

std::vector<std::string> content_of(const schema::Job& job) {
  std::set<std::string> sources;
  for (const model::MountedSeed& seed : model::seeds_of(job)) sources.insert(seed.source);
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      sources.insert(model::image_of(task));
      for (const schema::TaskArtifact& artifact : task.artifacts()) sources.insert(artifact.getter_source());
    }
  }

  std::erase_if(sources, [](const std::string& source) {
    return !content::is_artifact_source(source) && !source.starts_with(content::pushed_repository(""));
  });
  return {sources.begin(), sources.end()};
}

}  // namespace steppe::cli::declared

#include "agent/server/jobs/model_pinning.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/model/equality.h"
#include "agent/model/hub/model_files.h"
#include "agent/model/image_pins.h"
#include "agent/model/interpolate.h"
#include "agent/model/update_kind.h"
#include "agent/server/jobs/tag_lookups.h"
#include "agent/server/rights/task_rules.h"

namespace steppe::server {
namespace {

constexpr size_t kMaxModelLookups = 16;

std::string about_model(const schema::Task& task, const schema::TaskArtifact& artifact, std::string_view what) {
  return std::format("task \"{}\": model {} {}", task.name(), artifact.getter_source(), what);
}

struct FormerModel {
  const schema::ModelPin* pin = nullptr;
  bool has_same_revision = false;
};

// A task or a group that was renamed finds its model elsewhere in the job.
FormerModel former_model(const schema::Job& before, const schema::TaskGroup& own_group, const schema::Task& own_task,
                         const hub::ModelSource& wanted) {
  FormerModel best;
  int best_rank = -1;
  for (const schema::TaskGroup& group : before.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const schema::TaskArtifact& artifact : task.artifacts()) {
        if (!artifact.has_model_pin()) continue;
        const Result<hub::ModelSource> source = hub::ModelSource::parse(artifact);
        if (!source.ok() || source->selection != wanted.selection) continue;

        const bool is_same = source->revision == wanted.revision;
        const bool fits = is_same || artifact.model_pin().commit() == wanted.revision;
        const bool is_own = group.name() == own_group.name() && task.name() == own_task.name();
        const int rank = (fits ? 2 : 0) + (is_own ? 1 : 0);
        if (rank <= best_rank) continue;
        best = {&artifact.model_pin(), is_same};
        best_rank = rank;
      }
    }
  }
  return best;
}

// Validation has found the task's `secret` block.
Result<TokenPlace> place_of_token(const state::Snapshot& snapshot, const schema::Job& job,
                                  const schema::TaskGroup& group, const schema::Task& task,
                                  const hub::TokenReference& token) {
  const bool has_runs = job.has_periodic() || job.has_parameterized_job();
  const std::string& owner = job.parent_id().empty() ? job.id() : job.parent_id();
  const auto resolve = [&](const std::string& text) {
    return model::replace_tokens(model::with_fixed_variables(job, group, task, text), [&](std::string_view name) {
      return name == (has_runs ? "NOMAD_JOB_PARENT_ID" : "NOMAD_JOB_ID") ? std::optional(job.id()) : std::nullopt;
    });
  };

  const schema::Secret& block = *std::ranges::find(task.secrets(), token.block, &schema::Secret::name);
  TokenPlace place{.space = job.namespace_(), .path = resolve(block.path()), .item = token.item};
  place.path.erase(0, place.path.find_first_not_of('/'));
  place.path.erase(place.path.find_last_not_of('/') + 1);
  if (const auto named = block.config().find("namespace");
      named != block.config().end() && !named->second.text().empty())
    place.space = resolve(named->second.text());
  if (place.path.contains("${") || place.space.contains("${"))
    return Error(Code::kInvalid, std::format("the path of secret \"{}\" depends on the allocation", token.block));

  const rights::TaskRules rules(rights::policies_of_job(snapshot, job.namespace_(), owner),
                                {job.namespace_(), owner, group.name(), task.name(), ""});
  place.task_may_read = rules.standing({.space = place.space, .name = place.path}) == rights::Standing::kHeld;
  return place;
}

}  // namespace

struct ModelPinning::Context {
  const state::Snapshot& snapshot;
  const schema::JobRegisterRequest& request;
  std::optional<schema::Job> before = {};  // is decoded for the first model
  std::optional<LookupNodes> nodes = {};
  std::map<std::string, size_t> asked = {};  // the questions by their text
};

endpoint::Outcome<ModelPinning> ModelPinning::begin(const state::Snapshot& snapshot,
                                                    const schema::JobRegisterRequest& request, schema::Job& job) {
  ModelPinning pinning;
  pinning.is_plan_ = !request.has_job();
  Context context{snapshot, request};
  for (int group = 0; group < job.task_groups_size(); ++group) {
    for (int task = 0; task < job.task_groups(group).tasks_size(); ++task) {
      for (int artifact = 0; artifact < job.task_groups(group).tasks(task).artifacts_size(); ++artifact)
        STEPPE_TRY_VOID(pinning.add(context, job, {group, task, artifact}));
    }
  }
  return pinning;
}

endpoint::Outcome<> ModelPinning::add(Context& context, schema::Job& job, Subject subject) {
  const schema::TaskGroup& group = job.task_groups(subject.group);
  schema::Task& task = *job.mutable_task_groups(subject.group)->mutable_tasks(subject.task);
  schema::TaskArtifact& artifact = *task.mutable_artifacts(subject.artifact);
  const bool came_with_pin = artifact.has_model_pin();
  artifact.clear_model_pin();
  if (!hub::is_model(artifact)) return {};
  STEPPE_TRY(const hub::ModelSource source, hub::ModelSource::parse(artifact));

  if (!context.before) {
    const auto existing = context.snapshot.job(job.namespace_(), job.id());
    context.before = existing ? existing->decode() : schema::Job();
  }
  const FormerModel former = former_model(*context.before, group, task, source);

  // `job redeploy` sends the stored job. `cluster apply` sends a file, and names a task only for its new image.
  const auto is_it = [&](const auto& named) { return named.group() == group.name() && named.task() == task.name(); };
  const bool is_redeployed = came_with_pin && std::ranges::any_of(context.request.redeploy(), is_it);
  const bool is_kept = former.has_same_revision && context.request.keep_images() && !is_redeployed;
  if (former.pin != nullptr && (is_kept || former.pin->commit() == source.revision)) {
    *artifact.mutable_model_pin() = *former.pin;
    return {};
  }

  ModelQuestion question;
  question.request.mutable_query()->set_namespace_(job.namespace_());
  schema::TaskArtifact& asked = *question.request.mutable_artifact();
  asked.set_getter_source(artifact.getter_source());
  *asked.mutable_getter_options() = artifact.getter_options();
  if (former.pin != nullptr) {
    subject.last = *former.pin;
    subject.has_same_revision = former.has_same_revision;
    asked.mutable_model_pin()->set_commit(former.pin->commit());
  }

  std::string text = model::encoded(question.request);
  if (source.token) {
    Result<TokenPlace> place = place_of_token(context.snapshot, job, group, task, *source.token);
    if (!place.ok())
      return endpoint::bad_request(about_model(task, artifact, "cannot be looked up: " + place.error().message()));
    text += std::format("\n{}\n{}\n{}", place->space, place->path, place->task_may_read);
    question.token = *std::move(place);
  }

  const auto [known, is_new] = context.asked.try_emplace(text, questions_.size());
  subject.question = known->second;
  subjects_.push_back(std::move(subject));
  if (!is_new) return {};
  if (questions_.size() == kMaxModelLookups)
    return endpoint::bad_request(std::format("a job may have at most {} different models", kMaxModelLookups));

  if (!context.nodes) context.nodes.emplace(context.snapshot, job);
  for (auto& [node, alloc] : context.nodes->for_task(group, task, LookupNodes::Need::kAny))
    question.nodes.push_back(std::move(node));
  questions_.push_back(std::move(question));
  return {};
}

endpoint::Outcome<> ModelPinning::settle(const Subject& subject, schema::Job& job, Report& report) const {
  schema::Task& task = *job.mutable_task_groups(subject.group)->mutable_tasks(subject.task);
  schema::TaskArtifact& artifact = *task.mutable_artifacts(subject.artifact);
  const schema::ModelLookupReply& answer = questions_[subject.question].answer;

  const bool has_moved = !subject.last || answer.pin().commit() != subject.last->commit();
  const schema::ModelPin& found = has_moved ? answer.pin() : *subject.last;
  const Result<> usable = answer.has_pin() ? hub::check_pin(found) : Error(Code::kUnavailable, answer.failure());
  if (!usable.ok()) {
    std::string fault = "was not looked up: " + usable.error().message();
    if (subject.last && subject.has_same_revision) {
      fault += std::format(". To deploy the files that the job has, name the revision @{}", subject.last->commit());
      *artifact.mutable_model_pin() = *subject.last;
    }
    if (!is_plan_) return endpoint::rpc_error(about_model(task, artifact, fault));
    report.warnings.push_back(about_model(task, artifact, fault));
    return {};
  }

  *artifact.mutable_model_pin() = found;
  if (!has_moved || !subject.has_same_revision) return {};

  schema::MovedImage& moved = report.moved.emplace_back();
  moved.set_group(job.task_groups(subject.group).name());
  moved.set_task(task.name());
  moved.set_image(artifact.getter_source());
  moved.set_digest(found.commit());
  return {};
}

endpoint::Outcome<ModelPinning::Report> ModelPinning::finish(schema::Job& job) const {
  Report report;
  for (const Subject& subject : subjects_) STEPPE_TRY_VOID(settle(subject, job, report));
  return report;
}

}  // namespace steppe::server

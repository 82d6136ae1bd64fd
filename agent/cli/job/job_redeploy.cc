// `job redeploy`: pins each image to the digest that its tag has now, in a new version of the job. The servers do that
// for a task that they have pinned or that has a model. For any other the digest is written into the image's name.
#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/job/commands.h"
#include "agent/model/pinned_image.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::cli {
namespace {

// What the nodes say of one task.
struct Running {
  std::string alloc_id;  // of the job's current version, on a node that answers
  std::set<std::string> names;
  std::map<std::string, int> digests;  // how many allocations have each; "" stands for unknown

  std::string usual_digest() const {
    const auto weight = [](const auto& entry) { return entry.first.empty() ? 0 : entry.second; };
    return std::ranges::max_element(digests, {}, weight)->first;
  }
};

// The running allocations of the group, and its newest one if none of that one's version runs.
std::vector<const schema::AllocListStub*> allocs_to_ask(const schema::AllocListReply& all, const std::string& group) {
  std::vector<const schema::AllocListStub*> running;
  const schema::AllocListStub* newest = nullptr;
  for (const schema::AllocListStub& alloc : all.allocations()) {
    if (alloc.task_group() != group) continue;
    if (alloc.client_status() == "running" && alloc.desired_status() == "run") running.push_back(&alloc);
    if (newest == nullptr || alloc.create_index() > newest->create_index()) newest = &alloc;
  }

  if (newest != nullptr &&
      std::ranges::none_of(running, [&](const auto* alloc) { return alloc->job_version() >= newest->job_version(); }))
    running.push_back(newest);
  return running;
}

class Redeployment {
 public:
  Redeployment(Context& context, const Flags& flags, const JobName& name)
      : context_(context),
        flags_(flags),
        path_("/v1/job/" + http::percent_encode(name.id)),
        query_(in_space(name.space)) {}

  // Whether any image may have changed.
  io::Task<Result<bool>> pin_images() {
    STEPPE_CO_TRY_VOID(co_await context_.get_into(path_, query_, &job_));
    if (job_.stop()) co_return Error(Code::kInvalid, "the job is stopped");
    STEPPE_CO_TRY_VOID(co_await context_.get_into(path_ + "/allocations", query_, &allocs_, "Allocations"));

    bool found = false;
    for (schema::TaskGroup& group : *job_.mutable_task_groups()) {
      for (schema::Task& task : *group.mutable_tasks()) {
        if (!chosen("group", group.name()) || !chosen("task", task.name())) continue;
        const bool has_model = std::ranges::any_of(task.artifacts(), &schema::TaskArtifact::has_model_pin);
        if (task.has_image_pin() || has_model) {
          schema::TaskOfGroup& named = *request_.add_redeploy();
          named.set_group(group.name());
          named.set_task(task.name());
          found = true;
        }
        if (task.has_image_pin() || group.count() == 0 || !model::has_tag(model::image_of(task))) continue;

        Result<bool> pinned = co_await pin_task(group.name(), task);
        if (!pinned.ok()) co_return std::move(pinned).wrap(std::format("task \"{}\"", task.name()));
        found = true;
        has_new_text_ = has_new_text_ || *pinned;
      }
    }

    if (!found) co_return Error(Code::kNotFound, "no such task names a container image by a tag, or a model");
    co_return has_new_text_ || !request_.redeploy().empty();
  }

  // Fails if the job was changed meanwhile.
  io::Task<Result<schema::JobRegisterReply>> submit() {
    request_.set_enforce_index(true);
    request_.set_job_modify_index(job_.job_modify_index());
    request_.set_keep_images(true);
    if (!has_new_text_) co_await add_source();

    schema::Job& job = *request_.mutable_job() = job_;
    job.clear_version_tag();
    job.set_stable(false);
    // What was hidden from us may not replace what the server has.
    job.clear_consul_token();
    job.clear_vault_token();
    job.clear_nomad_token_id();

    schema::JobRegisterReply reply;
    STEPPE_CO_TRY_VOID(co_await context_.put_into("/v1/jobs", query_, request_, &reply));
    co_return reply;
  }

 private:
  // The servers may not have kept it.
  io::Task<void> add_source() {
    http::Query query = query_;
    query.add("version", std::to_string(job_.version()));
    schema::JobSubmission source;
    const Result<> got = co_await context_.get_into(path_ + "/submission", std::move(query), &source);
    if (got.ok()) *request_.mutable_submission() = std::move(source);
  }

  bool chosen(std::string_view flag, const std::string& name) const { return flags_.text(flag, name) == name; }

  io::Task<Running> ask_nodes(const std::string& group, const std::string& task) {
    Running out;
    for (const schema::AllocListStub* alloc : allocs_to_ask(allocs_, group)) {
      schema::AllocImagesReply reply;
      const Result<> got =
          co_await context_.get_into("/v1/client/allocation/" + alloc->id() + "/images", query_, &reply);
      if (alloc->job_version() != job_.version() || !got.ok()) {
        ++out.digests[""];
        continue;
      }

      const schema::ContainerImage& image = (*reply.mutable_tasks())[task];
      out.alloc_id = alloc->id();
      if (!image.name().empty()) out.names.insert(image.name());
      ++out.digests[image.digest()];
    }
    co_return out;
  }

  io::Task<Result<bool>> pin_task(const std::string& group, schema::Task& task) {
    const std::string image = model::image_of(task), tag = model::without_digest(image);
    const Running running = co_await ask_nodes(group, task.name());
    if (running.alloc_id.empty())
      co_return Error(Code::kNotFound, "no node that answers has an allocation of the job's current version");
    if (running.names.size() > 1 || tag.contains("${attr.") || tag.contains("${node.") || tag.contains("${meta."))
      co_return Error(Code::kInvalid, "its image depends on the node, so no one digest fits: choose others with -task");

    schema::AllocPullTagRequest request;
    request.set_task(task.name());
    schema::ContainerImageReply reply;
    const std::string path = "/v1/client/allocation/" + running.alloc_id + "/pull-tag";
    STEPPE_CO_TRY_VOID(co_await context_.put_into(path, query_, request, &reply));

    const std::string& digest = reply.image().digest();
    const bool pinned = image != tag;
    if (pinned ? image.ends_with("@" + digest) : running.digests.size() == 1 && running.digests.contains(digest)) {
      context_.ui().line(printable(std::format("Task \"{}\": {} has not moved", task.name(), tag)));
      co_return false;
    }

    if (!pinned && running.usual_digest().empty())
      context_.ui().warn("The digest that runs now is not known, so a revert returns to the tag");
    model::pin_image(task, digest, running.usual_digest());
    context_.ui().line(printable(std::format("Task \"{}\": {}", task.name(), model::image_of(task))));
    co_return true;
  }

  Context& context_;
  const Flags& flags_;
  const std::string path_;
  const http::Query query_;
  schema::Job job_;
  schema::AllocListReply allocs_;
  schema::JobRegisterRequest request_;
  bool has_new_text_ = false;
};

}  // namespace

void tell_moved_images(Context& context, const schema::JobRegisterReply& reply) {
  for (const schema::MovedImage& moved : reply.moved_images()) {
    if (moved.held()) continue;
    context.ui().line(
        printable(std::format("Task \"{}\": {} has moved to {}", moved.task(), moved.image(), moved.digest())));
  }
}

io::Task<int> job_redeploy(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  const Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());

  Redeployment redeployment(context, flags, *name);
  const Result<bool> changed = co_await redeployment.pin_images();
  if (!changed.ok()) co_return fail(context, "looking up the job's images", changed.error());
  if (!*changed) co_return 0;

  const Result<schema::JobRegisterReply> reply = co_await redeployment.submit();
  if (!reply.ok()) co_return fail(context, "submitting job", reply.error());
  if (reply->unchanged()) {
    context.ui().line("No tag has moved, so the job has no new version");
    co_return 0;
  }

  tell_moved_images(context, *reply);
  const std::string& eval_id = reply->eval_id();
  if (!flags.on("detach") && !eval_id.empty()) co_return co_await monitor_eval(context, eval_id, flags.on("verbose"));

  context.ui().line("Job registration successful" + (eval_id.empty() ? "" : "\nEvaluation ID: " + eval_id));
  co_return 0;
}

}  // namespace steppe::cli

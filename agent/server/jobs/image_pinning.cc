#include "agent/server/jobs/image_pinning.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/fetch/registry/reference.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/equality.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/image_volumes.h"
#include "agent/model/image_pins.h"
#include "agent/model/pinned_image.h"
#include "agent/model/update_kind.h"
#include "agent/schema/job.pb.h"
#include "agent/server/content/rows.h"
#include "agent/server/jobs/tag_lookups.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/volumes/homes.h"

namespace steppe::server {
namespace {

bool is_same_image(std::string_view one, std::string_view other) {
  const auto first = registry::Reference::parse(one), second = registry::Reference::parse(other);
  return first.ok() && second.ok() && *first == *second;
}

bool forces_pull(const schema::Task& task) {
  const auto found = task.config().find("force_pull");
  return found != task.config().end() && (found->second.boolean() || found->second.text() == "true");
}

// Goes by the job's text, which also covers a home that is not claimed yet. Only homes tell of an image's volumes.
bool task_has_home(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group,
                   const schema::Task& task) {
  schema::TaskGroup alone;
  *alone.mutable_ephemeral_disk() = group.ephemeral_disk();
  *alone.mutable_volumes() = group.volumes();
  *alone.add_tasks() = task;

  const auto is_home = [&](const model::GroupData& data) {
    return data.writable && model::is_lasting(job, group, data);
  };
  if (job.type() != "service") return false;
  if (std::ranges::any_of(model::group_data(alone), is_home)) return true;
  if (!model::keeps_image_volumes(job)) return false;

  const auto is_of_image = [&](const schema::HomeData& data) {
    const std::optional<model::GroupData> mount = model::image_volume_data(job, alone, data.name());
    return mount && is_home(*mount);
  };
  return std::ranges::any_of(volumes::homes_of_job(snapshot, job.namespace_(), job.id()),
                             [&](const schema::Home& home) {
                               return !home.copies().empty() && std::ranges::any_of(home.copies(0).data(), is_of_image);
                             });
}

struct FormerImage {
  std::optional<schema::ImagePin> pin = {};
  bool is_unpinned = false;
};

// A task that was renamed finds its image in the group. `job redeploy` may have written the digest into the name.
FormerImage former_image(const schema::Job& before, const std::string& group_name, const std::string& task_name,
                         const std::string& image) {
  const schema::TaskGroup* group = model::find_group(before, group_name);
  if (group == nullptr) return {};

  FormerImage found;
  for (const schema::Task& task : group->tasks()) {
    const std::string written = model::with_fixed_variables(before, *group, task, model::image_of(task));
    if (!model::has_tag(written) || !is_same_image(model::without_digest(written), image)) continue;

    found = {.is_unpinned = !task.has_image_pin() && !written.contains('@')};
    if (!found.is_unpinned) found.pin = task.image_pin();
    if (found.pin && written.contains('@')) found.pin->set_digest(written.substr(written.find('@') + 1));
    if (found.pin) found.pin->set_image(image);
    if (task.name() == task_name) break;
  }
  return found;
}

// Returns whether a variable is left.
bool replace_fixed_variables(schema::Value& value, const std::function<std::string(std::string_view)>& replace) {
  bool is_left = false;
  if (value.has_text()) {
    value.set_text(replace(value.text()));
    is_left = value.text().contains("${");
  } else if (value.has_list()) {
    for (schema::Value& item : *value.mutable_list()->mutable_items())
      is_left = replace_fixed_variables(item, replace) || is_left;
  } else if (value.has_object()) {
    auto& fields = *value.mutable_object()->mutable_fields();
    for (auto& [key, item] : fields) is_left = replace_fixed_variables(item, replace) || is_left;
    if (is_left) {
      fields.erase("username");
      fields.erase("password");
    }
  }
  return is_left;
}

schema::TagLookupReply look_up_pushed(const state::Snapshot& snapshot, const std::string& space,
                                      const registry::Reference& name) {
  const std::string& reference = name.digest.empty() ? name.tag : name.digest;
  const auto blob = content::find_blob(snapshot, space, name.host + "/" + name.repository, reference);

  schema::TagLookupReply found;
  if (blob) found.set_digest(blob->digest());
  else
    found.set_failure(std::format("namespace \"{}\" has no such image: {} or `docker push` stores it", space,
                                  CommandLine("container image push").in(space).quoted()));
  return found;
}

std::string about_task(const schema::Task& task, std::string_view image, std::string_view what) {
  return std::format("task \"{}\": image {} {}", task.name(), image, what);
}

}  // namespace

struct ImagePinning::Context {
  const state::Snapshot& snapshot;
  const schema::JobRegisterRequest& request;
  const bool pins = cluster_settings::kPinImages.is_on(snapshot);
  std::optional<schema::Job> before = {};  // is decoded for the first container task
  std::optional<LookupNodes> nodes = {};
  std::map<std::string, size_t> asked = {};  // the questions by their text
};

endpoint::Outcome<ImagePinning> ImagePinning::begin(const state::Snapshot& snapshot,
                                                    const schema::JobRegisterRequest& request, schema::Job& job) {
  ImagePinning pinning;
  Context context{snapshot, request};
  for (int group = 0; group < job.task_groups_size(); ++group) {
    for (int task = 0; task < job.task_groups(group).tasks_size(); ++task)
      STEPPE_TRY_VOID(pinning.add(context, job, group, task));
  }

  if (std::ranges::count_if(pinning.subjects_, &Subject::is_redeployed) < request.redeploy_size())
    return endpoint::bad_request("Redeploy must name tasks whose image has one tag for all nodes, each once");
  return pinning;
}

endpoint::Outcome<> ImagePinning::add(Context& context, schema::Job& job, int group_index, int task_index) {
  const schema::TaskGroup& group = job.task_groups(group_index);
  schema::Task& task = *job.mutable_task_groups(group_index)->mutable_tasks(task_index);
  task.clear_image_pin();

  const std::string image = model::with_fixed_variables(job, group, task, model::image_of(task));
  const bool has_variable = image.contains("${");
  if (has_variable && context.pins && !image.contains('@'))
    warnings_.push_back(about_task(task, image, "is not pinned: its name depends on the node or the allocation"));
  const Result<registry::Reference> name = registry::Reference::parse(image);
  if (has_variable || !name.ok()) return {};

  if (!context.before) {
    const auto existing = context.snapshot.job(job.namespace_(), job.id());
    context.before = existing ? existing->decode() : schema::Job();
  }
  FormerImage former = former_image(*context.before, group.name(), task.name(), image);
  const auto is_it = [&](const auto& named) { return named.group() == group.name() && named.task() == task.name(); };
  Subject subject{.group = group_index,
                  .task = task_index,
                  .image = image,
                  .last = std::move(former.pin),
                  .ran_unpinned = former.is_unpinned,
                  .is_redeployed = std::ranges::any_of(context.request.redeploy(), is_it),
                  .follows_tag = forces_pull(task)};
  subject.is_held = !subject.is_redeployed && !subject.follows_tag && task_has_home(context.snapshot, job, group, task);

  const bool is_pushed = name->host == content::kRegistryHost;
  if (is_pushed) subject.answer = look_up_pushed(context.snapshot, job.namespace_(), *name);
  if (is_pushed && subject.answer.digest().empty()) {
    registry::Reference last = *name;
    if (subject.last) last.digest = subject.last->digest();
    if (look_up_pushed(context.snapshot, job.namespace_(), last).digest().empty())
      return endpoint::bad_request(about_task(task, image, "cannot be used: " + subject.answer.failure()));
  }
  if (!name->digest.empty()) return {};

  if (context.request.keep_images() && !subject.is_redeployed && (subject.last || !is_pushed)) {
    if (subject.last) *task.mutable_image_pin() = *subject.last;
  } else if (is_pushed || context.pins || subject.is_redeployed) {
    if (!is_pushed) ask_node(context, job, subject);
    subjects_.push_back(std::move(subject));
  } else if (subject.last) {
    warnings_.push_back(about_task(task, image,
                                   "loses its digest, so a node may start an older image: `steppe container settings "
                                   "-pin-images` lets each version keep one"));
  }
  return {};
}

void ImagePinning::ask_node(Context& context, const schema::Job& job, Subject& subject) {
  const schema::TaskGroup& group = job.task_groups(subject.group);
  const schema::Task& task = group.tasks(subject.task);

  TagQuestion question;
  question.request.mutable_query()->set_namespace_(job.namespace_());
  schema::Task& asked = *question.request.mutable_task();
  asked.set_driver(task.driver());
  auto& config = *asked.mutable_config();
  config["image"].set_text(subject.image);
  const auto replace = [&](std::string_view text) { return model::with_fixed_variables(job, group, task, text); };
  for (const char* key : {"auth", "auth_soft_fail", "force_pull"}) {
    if (!task.config().contains(key)) continue;
    config[key] = task.config().at(key);
    if (replace_fixed_variables(config[key], replace)) question.request.set_with_alloc_credentials(true);
  }

  if (!context.nodes) context.nodes.emplace(context.snapshot, job);
  const bool needs_alloc = subject.ran_unpinned || question.request.with_alloc_credentials();
  if (needs_alloc) asked.set_name(task.name());
  question.nodes =
      context.nodes->for_task(group, task, needs_alloc ? LookupNodes::Need::kAlloc : LookupNodes::Need::kAny);
  const bool has_run =
      (subject.last || subject.ran_unpinned) && !question.nodes.empty() && !question.nodes[0].second.empty();
  subject.lacks_credentials = question.request.with_alloc_credentials() && !has_run;

  const std::string text = (needs_alloc ? group.name() : "") + "\n" + model::encoded(question.request);
  const auto [known, is_new] = context.asked.try_emplace(text, questions_.size());
  if (is_new) questions_.push_back(std::move(question));
  subject.question = known->second;
}

endpoint::Outcome<> ImagePinning::settle(const Subject& subject, schema::Job& job, Report& report) const {
  schema::Task& task = *job.mutable_task_groups(subject.group)->mutable_tasks(subject.task);
  const schema::TagLookupReply& answer = subject.question ? questions_[*subject.question].answer : subject.answer;
  const std::string found = registry::is_digest(answer.digest()) ? answer.digest() : "";
  const bool knows_running = subject.ran_unpinned && registry::is_digest(answer.running_digest());
  const std::string former = subject.last ? subject.last->digest() : knows_running ? answer.running_digest() : "";
  const auto warn = [&](const std::string& what) { report.warnings.push_back(about_task(task, subject.image, what)); };

  std::string why = answer.local_build() ? "the node takes it from its Docker daemon" : answer.failure();
  if (subject.lacks_credentials)
    why += " (its credentials can be read only once the task runs: run the job again then)";
  if (found.empty() && subject.is_redeployed)
    return endpoint::rpc_error(about_task(task, subject.image, "was not looked up: " + why));

  const bool stays = subject.is_held && (subject.last || (subject.ran_unpinned && subject.question));
  std::string digest = found;
  if (stays) digest = former;
  else if (found.empty() && subject.last && !answer.local_build()) digest = former;

  if (digest.empty() && stays && !found.empty()) why = "the task has a home, and no node says which digest it runs";
  if (digest.empty()) {
    warn("is not pinned: " + why);
    return {};
  }
  if (found.empty() && !stays)
    warn(std::format("keeps its last digest {:.19}, as its tag was not looked up: {}", digest, why));

  schema::ImagePin& pin = *task.mutable_image_pin();
  pin.set_image(subject.image);
  pin.set_digest(digest);
  pin.set_follows_tag(subject.follows_tag);
  pin.set_unpinned_digest(subject.last ? subject.last->unpinned_digest() : former);
  if (found.empty() || former.empty() || found == former) return {};

  schema::MovedImage& moved = report.moved.emplace_back();
  moved.set_group(job.task_groups(subject.group).name());
  moved.set_task(task.name());
  moved.set_image(subject.image);
  moved.set_digest(found);
  moved.set_held(stays);
  if (stays)
    warn("has moved, and the task keeps its digest because it has a home: " +
         CommandLine("job redeploy").in(job.namespace_()).operand(job.id()).quoted() + " updates it");
  return {};
}

endpoint::Outcome<ImagePinning::Report> ImagePinning::finish(schema::Job& job) const {
  Report report{.warnings = warnings_};
  for (const Subject& subject : subjects_) STEPPE_TRY_VOID(settle(subject, job, report));
  return report;
}

}  // namespace steppe::server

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
#include "agent/model/groups/one_off_job.h"
#include "agent/model/groups/project_job.h"
#include "agent/model/hub/model_source.h"
#include "agent/model/image_pins.h"
#include "agent/model/pinned_image.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/schema/job.pb.h"
#include "agent/server/content/pull_task.h"
#include "agent/server/content/rows.h"
#include "agent/server/jobs/tag_lookups.h"
#include "agent/state/edge/edge_nodes.h"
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

// In a Compose project, all tasks that name one image have one digest.
bool shares_digests(const schema::Job& job) { return model::is_docker_project(job); }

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
  if (job.type() != "service" && !shares_digests(job)) return false;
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

// What the tasks that share a digest ask of it.
struct ImageUse {
  FormerImage former = {};
  bool is_redeployed = false, has_home = false;
  bool always_pulls = false, never_pulls = false;
  std::string pulled_digest = {};

  bool is_held() const { return !is_redeployed && !always_pulls && (has_home || never_pulls); }

  // In the version before, the tasks may have different digests. That of one with data wins.
  void join(const ImageUse& other) {
    const bool has_run = other.former.pin || other.former.is_unpinned;
    const bool is_known = former.pin || former.is_unpinned;
    if (has_run && (!is_known || (other.has_home && !has_home))) former = other.former;

    is_redeployed = is_redeployed || other.is_redeployed;
    has_home = has_home || other.has_home;
    always_pulls = always_pulls || other.always_pulls;
    never_pulls = never_pulls || other.never_pulls;
    if (pulled_digest.empty()) pulled_digest = other.pulled_digest;
  }
};

// Returns the digest that a submitted task comes with, unless it is the one that it has had.
std::string new_digest_in(const schema::Job& submitted, const std::string& group_name, const std::string& task_name,
                          const std::string& image, const FormerImage& former) {
  const schema::TaskGroup* group = model::find_group(submitted, group_name);
  if (group == nullptr) return "";
  const auto task = std::ranges::find(group->tasks(), task_name, &schema::Task::name);
  if (task == group->tasks().end() || task->image_pin().image() != image) return "";

  const std::string& digest = task->image_pin().digest();
  return registry::is_digest(digest) && (!former.pin || former.pin->digest() != digest) ? digest : "";
}

std::string image_key(const registry::Reference& name) {
  return std::format("{}/{}:{}", name.host, name.repository, name.tag);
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

// The cluster may have collected a pushed image since it was pulled.
bool takes_pulled(const state::Snapshot& snapshot, const std::string& space, registry::Reference name,
                  const ImageUse& use) {
  name.digest = use.pulled_digest;
  return !name.digest.empty() &&
         (name.host != content::kRegistryHost || !look_up_pushed(snapshot, space, name).digest().empty());
}

bool has_only_devices(const state::Snapshot& snapshot, const std::vector<std::pair<std::string, std::string>>& nodes) {
  return std::ranges::all_of(nodes, [&](const auto& asked) {
    const auto node = snapshot.node(NodeId::parse(asked.first).value_or(NodeId()));
    return node && state::is_edge(*node);
  });
}

bool redeploys_model(const schema::JobRegisterRequest& request, const schema::TaskGroup& group,
                     const schema::Task& task) {
  const auto is_it = [&](const auto& named) { return named.group() == group.name() && named.task() == task.name(); };
  return hub::has_model(task) && std::ranges::any_of(request.redeploy(), is_it);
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
  std::optional<std::map<std::string, ImageUse>> shared = {};  // by image_key()

  // A one-off container runs its project's digests.
  const schema::Job& version_before(const schema::Job& job) {
    if (before) return *before;
    const auto existing = snapshot.job(job.namespace_(), model::project_of(job));
    return before.emplace(existing ? existing->decode() : schema::Job());
  }

  ImageUse own_use(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task,
                   const std::string& image) {
    const auto is_it = [&](const auto& named) { return named.group() == group.name() && named.task() == task.name(); };
    const std::string_view policy = job_settings::kPull.of(task).word;
    ImageUse use{.former = former_image(version_before(job), group.name(), task.name(), image),
                 .is_redeployed = std::ranges::any_of(request.redeploy(), is_it),
                 .has_home = task_has_home(snapshot, job, group, task),
                 .always_pulls = policy == "always" || forces_pull(task),
                 .never_pulls = policy == "missing"};
    if (use.is_redeployed)
      use.pulled_digest = new_digest_in(request.job(), group.name(), task.name(), image, use.former);
    return use;
  }

  ImageUse shared_use(const schema::Job& job, const registry::Reference& wanted) {
    if (shared) return (*shared)[image_key(wanted)];

    std::map<std::string, ImageUse>& uses = shared.emplace();
    for (const schema::TaskGroup& group : job.task_groups()) {
      for (const schema::Task& task : group.tasks()) {
        const std::string image = model::with_fixed_variables(job, group, task, model::image_of(task));
        const Result<registry::Reference> name = registry::Reference::parse(image);
        if (name.ok() && name->digest.empty()) uses[image_key(*name)].join(own_use(job, group, task, image));
      }
    }

    // A service that was renamed finds its digest under its former name.
    for (const schema::TaskGroup& group : version_before(job).task_groups()) {
      for (const schema::Task& task : group.tasks()) {
        const Result<registry::Reference> name = registry::Reference::parse(task.image_pin().image());
        if (name.ok()) uses[image_key(*name)].join({.former = {.pin = task.image_pin()}});
      }
    }
    return uses[image_key(wanted)];
  }
};

endpoint::Outcome<ImagePinning> ImagePinning::begin(const state::Snapshot& snapshot,
                                                    const schema::JobRegisterRequest& request, schema::Job& job) {
  ImagePinning pinning;
  pinning.is_plan_ = !request.has_job();
  Context context{snapshot, request};
  int redeployed = 0;
  for (int group = 0; group < job.task_groups_size(); ++group) {
    for (int task = 0; task < job.task_groups(group).tasks_size(); ++task) {
      const size_t before = pinning.subjects_.size();
      STEPPE_TRY_VOID(pinning.add(context, job, group, task));

      const bool has_image = pinning.subjects_.size() > before && pinning.subjects_.back().is_redeployed;
      if (has_image || redeploys_model(request, job.task_groups(group), job.task_groups(group).tasks(task)))
        ++redeployed;
    }
  }

  if (redeployed < request.redeploy_size())
    return endpoint::bad_request(
        "Redeploy must name tasks whose image has one tag for all nodes, or with a model, each once");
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

  const bool is_shared = shares_digests(job) && name->digest.empty();
  ImageUse use = is_shared ? context.shared_use(job, *name) : context.own_use(job, group, task, image);
  if (use.former.pin) use.former.pin->set_image(image);
  Subject subject{.group = group_index,
                  .task = task_index,
                  .image = image,
                  .last = use.former.pin,
                  .ran_unpinned = use.former.is_unpinned,
                  .is_redeployed = use.is_redeployed,
                  .is_held = use.is_held(),
                  .follows_tag = forces_pull(task)};

  const bool is_pushed = name->host == content::kRegistryHost;
  if (is_pushed) subject.answer = look_up_pushed(context.snapshot, job.namespace_(), *name);
  if (is_pushed && subject.answer.digest().empty()) {
    registry::Reference last = *name;
    if (subject.last) last.digest = subject.last->digest();
    if (look_up_pushed(context.snapshot, job.namespace_(), last).digest().empty())
      return endpoint::bad_request(about_task(task, image, "cannot be used: " + subject.answer.failure()));
  }
  if (!name->digest.empty()) return {};

  const bool needs_first_pin = !subject.last && (is_pushed || ((is_shared || context.pins) && !subject.ran_unpinned));
  if (context.request.keep_images() && !subject.is_redeployed && !needs_first_pin) {
    if (subject.last) *task.mutable_image_pin() = *subject.last;
  } else if (is_pushed || context.pins || is_shared || subject.is_redeployed) {
    if (takes_pulled(context.snapshot, job.namespace_(), *name, use)) subject.answer.set_digest(use.pulled_digest);
    else if (!is_pushed) ask_node(context, job, subject);

    // A job's first version may be stored before any node is there to ask.
    if (subject.question && !subject.is_held && !subject.lacks_credentials && !context.request.keep_images()) {
      const auto& nodes = questions_[*subject.question].nodes;
      subject.needs_lookup = subject.last || (use.always_pulls && !nodes.empty());
      subject.may_find_no_node = !use.always_pulls && has_only_devices(context.snapshot, nodes);
    }
    subjects_.push_back(std::move(subject));
  } else if (subject.last) {
    warnings_.push_back(about_task(task, image,
                                   "loses its digest, so a node may start an older image: `steppe cluster settings "
                                   "pin-images=on` lets each version keep one"));
  }
  return {};
}

void ImagePinning::ask_node(Context& context, const schema::Job& job, Subject& subject) {
  const schema::TaskGroup& group = job.task_groups(subject.group);
  const schema::Task& task = group.tasks(subject.task);

  TagQuestion question;
  question.request.mutable_query()->set_namespace_(job.namespace_());
  content::PullTask pull = content::pull_task_of(job, group, task, subject.image);
  question.request.set_with_alloc_credentials(pull.lacks_credentials);
  schema::Task& asked = *question.request.mutable_task();
  asked = std::move(pull.task);
  if (!task.resources().devices().empty()) asked.mutable_resources()->add_devices();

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

  const bool are_all_away = subject.may_find_no_node && !questions_[*subject.question].is_answered;
  if (found.empty() && subject.needs_lookup && !are_all_away && !answer.local_build()) {
    const std::string way_out = shares_digests(job) ? "set `pull_policy: missing`"
                                                    : std::format("set meta {} = \"missing\"", job_settings::kPull.key);
    const std::string fault =
        std::format("was not looked up: {}. To deploy without following the tag, {}", why, way_out);
    if (!is_plan_) return endpoint::rpc_error(about_task(task, subject.image, fault));
    warn(fault);
  }

  const bool stays = subject.is_held && (subject.last || (subject.ran_unpinned && subject.question));
  std::string digest = found;
  if (stays) digest = former;
  else if (found.empty() && subject.last && !answer.local_build() && !subject.lacks_credentials) digest = former;

  if (digest.empty() && stays && !found.empty()) why = "the task has a home, and no node says which digest it runs";
  if (digest.empty()) {
    warn("is not pinned: " + why);
    return {};
  }
  if (found.empty() && !stays && (!subject.question || are_all_away)) {
    const char* cause = are_all_away ? "no node is there to look its tag up" : "its tag is gone";
    warn(std::format("keeps its last digest {:.19}, as {}", digest, cause));
  }

  schema::ImagePin& pin = *task.mutable_image_pin();
  pin.set_image(subject.image);
  pin.set_digest(digest);
  pin.set_follows_tag(subject.follows_tag);
  pin.set_unpinned_digest(subject.last ? subject.last->unpinned_digest() : former);
  if (digest == found) *pin.mutable_gpu_requirements() = answer.gpu_requirements();
  if (subject.last && digest == former && pin.gpu_requirements().empty())
    *pin.mutable_gpu_requirements() = subject.last->gpu_requirements();
  if (found.empty() || former.empty() || found == former) return {};

  schema::MovedImage& moved = report.moved.emplace_back();
  moved.set_group(job.task_groups(subject.group).name());
  moved.set_task(task.name());
  moved.set_image(subject.image);
  moved.set_digest(found);
  moved.set_held(stays);
  if (stays && shares_digests(job))
    warn("has moved, and the project keeps its digest until an `up` after " +
         CommandLine("compose pull").in(job.namespace_()).option("-p", job.id()).quoted());
  else if (stays && job_settings::kPull.of(task).word != "missing")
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

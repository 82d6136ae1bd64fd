// `compose run`: starts the service's dependencies and a one-off container, enters that, and removes it.
#include <algorithm>
#include <csignal>
#include <format>
#include <memory>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/one_off.h"
#include "agent/cli/compose/one_off_jobs.h"
#include "agent/cli/compose/project_launch.h"
#include "agent/cli/core/show.h"
#include "agent/lib/shell/shell_words.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/model/update_kind.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/plan.pb.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kOneOffStartLimit = std::chrono::minutes(10);
constexpr int kMaxOvertakings = 8;  // by other commands that change the project's job

constexpr int kSignalsThatEndRun[] = {SIGINT, SIGTERM, SIGHUP};
volatile std::sig_atomic_t signal_for_one_off = 0;

// While it lives, everything is printed to standard error: standard output belongs to the container's command.
class ProgressToStderr {
 public:
  explicit ProgressToStderr(Ui& ui) : ui_(ui), saved_(std::exchange(ui, Ui(stderr, stderr, false))) {}
  ProgressToStderr(const ProgressToStderr&) = delete;
  ~ProgressToStderr() { ui_ = saved_; }

 private:
  Ui& ui_;
  const Ui saved_;
};

Result<OneOff> one_off_of_flags(const Context& context, const Flags& flags) {
  OneOff out{.service = flags.words()[0],
             .name = flags.text("name"),
             .variables = variables_of_flags(context, flags),
             .mounts = flags.list("v"),
             .ports = flags.list("publish"),
             .user = flags.text("u", flags.text("user")),
             .folder = flags.text("w", flags.text("workdir")),
             .has_service_ports = flags.on("P") || flags.on("service-ports"),
             .has_aliases = flags.on("use-aliases"),
             .is_detached = flags.on("d") || flags.on("detach")};
  std::ranges::copy(flags.list("volume"), std::back_inserter(out.mounts));
  if (OneOff::Words command = command_after_service(flags); !command.empty()) out.command = std::move(command);
  if (flags.given("entrypoint")) {
    STEPPE_TRY(compose::Words parts, compose::split_words(flags.text("entrypoint")));
    out.entrypoint = std::move(parts.words);
  }
  return out;
}

// Repeats a blocking query until `is_done` holds for its answer, or a signal has come. `list_key` is as for get_into().
template <class Answer>
io::Task<Result<Answer>> watch_until(Context& context, std::string path, std::string list_key,
                                     std::function<bool(const Answer&)> is_done) {
  const MonoTime limit = context.loop().now() + kOneOffStartLimit;
  std::string index = "0";
  while (signal_for_one_off == 0 && context.loop().now() < limit) {
    http::Query query;
    query.add("index", index);
    query.add("wait", "10s");
    STEPPE_CO_TRY(const http::Response response, co_await context.request("GET", path, std::move(query)));
    if (const std::string* header = http::find_header(response.headers, "X-Nomad-Index")) index = *header;

    Answer answer;
    const std::string text = list_key.empty() ? response.body : std::format(R"({{"{}":{}}})", list_key, response.body);
    if (trim(response.body) != "null") STEPPE_CO_TRY_VOID(read_answer(text, &answer));
    if (is_done(answer)) co_return answer;
  }
  co_return Error(Code::kUnavailable, signal_for_one_off != 0 ? "a signal has ended the wait" : "it takes too long");
}

io::Task<Result<schema::JobEvaluationsReply>> await_scheduling(Context& context, std::string job_id) {
  const auto is_due = [](const schema::Evaluation& eval) {
    return eval.status() == "pending" && eval.wait_until() == 0;
  };
  const auto is_done = [&](const schema::JobEvaluationsReply& reply) {
    return std::ranges::none_of(reply.evaluations(), is_due);
  };
  co_return co_await watch_until<schema::JobEvaluationsReply>(context, project_path(job_id) + "/evaluations",
                                                              "Evaluations", is_done);
}

// Another command may be starting these groups. If its deployment fails, they are taken as they are.
io::Task<Result<>> await_deployment_of(Context& context, const schema::Job& job, const compose::Names& groups) {
  if (groups.empty() || job.stable()) co_return Result<>();
  STEPPE_CO_TRY_VOID(co_await await_scheduling(context, job.id()));

  const auto is_done = [&](const schema::Deployment& deployment) {
    return deployment.status() != "running" || std::ranges::all_of(deployment.task_groups(), [&](const auto& entry) {
             return !groups.contains(entry.first) || entry.second.healthy_allocs() >= entry.second.desired_total();
           });
  };
  STEPPE_CO_TRY_VOID(
      co_await watch_until<schema::Deployment>(context, project_path(job.id()) + "/deployment", "", is_done));
  co_return Result<>();
}

class OneOffRun {
 public:
  OneOffRun(Context& context, const Flags& flags, compose::Project project, OneOff one_off)
      : context_(context), flags_(flags), project_(std::move(project)), one_off_(std::move(one_off)) {}

  io::Task<int> run() {
    const int added = co_await add_container();
    if (added != 0) co_return added;

    for (const int number : kSignalsThatEndRun) (void)std::signal(number, [](int got) { signal_for_one_off = got; });
    (void)std::signal(SIGPIPE, SIG_IGN);
    io::Scope scope(context_.loop());
    scope.spawn(remove_at_signal(scope.token()));
    const Result<int> entered = co_await enter();
    scope.request_stop();
    co_await scope.join();

    const int status = entered.ok() ? *entered : fail(context_, "starting the container", entered.error());
    if (one_off_.is_detached && status == 0) context_.ui().line(task_);
    else co_await remove();
    co_return signal_for_one_off != 0 ? 128 + signal_for_one_off : status;
  }

 private:
  io::Task<Result<>> choose_name() {
    const compose::Node* own = project_.root.find("x-steppe");
    if (own != nullptr && own->text_at("every_node") == "true") co_return on_every_node();

    const bool is_given = !one_off_.name.empty();
    if (!is_given) one_off_.name = std::format("{}-run-{:08x}", one_off_.service, context_.rng().below(1ULL << 32));
    task_ = compose::task_name(one_off_.name);
    job_id_ = model::one_off_job_id(project_.name, task_);
    if (!is_given) co_return Result<>();

    // The servers would refuse the job, but only after the other container's variable was overwritten.
    STEPPE_CO_TRY(const std::optional<schema::Job> other, co_await find_project_job(context_, job_id_));
    if ((other && !other->stop()) || project_.root.find("services")->find(one_off_.name) != nullptr)
      co_return name_is_taken();
    co_return Result<>();
  }

  static Error on_every_node() {
    return {Code::kInvalid, "the container would start on every node: use `compose exec`"};
  }
  Error name_is_taken() const { return {Code::kExists, std::format("the name {} is taken", printable(one_off_.name))}; }

  Result<> check_against(const schema::Job& job) const {
    if (job.type() == "system") return on_every_node();
    if (model::find_group(job, task_) != nullptr || compose::group_of_service(job, task_) != nullptr)
      return name_is_taken();
    return {};
  }

  bool lacks_dependencies() const {
    return !std::ranges::all_of(launch_->dependencies(),
                                [&](const std::string& name) { return launch_->has_run(name); });
  }

  // Returns the exit code, or nothing if the project's job has changed, by this command or by another.
  io::Task<std::optional<int>> try_to_add(const compose::Project& project, LaunchScope scope) {
    LaunchScope alone = scope;
    alone.part = LaunchScope::Part::kAlone;
    alone.finish_one_off = [this](schema::TaskGroup& group) { one_off_.finish(group); };
    alone.copied_service = one_off_.service;
    for (const std::string& pair : one_off_.variables) alone.own_secrets.insert(pair.substr(0, pair.find('=')));
    launch_ = std::make_unique<ProjectLaunch>(context_, flags_, project, std::move(alone));
    const std::optional<int> failed = co_await launch_->prepare();
    if (failed) co_return failed;
    if (const Result<> allowed = check_against(launch_->job_before()); !allowed.ok())
      co_return fail(context_, "preparing the container", allowed.error());

    if (needs_dependencies_ && lacks_dependencies()) {
      ProjectLaunch dependencies(context_, flags_, project, std::move(scope));
      std::optional<int> status = co_await dependencies.submit();
      if (!status) {
        status = co_await dependencies.await();
        needs_dependencies_ = false;
      }
      co_return status == 0 || dependencies.was_overtaken() ? std::nullopt : status;
    }
    if (needs_dependencies_) {
      const Result<> ready = co_await await_deployment_of(context_, launch_->job_before(), launch_->dependencies());
      if (!ready.ok()) co_return fail(context_, "waiting for the dependencies", ready.error());
    }

    const std::optional<int> ended = co_await launch_->submit();
    co_return launch_->was_overtaken() ? std::nullopt : std::optional(ended.value_or(0));
  }

  io::Task<int> add_container() {
    const ProgressToStderr progress(context_.ui());
    const Result<> named = co_await choose_name();
    if (!named.ok()) co_return fail(context_, "preparing the container", named.error());
    compose::Project project = project_;
    if (const Result<> added = one_off_.add_to(project); !added.ok()) co_return refuse_project(context_, added.error());

    LaunchScope scope{.services = {one_off_.name}, .part = LaunchScope::Part::kOnlyDependencies, .keeps_running = true};
    for (int attempt = 0; attempt < 2 * kMaxOvertakings; ++attempt) {
      scope.yields = attempt < kMaxOvertakings;
      const std::optional<int> status = co_await try_to_add(project, scope);
      if (status) co_return *status;
    }
    co_return usage(context_, "Other commands keep changing the project: try again");
  }

  io::Task<Result<std::string>> await_container() {
    // An earlier container may have had this name.
    const uint64_t since = launch_->reply().job_modify_index();
    STEPPE_CO_TRY(const schema::JobEvaluationsReply scheduled, co_await await_scheduling(context_, job_id_));
    for (const schema::Evaluation& eval : scheduled.evaluations()) {
      if (eval.create_index() < since || !eval.failed_tg_allocs().contains(task_)) continue;
      co_return Error(Code::kUnavailable, std::format("{} was not placed:\n{}", task_,
                                                      show_metric(eval.failed_tg_allocs().at(task_), false, "  ")));
    }

    const auto is_ours = [&](const schema::AllocListStub& alloc) { return alloc.create_index() >= since; };
    const auto is_done = [&](const schema::JobAllocationsReply& reply) {
      const auto alloc = std::ranges::find_if(reply.allocations(), is_ours);
      return alloc == reply.allocations().end() || alloc->client_status() != "pending" ||
             alloc->desired_status() != "run";
    };
    const std::string path = project_path(job_id_) + "/allocations";
    STEPPE_CO_TRY(const schema::JobAllocationsReply placed,
                  co_await watch_until<schema::JobAllocationsReply>(context_, path, "Allocations", is_done));

    if (const auto alloc = std::ranges::find_if(placed.allocations(), is_ours); alloc != placed.allocations().end()) {
      const schema::TaskState& state = state_of_task(*alloc, task_);
      if (state.state() == "running") co_return alloc->id();
      for (const schema::TaskEvent& event : state.events())
        context_.ui().warn(printable(std::format("{}: {}", event.type(), event.display_message())));
    }
    co_return Error(Code::kUnavailable, task_ + " has not started");
  }

  io::Task<Result<OneOff::Words>> arguments(std::string alloc_id) {
    if (one_off_.entrypoint) co_return one_off_.arguments({}, {});

    schema::AllocImagesReply reply;
    STEPPE_CO_TRY_VOID(
        co_await context_.get_into(std::format("/v1/client/allocation/{}/images", alloc_id), {}, &reply));
    if (!reply.commands().contains(task_))
      co_return Error(Code::kUnsupported, "the node does not tell the image's entrypoint: give -entrypoint");

    const schema::ImageCommand& image = reply.commands().at(task_);
    co_return one_off_.arguments({image.entrypoint().begin(), image.entrypoint().end()},
                                 {image.cmd().begin(), image.cmd().end()});
  }

  io::Task<Result<int>> enter() {
    STEPPE_CO_TRY(const std::string alloc_id, co_await await_container());
    const bool has_its_files = co_await launch_->confirm_files();
    if (!has_its_files) co_return Error(Code::kUnavailable, "the command was not run, since it might see old files");

    STEPPE_CO_TRY(OneOff::Words words, co_await arguments(alloc_id));
    if (words.empty()) co_return Error(Code::kInvalid, "neither the service nor its image has a command: give one");

    if (one_off_.is_detached) {
      std::string script = std::format("rm {}; exec", kOneOffScript);
      for (const std::string& word : words) script += " " + shell_quoted(word);
      words = {"sh", "-c", std::format(R"(printf %s "$0" >{0}.new && mv {0}.new {0})", kOneOffScript), script};
    }
    words.insert(words.begin(), alloc_id);
    co_return co_await delegate(context_, alloc_exec, terminal_options(flags_), std::move(words));
  }

  // The end of the container ends the session.
  io::Task<void> remove_at_signal(std::stop_token stop) {
    while (signal_for_one_off == 0 && !stop.stop_requested())
      (void)co_await io::sleep_for(context_.loop(), std::chrono::milliseconds(100), stop);
    for (const int number : kSignalsThatEndRun) (void)std::signal(number, SIG_DFL);
    if (signal_for_one_off != 0) co_await remove();
  }

  io::Task<void> remove() {
    const Result<> removed = co_await stop_one_off(context_, job_id_);
    if (!removed.ok())
      context_.ui().warn(
          std::format("The container stays until `compose stop {}`: {}", task_, removed.error().message()));
  }

  Context& context_;
  const Flags& flags_;
  const compose::Project project_;
  OneOff one_off_;
  std::unique_ptr<ProjectLaunch> launch_;
  std::string task_, job_id_;
  bool needs_dependencies_ = !flags_.on("no-deps");
};

}  // namespace

io::Task<int> compose_run(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "This command takes a service, and perhaps a command");
  Result<OneOff> one_off = one_off_of_flags(context, flags);
  if (!one_off.ok()) co_return misused(context, one_off.error().message());
  Result<compose::Project> project = read_project(context, flags, {flags.words()[0]});
  if (!project.ok()) co_return refuse_project(context, project.error());

  OneOffRun run(context, flags, *std::move(project), *std::move(one_off));
  co_return co_await run.run();
}

}  // namespace steppe::cli

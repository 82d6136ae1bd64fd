// `compose run`: deploys the services that it lacks and a one-off container, enters that, and removes it.
#include <algorithm>
#include <csignal>
#include <format>
#include <memory>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/one_off.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/compose/project_launch.h"
#include "agent/lib/shell/shell_words.h"
#include "agent/schema/containers.pb.h"
#include "init/io/scope.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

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
  // A service that is not deployed lends its own name, so that it later starts where the command has written.
  io::Task<Result<>> choose_name() {
    STEPPE_CO_TRY(const std::optional<schema::Job> found, co_await find_project_job(context_, project_.name));
    schema::Job job = found.value_or(schema::Job());
    compose::stop_by_groups(job);
    const compose::Node* own = project_.root.find("x-steppe");
    if (job.type() == "system" || (own != nullptr && own->text_at("every_node") == "true"))
      co_return Error(Code::kInvalid, "the container would start on every node: use `compose exec`");

    const compose::Node& services = *project_.root.find("services");
    const auto is_deployed = [&](const std::string& name) {
      return compose::group_of_service(job, compose::task_name(name)) != nullptr;
    };
    if (services.find(one_off_.name) != nullptr || is_deployed(one_off_.name))
      co_return Error(Code::kExists, std::format("the name {} is taken", printable(one_off_.name)));

    const auto joins_it = [&](const compose::Node& other) {
      return other.text_at("network_mode") == "service:" + one_off_.service;
    };
    if (!is_deployed(one_off_.service) && std::ranges::none_of(services.items, joins_it))
      one_off_.name = one_off_.service;
    if (one_off_.name.empty())
      one_off_.name = std::format("{}-run-{:04x}", one_off_.service, context_.rng().below(1 << 16));
    task_ = compose::task_name(one_off_.name);
    co_return Result<>();
  }

  io::Task<int> add_container() {
    const ProgressToStderr progress(context_.ui());
    const Result<> named = co_await choose_name();
    if (!named.ok()) co_return fail(context_, "preparing the container", named.error());
    compose::Project project = project_;
    if (const Result<> added = one_off_.add_to(project); !added.ok()) co_return refuse_project(context_, added.error());

    LaunchScope scope{.services = {one_off_.name}, .part = LaunchScope::Part::kOnlyDependencies, .keeps_running = true};
    if (!flags_.on("no-deps")) {
      ProjectLaunch dependencies(context_, flags_, project, scope);
      std::optional<int> status = co_await dependencies.submit();
      if (!status) status = co_await dependencies.await();
      if (status != 0) co_return status.value_or(1);
    }

    scope.part = LaunchScope::Part::kAlone;
    scope.finish_one_off = [this](schema::TaskGroup& group) { one_off_.finish(group); };
    launch_ = std::make_unique<ProjectLaunch>(context_, flags_, std::move(project), std::move(scope));
    const std::optional<int> ended = co_await launch_->submit();
    if (ended == 0) co_return usage(context_, std::format("Another command has just started {}: try again", task_));
    eval_id_ = launch_->reply().eval_id();
    co_return ended.value_or(0);
  }

  // Another evaluation of the job than ours may have placed it.
  io::Task<Result<std::string>> await_container() {
    for (std::string eval_id = eval_id_, awaited; eval_id != awaited && signal_for_one_off == 0;) {
      awaited = eval_id;
      STEPPE_CO_TRY_VOID(co_await await_placed(context_, awaited));
      STEPPE_CO_TRY(const schema::AllocListReply reply, co_await project_allocations(context_, project_.name));
      const auto alloc = std::ranges::find(reply.allocations(), task_, &schema::AllocListStub::task_group);
      if (alloc == reply.allocations().end()) break;

      const schema::TaskState& state = state_of_task(*alloc, task_);
      if (state.state() == "running") co_return alloc->id();
      for (const schema::TaskEvent& event : state.events())
        context_.ui().warn(printable(std::format("{}: {}", event.type(), event.display_message())));
      eval_id = alloc->eval_id();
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
    const Result<> removed = co_await remove_one_off(context_, project_.name, task_);
    if (!removed.ok())
      context_.ui().warn(
          std::format("The container stays until `compose stop {}`: {}", task_, removed.error().message()));
  }

  Context& context_;
  const Flags& flags_;
  const compose::Project project_;
  OneOff one_off_;
  std::unique_ptr<ProjectLaunch> launch_;
  std::string task_, eval_id_;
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

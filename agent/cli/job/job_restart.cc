#include <algorithm>
#include <format>
#include <set>
#include <span>

#include "agent/cli/core/terminal.h"
#include "agent/cli/job/commands.h"
#include "agent/cli/job/rolling_restart.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/io/scope.h"

namespace steppe::cli {

namespace {

struct RestartPlan {
  size_t batch_size = 1;
  bool percent = false;
  Duration batch_wait{};
  bool wait_for_yes = false;  // between batches
  bool ask_on_error = true;
  std::set<std::string> groups;
  std::vector<std::string> tasks;  // none: all that run
};

Result<RestartPlan> read_plan(const Flags& flags) {
  RestartPlan plan;
  const auto bad = [&](std::string_view flag, std::string_view why) {
    return Error(Code::kInvalid, std::format("Invalid -{} value \"{}\": {}", flag, flags.text(flag), why));
  };
  std::string size = flags.text("batch-size", "1");
  plan.percent = size.ends_with('%');
  if (plan.percent) size.pop_back();
  const Result<uint64_t> number = parse_uint(size);
  if (!number.ok()) return bad("batch-size", "batch size must be an integer or a percentage");
  if (*number == 0) return bad("batch-size", "number value must be greater than zero");
  plan.batch_size = *number;
  const std::string wait = flags.text("batch-wait", "0s");
  plan.wait_for_yes = lower(wait) == "ask";
  if (!plan.wait_for_yes) {
    const Result<Duration> duration = parse_duration(wait);
    if (!duration.ok()) return bad("batch-wait", "a duration like 10s, or \"ask\"");
    plan.batch_wait = *duration;
  }
  const bool answers = flags.on("yes") || is_terminal(0);
  const std::string on_error = flags.text("on-error", answers ? "ask" : "fail");
  if (on_error != "ask" && on_error != "fail") return bad("on-error", "valid options are \"ask\" and \"fail\"");
  plan.ask_on_error = on_error == "ask";
  if (!answers && plan.wait_for_yes)
    return bad("batch-wait", "\"ask\" cannot be used when terminal is not interactive");
  if (!answers && plan.ask_on_error) {
    return Error(Code::kInvalid,
                 "Invalid -on-error value \"ask\": \"ask\" cannot be used when terminal is not interactive");
  }
  const std::vector<std::string> groups = flags.list("group");
  plan.groups = {groups.begin(), groups.end()};
  plan.tasks = flags.list("task");
  if (flags.on("all-tasks") && !plan.tasks.empty()) {
    return Error(Code::kInvalid, "The -all-tasks option cannot be used with -task");
  }
  if (flags.on("reschedule") && !plan.tasks.empty()) {
    return Error(Code::kInvalid, "The -reschedule option cannot be used with -task");
  }
  return plan;
}

// "1st", "12th", "23rd"
std::string ordinal(size_t number) {
  static constexpr std::string_view kEndings[] = {"th", "st", "nd", "rd"};
  const bool plain = number % 10 > 3 || number / 10 % 10 == 1;
  return std::format("{}{}", number, kEndings[plain ? 0 : number % 10]);
}

// Restarts allocations, and says what it does.
class Restarter {
 public:
  Restarter(Context& context, const Flags& flags, const RestartPlan& plan)
      : context_(context), flags_(flags), plan_(plan) {}

  void head(std::string_view text) {
    context_.ui().line(context_.ui().bold(std::format("==> {}: {}", date(context_.now_ns()), text)));
  }

  // All at once. What failed is added to `errors`.
  io::Task<void> batch(std::span<const schema::AllocListStub> allocs, std::vector<std::string>& errors) {
    io::Scope scope(context_.loop());
    for (const schema::AllocListStub& alloc : allocs) scope.spawn(one(alloc, errors));
    co_await scope.join();
  }

 private:
  io::Task<void> one(const schema::AllocListStub& alloc, std::vector<std::string>& errors) {
    io::Task<Result<>> work = flags_.on("reschedule") ? replace(alloc) : restart(alloc);
    const Result<> done = co_await std::move(work);
    if (done.ok()) co_return;
    errors.push_back(std::format("Error restarting allocation {}: {}", name(alloc.id()), done.error().message()));
  }

  void tell(std::string_view text) { context_.ui().line(std::format("    {}: {}", date(context_.now_ns()), text)); }
  std::string name(const std::string& id) const { return std::format("\"{}\"", short_id(id, flags_.on("verbose"))); }

  io::Task<Result<>> restart(const schema::AllocListStub& alloc) {
    const std::string path = std::format("/v1/client/allocation/{}/restart", alloc.id());
    const std::string where = std::format("allocation {} for group \"{}\"", name(alloc.id()), alloc.task_group());
    if (plan_.tasks.empty()) {
      tell(std::format("Restarting {} tasks in {}", flags_.on("all-tasks") ? "all" : "running", where));
      schema::AllocRestartRequest request;
      request.set_all_tasks(flags_.on("all-tasks"));
      co_return co_await context_.put_into(path, {}, request, nullptr);
    }
    for (const std::string& task : plan_.tasks) {
      if (!alloc.task_states().contains(task)) continue;
      tell(std::format("Restarting task \"{}\" in {}", task, where));
      schema::AllocRestartRequest request;
      request.set_task_name(task);
      STEPPE_CO_TRY_VOID(co_await context_.put_into(path, {}, request, nullptr));
    }
    co_return Result<>();
  }

  // Stops it, and waits until another runs in its place.
  io::Task<Result<>> replace(const schema::AllocListStub& alloc) {
    tell(std::format("Rescheduling allocation {} for group \"{}\"", name(alloc.id()), alloc.task_group()));
    http::Query query;
    query.add("reschedule", "true");
    if (flags_.on("no-shutdown-delay")) query.add("no_shutdown_delay", "true");
    STEPPE_CO_TRY_VOID(
        co_await context_.request("PUT", std::format("/v1/allocation/{}/stop", alloc.id()), std::move(query)));
    std::string id = alloc.id();
    bool told = false;
    while (true) {
      schema::Allocation now;
      STEPPE_CO_TRY_VOID(co_await context_.get_into("/v1/allocation/" + id, {}, &now));
      if (id == alloc.id() && !now.next_allocation().empty()) {
        id = now.next_allocation();
        continue;
      }
      if (id != alloc.id() && !told) {
        told = true;
        tell(std::format("Allocation {} replaced by {}, waiting for {} to start running", name(alloc.id()), name(id),
                         name(id)));
      }
      const std::string& status = now.client_status();
      if (id != alloc.id() && status == "running") {
        tell(std::format("Allocation {} is \"running\"", name(id)));
        co_return Result<>();
      }
      const bool over = status == "failed" || status == "lost";
      if (id != alloc.id() && over)
        co_return Error(Code::kInvalid, std::format("allocation {} is \"{}\"", name(id), status));
      co_await context_.await_news(std::chrono::seconds(1));
    }
  }

  Context& context_;
  const Flags& flags_;
  const RestartPlan& plan_;
};

// What runs of the job, and is asked for.
io::Task<Result<std::vector<schema::AllocListStub>>> running_allocs(Context& context, JobName name, RestartPlan plan) {
  schema::JobAllocationsReply reply;
  http::Query query = in_space(name.space);
  query.add("all", "true");
  const std::string path = std::format("/v1/job/{}/allocations", http::percent_encode(name.id));
  STEPPE_CO_TRY_VOID(co_await context.get_into(path, std::move(query), &reply, "Allocations"));
  std::vector<schema::AllocListStub> wanted;
  for (const schema::AllocListStub& alloc : reply.allocations()) {
    const bool runs = alloc.client_status() == "running" || alloc.desired_status() == "run";
    const bool over =
        alloc.client_status() == "complete" || alloc.client_status() == "failed" || alloc.client_status() == "lost";
    const bool of_group = plan.groups.empty() || plan.groups.contains(alloc.task_group());
    const bool of_task = plan.tasks.empty() || std::ranges::any_of(plan.tasks, [&](const std::string& task) {
                           return alloc.task_states().contains(task);
                         });
    if (runs && !over && alloc.next_allocation().empty() && of_group && of_task) wanted.push_back(alloc);
  }
  co_return wanted;
}

io::Task<bool> may_go_on(Context& context, const Flags& flags, std::string question) {
  if (flags.on("yes")) co_return true;
  const Result<bool> sure = co_await confirm(context, std::move(question));
  co_return sure.ok() && *sure;
}

}  // namespace

io::Task<int> job_restart(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");
  if (flags.on("rolling") || flags.on("cancel") || flags.on("detach"))
    co_return co_await rolling_restart(context, flags);

  Result<RestartPlan> plan = read_plan(flags);
  if (!plan.ok()) co_return usage(context, plan.error().message());
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  Result<std::vector<schema::AllocListStub>> allocs = co_await running_allocs(context, *name, *plan);
  if (!allocs.ok())
    co_return fail(context, std::format("retrieving allocations for job \"{}\"", name->id), allocs.error());
  if (allocs->empty()) {
    context.ui().line("No allocations to restart");
    co_return 0;
  }
  if (plan->percent) plan->batch_size = std::max<size_t>(1, (allocs->size() * plan->batch_size + 99) / 100);
  Restarter restarter(context, flags, *plan);
  restarter.head(std::format("Restarting {} allocation{}", allocs->size(), allocs->size() == 1 ? "" : "s"));
  std::vector<std::string> errors;
  for (size_t at = 0; at < allocs->size(); at += plan->batch_size) {
    const Result<std::optional<schema::Deployment>> latest = co_await latest_deployment(context, *name);
    if (latest.ok() && *latest && (*latest)->status() == "running") {
      errors.push_back(std::format(R"(Deployment "{}" is "running")", short_id((*latest)->id(), flags.on("verbose"))));
      break;
    }
    const auto batch = std::span(*allocs).subspan(at, std::min(plan->batch_size, allocs->size() - at));
    if (plan->batch_size > 1)
      restarter.head(
          std::format("Restarting {} batch of {} allocations", ordinal(at / plan->batch_size + 1), batch.size()));
    const size_t known = errors.size();
    co_await restarter.batch(batch, errors);
    if (at + batch.size() == allocs->size()) break;
    for (size_t i = known; i < errors.size() && plan->ask_on_error; ++i) usage(context, errors[i]);
    if (errors.size() > known &&
        (!plan->ask_on_error ||
         !co_await may_go_on(context, flags, "Ignore the errors above and proceed with the next batch?"))) {
      restarter.head("Stopping job restart due to error");
      break;
    }
    if (errors.size() == known && plan->wait_for_yes &&
        !co_await may_go_on(context, flags, "Proceed with the next batch?")) {
      restarter.head("Job restart canceled");
      co_return errors.empty() ? 0 : 1;
    }
    if (plan->batch_wait > Duration::zero()) {
      restarter.head(std::format("Waiting {} before restarting the next batch", format_duration(plan->batch_wait)));
      static_cast<void>(co_await io::sleep_for(context.loop(), plan->batch_wait, {}));
    }
  }
  if (!errors.empty()) {
    restarter.head("Job restart finished with errors");
    co_return usage(context, std::format("\n{} error{} occurred while restarting job:\n* {}", errors.size(),
                                         errors.size() == 1 ? "" : "s", join(errors, "\n* ")));
  }
  restarter.head("Job restart finished");
  context.ui().line("\nJob restarted successfully!");
  co_return 0;
}

}  // namespace steppe::cli

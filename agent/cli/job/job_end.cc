#include "agent/cli/job/job_end.h"

#include <algorithm>
#include <format>
#include <map>
#include <ranges>
#include <set>

#include "agent/cli/core/downloads.h"
#include "agent/cli/core/show.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/task_check.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "drivers/api/container_config.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kJobLook = std::chrono::milliseconds(500), kLongestOutage = std::chrono::minutes(1);
constexpr Duration kDownloadsLook = std::chrono::seconds(3);

std::string route_of_job(const std::string& id) { return "/v1/job/" + http::percent_encode(id); }

// The last allocation of each instance of this version. A sysbatch job has the same names on each node.
std::vector<schema::AllocListStub> last_allocs(const schema::Job& job, const schema::JobAllocationsReply& listed) {
  std::map<std::pair<std::string, std::string>, schema::AllocListStub> last;
  for (const schema::AllocListStub& alloc : listed.allocations()) {
    if (alloc.job_version() != job.version() && !job.stop()) continue;
    schema::AllocListStub& known = last[{alloc.name(), job.type() == "sysbatch" ? alloc.node_id() : ""}];
    if (alloc.create_index() > known.create_index()) known = alloc;
  }

  std::vector<schema::AllocListStub> allocs;
  allocs.reserve(last.size());
  for (auto& [name, alloc] : last) allocs.push_back(std::move(alloc));
  return allocs;
}

std::string describe_failure(const schema::AllocListStub& alloc) {
  std::string text = std::format("Allocation {:.8} ({}) is {}", alloc.id(), alloc.name(), alloc.client_status());
  for (const auto& [task, state] : sorted(alloc.task_states())) {
    const auto events = state.events() | std::views::reverse;
    const auto exit = std::ranges::find(events, "Terminated", &schema::TaskEvent::type);
    if (state.failed() && exit != events.end())
      text += std::format(": task \"{}\" has exited with {}", task, exit->exit_code());
  }
  return text;
}

// The wait goes on without them, too.
io::Task<void> tell_downloads(Context& context, const JobName& name, DownloadNews& news) {
  schema::JobAllocationsReply listed;
  (void)co_await context.get_into(route_of_job(name.id) + "/allocations", in_space(name.space), &listed, "Allocations");
  for (const std::string& line : news.lines(listed.allocations(), context.loop().now())) context.ui().line(line);
}

// An election or a restart of the agent does not end the wait.
io::Task<Result<schema::Job>> dead_job(Context& context, JobName name) {
  DownloadNews downloads;
  MonoTime downloads_due = context.loop().now() + kDownloadsLook;
  for (MonoTime answered = context.loop().now();;) {
    schema::Job job;
    const Result<> got = co_await context.get_into(route_of_job(name.id), in_space(name.space), &job);
    if (got.ok() && job.status() == "dead") co_return job;

    if (got.ok()) answered = context.loop().now();
    else if (got.error().code() == Code::kNotFound || context.loop().now() - answered > kLongestOutage)
      co_return got.error();

    if (got.ok() && answered >= downloads_due) {
      co_await tell_downloads(context, name, downloads);
      downloads_due = context.loop().now() + kDownloadsLook;
    }
    co_await context.await_news(kJobLook, {route_of_job(name.id)});
  }
}

}  // namespace

io::Task<int> await_end(Context& context, JobName name, FailsBy rule) {
  const Result<schema::Job> job = co_await dead_job(context, name);
  if (!job.ok()) co_return fail(context, "querying job", job.error());

  schema::JobSummary summary;
  const Result<> summed = co_await context.get_into(route_of_job(name.id) + "/summary", in_space(name.space), &summary);
  if (!summed.ok()) co_return fail(context, "querying job summary", summed.error());
  context.ui().line("\n" + context.ui().bold("Summary") + "\n" + show_summary(summary));
  if (rule == FailsBy::kAnyAttempt)
    co_return std::ranges::any_of(summary.summary(), [](const auto& group) { return group.second.failed() > 0; }) ? 2
                                                                                                                  : 0;

  schema::JobAllocationsReply listed;
  const Result<> got =
      co_await context.get_into(route_of_job(name.id) + "/allocations", in_space(name.space), &listed, "Allocations");
  if (!got.ok()) co_return fail(context, "querying allocations", got.error());

  bool failed = job->stop();
  if (failed) context.ui().error("The job was stopped");
  for (const schema::AllocListStub& alloc : last_allocs(*job, listed)) {
    if (alloc.client_status() == "complete") continue;
    context.ui().error(printable(describe_failure(alloc)));
    failed = true;
  }
  co_return failed ? 2 : 0;
}

Result<> check_job_ends(const schema::Job& job) {
  if (job.type() != "batch" && job.type() != "sysbatch")
    return {Code::kInvalid, "-wait is for batch and sysbatch jobs. `job run` follows the deployment of any other"};
  if (job.has_parameterized_job())
    return {Code::kInvalid, "a parameterized job does not run by itself: use `job dispatch -wait`"};
  if (job.has_periodic() && (!job.periodic().has_enabled() || job.periodic().enabled()))
    return {Code::kInvalid, "a periodic job does not end: use `job periodic force -wait`"};
  return {};
}

void show_waits(Context& context, const schema::JobAllocationsReply& listed) {
  constexpr size_t kMaxShown = 10;
  std::set<Row> waits;
  for (const schema::AllocListStub& alloc : listed.allocations()) {
    for (const auto& [task, state] : alloc.task_states()) {
      if (alloc.desired_status() != "run" || state.state() != "pending" || state.events().empty()) continue;

      const auto& details = state.events().rbegin()->details();
      const auto awaited = details.find(model::kHeldBackFor);
      if (awaited != details.end()) waits.insert({alloc.name(), alloc.node_name(), awaited->second});
    }
  }
  if (waits.empty()) return;

  std::vector<Row> rows{{"Instance", "Node", "Waits For"}};
  std::ranges::copy(waits | std::views::take(kMaxShown), std::back_inserter(rows));
  if (waits.size() > kMaxShown) rows.push_back({std::format("and {} more", waits.size() - kMaxShown), "", ""});
  context.ui().line("\n" + context.ui().bold("Waiting") + "\n" + table(rows));
}

io::Task<void> note_unused_checks(Context& context, const schema::Job& job) {
  const auto may_have_one = [](const schema::TaskGroup& group) {
    return std::ranges::any_of(group.tasks(), [](const schema::Task& task) {
      return drivers::is_container_driver(task.driver()) && !task.meta().contains(job_settings::kCheck.key);
    });
  };
  if (std::ranges::none_of(job.task_groups(), may_have_one)) co_return;

  schema::JobAllocationsReply listed;
  const Result<> got = co_await context.get_into(route_of_job(job.id()) + "/allocations", in_space(job.namespace_()),
                                                 &listed, "Allocations");
  if (!got.ok()) co_return;

  std::set<std::pair<std::string, std::string>> tasks;
  for (const schema::AllocListStub& alloc : listed.allocations()) {
    for (const auto& [task, state] : alloc.task_states()) {
      const auto says_so = [](const schema::TaskEvent& event) {
        return event.details().contains(model::kImageCheckUnused);
      };
      if (alloc.desired_status() == "run" && std::ranges::any_of(state.events(), says_so))
        tasks.emplace(alloc.task_group(), task);
    }
  }
  for (const auto& [group, task] : tasks) {
    context.ui().warn(printable(std::format(
        R"(Note: the image of task "{}" in group "{}" has a HEALTHCHECK, which is not run. Set {} in the task's meta: "image" )"
        R"(makes it the task's check, and "off" hides this note.)",
        task, group, job_settings::kCheck.key)));
  }
}

}  // namespace steppe::cli

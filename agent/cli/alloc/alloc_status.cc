#include <algorithm>
#include <format>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/alloc/exec_session.h"
#include "agent/cli/core/show.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"

namespace steppe::cli {

namespace {

// Refused here when the allocation has no such task, with the names of those that it has.
io::Task<Result<>> check_task(Context& context, std::string id, std::string task) {
  if (task.empty()) co_return Result<>();
  schema::Allocation alloc;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/allocation/" + id, {}, &alloc));
  const Result<std::string> known = task_of(alloc, task);
  if (!known.ok()) co_return known.error();
  co_return Result<>();
}

}  // namespace

io::Task<int> alloc_stop(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <alloc-id>");
  Result<std::string> id = co_await find_alloc(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  schema::Allocation alloc;
  if (Result<> got = co_await context.get_into("/v1/allocation/" + *id, {}, &alloc); !got.ok()) co_return fail(context, "querying allocation", got.error());
  http::Query query;
  if (alloc.job().type() == "batch") query.add("reschedule", "true");  // else its work would count as done
  query.add("no_shutdown_delay", flags.on("no-shutdown-delay") ? "true" : "false");
  Result<http::Response> response = co_await context.request("PUT", std::format("/v1/allocation/{}/stop", *id), std::move(query));
  if (!response.ok()) co_return fail(context, "stopping allocation", response.error());
  schema::AllocStopReply reply;
  if (Result<> read = read_answer(response->body, &reply); !read.ok()) co_return fail(context, "reading the answer", read.error());
  if (flags.on("detach")) {
    context.ui().line(reply.eval_id());
    co_return 0;
  }
  co_return co_await monitor_eval(context, reply.eval_id(), flags.on("verbose"));
}

io::Task<int> alloc_restart(Context& context, const Flags& flags) {
  if (flags.words().empty() || flags.words().size() > 2) co_return misused(context, "This command takes one or two arguments: <alloc-id> <task-name>");
  Result<std::string> id = co_await find_alloc(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  const std::string task = flags.words().size() == 2 ? flags.words()[1] : flags.text("task");
  if (flags.on("all-tasks") && !task.empty()) co_return usage(context, "The -all-tasks option is not allowed when restarting a specific task.");
  if (const Result<> checked = co_await check_task(context, *id, task); !checked.ok()) co_return usage(context, checked.error().message());
  schema::AllocRestartRequest request;
  request.set_task_name(task);
  request.set_all_tasks(flags.on("all-tasks"));
  Result<> put = co_await context.put_into(std::format("/v1/client/allocation/{}/restart", *id), {}, request, nullptr);
  if (!put.ok()) co_return usage(context, std::format("Failed to restart {}:\n\n{}", task.empty() ? "allocation" : "task", put.error().message()));
  co_return 0;
}

io::Task<int> alloc_signal(Context& context, const Flags& flags) {
  if (flags.words().empty() || flags.words().size() > 2) co_return misused(context, "This command takes up to two arguments: <alloc-id> <task>");
  Result<std::string> id = co_await find_alloc(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  const std::string task = flags.words().size() == 2 ? flags.words()[1] : flags.text("task");
  if (const Result<> checked = co_await check_task(context, *id, task); !checked.ok()) co_return usage(context, checked.error().message());
  schema::AllocSignalRequest request;
  request.set_signal(flags.text("s", "SIGKILL"));
  request.set_task(task);
  Result<> put = co_await context.put_into(std::format("/v1/client/allocation/{}/signal", *id), {}, request, nullptr);
  if (!put.ok()) co_return fail(context, "signalling allocation", put.error());
  co_return 0;
}

}  // namespace steppe::cli

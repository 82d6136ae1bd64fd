#include <algorithm>
#include <format>

#include "agent/cli/alloc/exec_session.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/core/show.h"
#include "agent/cli/job/commands.h"
#include "agent/cli/job/job_end.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/job.pb.h"
#include "init/io/wait.h"

namespace steppe::cli {

namespace {

constexpr Bytes kLongestPayload = Bytes::mib(1);  // the server takes less, and says how much

// key=value, one a flag.
Result<> read_meta(const Flags& flags, schema::JobDispatchRequest& request) {
  for (const std::string& item : flags.list("meta")) {
    const size_t equals = item.find('=');
    if (equals == std::string::npos) return Error(Code::kInvalid, "Error parsing meta value: " + item);
    (*request.mutable_meta())[item.substr(0, equals)] = item.substr(equals + 1);
  }
  return {};
}

}  // namespace

io::Task<int> job_dispatch(Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.empty() || words.size() > 2) {
    co_return misused(context, "This command takes one or two argument: <parameterized job> [input source]");
  }
  schema::JobDispatchRequest request;
  if (Result<> read = read_meta(flags, request); !read.ok()) co_return usage(context, read.error().message());
  if (words.size() == 2) {
    Result<std::string> payload = read_input_file(words[1], kLongestPayload, Input::kBytes);
    if (!payload.ok()) co_return fail(context, "reading input data", payload.error());
    request.set_data(*std::move(payload));
  }
  const Result<int64_t> priority = flags.number("priority", 0);
  if (!priority.ok()) co_return usage(context, priority.error().message());
  Result<JobName> name = co_await find_job(context, words[0], R"(ParentID == "" and ParameterizedJob is not nil)");
  if (!name.ok() && name.error().code() == Code::kNotFound) {
    co_return usage(context, std::format("No parameterized job(s) with prefix or ID \"{}\" found", words[0]));
  }
  if (!name.ok()) co_return usage(context, name.error().message());
  request.set_job_id(name->id);
  request.set_priority(*priority);
  request.set_id_prefix_template(flags.text("id-prefix-template"));
  http::Query query = in_space(name->space);
  if (flags.given("idempotency-token")) query.add("idempotency_token", flags.text("idempotency-token"));
  schema::JobDispatchReply reply;
  const std::string path = std::format("/v1/job/{}/dispatch", http::percent_encode(name->id));
  Result<> put = co_await context.put_into(path, std::move(query), request, &reply);
  if (!put.ok()) {
    context.ui().error("Failed to dispatch job: " + std::string(put.error().message()));
    co_return 1;
  }
  std::vector<Row> rows{{"Dispatched Job ID", reply.dispatched_job_id()}};
  if (!reply.eval_id().empty()) rows.push_back({"Evaluation ID", short_id(reply.eval_id(), flags.on("verbose"))});
  context.ui().line(key_values(rows));
  if (flags.on("detach") || reply.eval_id().empty()) co_return 0;
  context.ui().line();
  const int placed = co_await monitor_eval(context, reply.eval_id(), flags.on("verbose"));
  if (placed != 0 || !flags.on("wait")) co_return placed;
  co_return co_await await_end(context, {reply.dispatched_job_id(), name->space}, FailsBy::kAnyAttempt);
}

io::Task<int> job_action(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "An action name is required");
  if (flags.words().size() > 1) co_return misused(context, "This command takes one argument: <action>");
  if (!flags.given("job")) co_return misused(context, "A job ID is required");
  const bool any = !flags.given("alloc");
  if (any && !flags.given("group")) co_return misused(context, "A group name is required if no allocation is provided");
  if (any && !flags.given("task")) co_return misused(context, "A task name is required if no allocation is provided");
  Result<JobName> name = co_await find_job(context, flags.text("job"));
  if (!name.ok()) co_return usage(context, name.error().message());
  Result<std::string> id = Error(Code::kInvalid, "");
  if (any) id = co_await alloc_of_job(context, *name, flags.text("group"));
  else id = co_await find_alloc(context, flags.text("alloc"));
  if (!id.ok()) co_return usage(context, id.error().message());
  schema::Allocation alloc;
  Result<> got = co_await context.get_into("/v1/allocation/" + *id, {}, &alloc);
  if (!got.ok()) co_return fail(context, "querying allocation", got.error());
  const Result<std::string> task = task_of(alloc, flags.text("task"));
  if (!task.ok()) co_return usage(context, task.error().message());
  http::Query query = in_space(name->space);
  query.add("allocID", *id);
  query.add("task", *task);
  query.add("action", flags.words()[0]);
  const std::string path = std::format("/v1/job/{}/action", http::percent_encode(name->id));
  co_return co_await run_session(context, flags, path, std::move(query));
}

}  // namespace steppe::cli

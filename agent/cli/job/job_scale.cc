#include <algorithm>
#include <format>

#include "agent/cli/core/show.h"
#include "agent/cli/job/commands.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {

namespace {

struct GroupEvent {
  std::string group;
  schema::ScalingEvent event;
};

std::vector<Row> scaling_event_rows(const schema::JobScaleStatus& status, bool verbose) {
  std::vector<GroupEvent> events;
  for (const auto& [group, state] : status.task_groups()) {
    for (const schema::ScalingEvent& event : state.events()) events.push_back({group, event});
  }
  std::ranges::stable_sort(events, std::greater(), [](const GroupEvent& one) { return one.event.time(); });
  Row head{"Task Group", "Count", "PrevCount"};
  if (verbose) head.insert(head.end(), {"Error", "Message", "Eval ID"});
  head.push_back("Date");
  std::vector<Row> rows{head};
  for (const auto& [group, event] : events) {
    Row row{group, event.has_count() ? std::to_string(event.count()) : "", std::to_string(event.previous_count())};
    if (verbose) row.insert(row.end(), {show_flag(event.error()), event.message(), event.eval_id()});
    row.push_back(date(event.time()));
    rows.push_back(std::move(row));
  }
  return rows;
}

io::Task<Result<schema::JobScaleStatus>> read_scale_status(Context& context, JobName name) {
  schema::JobScaleStatus status;
  const std::string path = std::format("/v1/job/{}/scale", http::percent_encode(name.id));
  STEPPE_CO_TRY_VOID(co_await context.get_into(path, in_space(name.space), &status));
  co_return status;
}

std::string show_target(const google::protobuf::Map<std::string, std::string>& target) {
  std::vector<std::string> parts;
  for (const char* key : {"Namespace", "Job", "Group"}) {
    if (const auto found = target.find(key); found != target.end())
      parts.push_back(std::format("{}:{}", key, found->second));
  }
  return join(parts, ",");
}

std::string policy_table(const std::vector<schema::ScalingPolicyStub>& policies, bool verbose) {
  if (policies.empty()) return "No policies found";
  std::vector<Row> rows{{"ID", "Enabled", "Type", "Target"}};
  for (const schema::ScalingPolicyStub& policy : policies) {
    rows.push_back(
        {short_id(policy.id(), verbose), show_flag(policy.enabled()), policy.type(), show_target(policy.target())});
  }
  return table(rows);
}

}  // namespace

io::Task<int> job_scale(Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.size() < 2 || words.size() > 3) {
    co_return misused(context, "This command requires at least two arguments and no more than three");
  }
  const Result<int64_t> count = parse_int(words.back());
  if (!count.ok()) {
    co_return usage(context, std::format("Failed to convert count string to int: \"{}\" is no number", words.back()));
  }
  const Result<uint64_t> check = flags.unsigned_number("check-index", 0);
  if (!check.ok()) co_return usage(context, check.error().message());
  Result<JobName> name = co_await find_job(context, words[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  const Result<schema::JobScaleStatus> status = co_await read_scale_status(context, *name);
  if (!status.ok()) co_return fail(context, "querying job", status.error());
  std::string group = words.size() == 3 ? words[1] : "";
  if (group.empty() && status->task_groups_size() > 1) {
    co_return usage(context, "Group name required");
  }
  if (group.empty() && !status->task_groups().empty()) group = status->task_groups().begin()->first;
  if (!status->task_groups().contains(group))
    co_return usage(context, std::format("Group {} not found within job", group));
  schema::JobScaleRequest request;
  request.set_count(*count);
  (*request.mutable_target())["Job"] = name->id;
  (*request.mutable_target())["Group"] = group;
  request.set_message("submitted using the Steppe CLI");
  request.set_job_modify_index(*check);
  schema::JobRegisterReply reply;
  const std::string path = std::format("/v1/job/{}/scale", http::percent_encode(name->id));
  Result<> put = co_await context.put_into(path, in_space(name->space), request, &reply);
  if (!put.ok()) co_return fail(context, "submitting scaling request", put.error());
  if (!reply.eval_id().empty() && !flags.on("detach")) {
    co_return co_await monitor_eval(context, reply.eval_id(), flags.on("verbose"));
  }
  context.ui().line("Job scale successful");
  if (!reply.eval_id().empty()) context.ui().line("Evaluation ID: " + reply.eval_id());
  co_return 0;
}

io::Task<int> job_scaling_events(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job_id>");
  Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return usage(context, name.error().message());
  const Result<schema::JobScaleStatus> status = co_await read_scale_status(context, *name);
  if (!status.ok()) co_return fail(context, "listing scaling events", status.error());
  if (flags.on("json")) co_return print_json(context, *status, "task_groups");
  const std::vector<Row> rows = scaling_event_rows(*status, flags.on("verbose"));
  context.ui().line(rows.size() == 1 ? "No events found" : table(rows));
  co_return 0;
}

io::Task<int> scaling_policy_list(Context& context, const Flags& flags) {
  http::Query query;
  for (const char* name : {"type", "job"}) {
    if (flags.given(name)) query.add(name, flags.text(name));
  }
  if (flags.on("json")) {
    co_return co_await print_api(context, "listing scaling policies", "/v1/scaling/policies", std::move(query),
                                 "[*ScalingPolicyListStub");
  }
  schema::ScalingPolicyListReply reply;
  Result<> got = co_await context.get_into("/v1/scaling/policies", std::move(query), &reply, "Policies");
  if (!got.ok()) co_return fail(context, "listing scaling policies", got.error());
  context.ui().line(policy_table({reply.policies().begin(), reply.policies().end()}, flags.on("verbose")));
  co_return 0;
}

io::Task<int> scaling_policy_info(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <policy_id>");
  const std::string& prefix = flags.words()[0];
  schema::ScalingPolicyListReply list;
  Result<> got = co_await context.get_into("/v1/scaling/policies", {}, &list, "Policies");
  if (!got.ok()) co_return fail(context, "querying scaling policy", got.error());
  std::vector<schema::ScalingPolicyStub> found;
  for (const schema::ScalingPolicyStub& policy : list.policies()) {
    if (policy.id().starts_with(prefix)) found.push_back(policy);
  }
  if (found.empty())
    co_return usage(context, std::format("No scaling policies with prefix or id \"{}\" found", prefix));
  if (found.size() > 1) {
    co_return usage(context, "Prefix matched multiple scaling policies\n\n" + policy_table(found, flags.on("verbose")));
  }
  schema::ScalingPolicy policy;
  got = co_await context.get_into("/v1/scaling/policy/" + found[0].id(), {}, &policy);
  if (!got.ok()) co_return fail(context, "querying scaling policy", got.error());
  if (flags.on("json")) co_return print_json(context, policy);
  context.ui().line(key_values({{"ID", short_id(policy.id(), flags.on("verbose"))},
                                {"Enabled", show_flag(policy.enabled())},
                                {"Target", show_target(policy.target())},
                                {"Min", std::to_string(policy.min())},
                                {"Max", std::to_string(policy.max())}}));
  context.ui().line("\nPolicy:");
  if (policy.policy().empty()) context.ui().line("<empty>");
  else print_json(context, policy, "policy");
  co_return 0;
}

}  // namespace steppe::cli

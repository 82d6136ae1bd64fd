#include <algorithm>
#include <array>
#include <format>

#include "agent/cli/cluster/commands.h"
#include "agent/cli/core/show.h"
#include "agent/schema/codec.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/json/writer.h"

namespace steppe::cli {

namespace {

std::string placement_failures(const schema::Evaluation& eval) {
  return eval.status() == "blocked" ? "N/A - In Progress" : show_flag(!eval.failed_tg_allocs().empty());
}

std::string related_table(const schema::Evaluation& eval, bool verbose) {
  std::vector<Row> rows{{"ID", "Priority", "Triggered By", "Node ID", "Status", "Description"}};
  for (const schema::EvaluationStub& one : eval.related_evals()) {
    rows.push_back({short_id(one.id(), verbose), std::to_string(one.priority()), one.triggered_by(),
                    short_id(one.node_id(), verbose), one.status(), one.status_description()});
  }
  return table(rows);
}

// What the plan did, a row a group. The first five columns always stand there, the others where one is not zero.
std::string plan_table(const schema::PlanAnnotations& plan, bool verbose) {
  using Updates = schema::DesiredUpdates;
  struct Column {
    const char* title;
    uint64_t (Updates::*count)() const;
  };
  static constexpr std::array kColumns{
      Column{"Ignore", &Updates::ignore},
      Column{"Place", &Updates::place},
      Column{"Stop", &Updates::stop},
      Column{"InPlace", &Updates::in_place_update},
      Column{"Destructive", &Updates::destructive_update},
      Column{"Migrate", &Updates::migrate},
      Column{"Canary", &Updates::canary},
      Column{"Preemptions", &Updates::preemptions},
      Column{"Reschedule Now", &Updates::reschedule_now},
      Column{"Reschedule Later", &Updates::reschedule_later},
      Column{"Disconnect", &Updates::disconnect},
      Column{"Reconnect", &Updates::reconnect},
  };
  static constexpr size_t kAlways = 5;
  const auto groups = sorted(plan.desired_tg_updates());
  std::vector<Row> rows{{"Task Group"}};
  for (const auto& [name, updates] : groups) rows.push_back({name});
  for (size_t i = 0; i < kColumns.size(); ++i) {
    const Column& column = kColumns[i];
    const bool any = std::ranges::any_of(groups, [&](const auto& group) { return (group.second.*column.count)() > 0; });
    if (i >= kAlways && !verbose && !any) continue;
    rows[0].emplace_back(column.title);
    size_t row = 0;
    for (const auto& [name, updates] : groups) rows[++row].push_back(std::to_string((updates.*column.count)()));
  }
  return table(rows);
}

std::string preempted_table(const schema::PlanAnnotations& plan, int64_t now_ns, bool verbose) {
  std::vector<Row> rows{
      {"ID", "Job ID", "Node ID", "Task Group", "Version", "Desired", "Status", "Created", "Modified"}};
  for (const schema::AllocListStub& stub : plan.preempted_allocs()) {
    rows.push_back({short_id(stub.id(), verbose), stub.job_id(), short_id(stub.node_id(), verbose), stub.task_group(),
                    std::to_string(stub.job_version()), stub.desired_status(), stub.client_status(),
                    age(stub.create_time(), now_ns, false), age(stub.modify_time(), now_ns, false)});
  }
  return table(rows);
}

std::string basics(const schema::Evaluation& eval, int64_t now_ns, bool verbose) {
  std::vector<Row> rows{
      {"ID", short_id(eval.id(), verbose)},
      {"Create Time", age(eval.create_time(), now_ns, verbose)},
      {"Modify Time", age(eval.modify_time(), now_ns, verbose)},
      {"Status", eval.status()},
      {"Status Description", eval.status_description().empty() ? eval.status() : eval.status_description()},
      {"Type", eval.type()},
      {"TriggeredBy", eval.triggered_by()},
      {"Job ID", eval.job_id()},
      {"Namespace", eval.namespace_()}};
  if (eval.triggered_by() == "node-update" && !eval.node_id().empty()) rows.push_back({"Node ID", eval.node_id()});
  if (eval.triggered_by() == "max-plan-attempts" && !eval.previous_eval().empty())
    rows.push_back({"Previous Eval", eval.previous_eval()});
  rows.push_back({"Priority", std::to_string(eval.priority())});
  rows.push_back({"Placement Failures", placement_failures(eval)});
  if (eval.wait_until() != 0) rows.push_back({"Wait Until", date(eval.wait_until())});
  if (!eval.quota_limit_reached().empty()) rows.push_back({"Quota Limit Reached", eval.quota_limit_reached()});
  rows.push_back({"Previous Eval", short_id(eval.previous_eval(), verbose)});
  rows.push_back({"Next Eval", short_id(eval.next_eval(), verbose)});
  rows.push_back({"Blocked Eval", short_id(eval.blocked_eval(), verbose)});
  return key_values(rows);
}

void show_eval(Context& context, const schema::Evaluation& eval, const schema::EvalAllocationsReply& placed,
               bool verbose) {
  Ui& ui = context.ui();
  const auto section = [&](std::string_view title, const std::string& body) {
    ui.line("\n" + ui.bold(title) + "\n" + body);
  };
  ui.line(basics(eval, context.now_ns(), verbose));
  if (!eval.related_evals().empty()) section("Related Evaluations", related_table(eval, verbose));
  const schema::PlanAnnotations& plan = eval.plan_annotations();
  if (!plan.desired_tg_updates().empty()) section("Plan Annotations", plan_table(plan, verbose));
  if (!plan.preempted_allocs().empty())
    section("Preempted Allocations", preempted_table(plan, context.now_ns(), verbose));
  if (!placed.allocations().empty())
    section("Placed Allocations", show_allocs(placed.allocations(), context.now_ns(), false, verbose));
  if (eval.failed_tg_allocs().empty()) return;
  ui.line("\n" + ui.bold("Failed Placements"));
  for (const auto& [group, metric] : sorted(eval.failed_tg_allocs())) {
    ui.line(failed_group(group, metric));
    ui.line(show_metric(metric, false, "  "));
  }
  if (!eval.blocked_eval().empty())
    ui.line(std::format("\nEvaluation \"{}\" waiting for additional capacity to place remainder",
                        short_id(eval.blocked_eval(), verbose)));
}

}  // namespace

io::Task<int> eval_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  http::Query query;
  for (const auto& [flag, parameter] : {std::pair{"job", "job"},
                                        {"status", "status"},
                                        {"filter", "filter"},
                                        {"per-page", "per_page"},
                                        {"page-token", "next_token"}}) {
    if (flags.given(flag)) query.add(parameter, flags.text(flag));
  }
  constexpr const char* kDoing = "querying evaluations";
  if (flags.on("json"))
    co_return co_await print_api(context, kDoing, "/v1/evaluations", std::move(query), "[*Evaluation");
  schema::EvalListReply reply;
  const Result<> got = co_await context.get_into("/v1/evaluations", std::move(query), &reply, "Evaluations");
  if (!got.ok()) co_return fail(context, kDoing, got.error());
  if (reply.evaluations().empty()) {
    context.ui().line("No evals found");
    co_return 0;
  }
  const bool verbose = flags.on("verbose");
  std::vector<Row> rows{
      {"ID", "Priority", "Triggered By", "Job ID", "Namespace", "Node ID", "Status", "Placement Failures"}};
  for (const schema::Evaluation& eval : reply.evaluations()) {
    rows.push_back({short_id(eval.id(), verbose), std::to_string(eval.priority()), eval.triggered_by(), eval.job_id(),
                    eval.namespace_(), short_id(eval.node_id(), verbose), eval.status(), placement_failures(eval)});
  }
  context.ui().line(table(rows));
  tell_next_page(context);
  co_return 0;
}

io::Task<int> eval_status(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument");
  const Result<std::string> id = co_await find_eval(context, flags.words()[0]);
  if (!id.ok()) co_return usage(context, id.error().message());
  const bool verbose = flags.on("verbose");
  if (flags.on("monitor")) co_return co_await monitor_eval(context, *id, verbose);
  const std::string path = "/v1/evaluation/" + *id;
  http::Query related;
  related.add("related", "true");
  if (flags.on("json"))
    co_return co_await print_api(context, "querying evaluation", path, std::move(related), "Evaluation");
  schema::Evaluation eval;
  Result<> got = co_await context.get_into(path, std::move(related), &eval);
  if (!got.ok()) co_return fail(context, "querying evaluation", got.error());
  schema::EvalAllocationsReply placed;
  got = co_await context.get_into(path + "/allocations", {}, &placed, "Allocations");
  if (!got.ok()) co_return fail(context, "querying related allocations", got.error());
  show_eval(context, eval, placed, verbose);
  co_return 0;
}

namespace {

std::string delete_body(const Flags& flags) {
  std::string body;
  json::Writer writer(&body);
  writer.begin_object();
  if (flags.words().empty()) {
    writer.key("Filter");
    writer.text(flags.text("filter"));
  } else {
    writer.key("EvalIDs");
    writer.begin_array();
    writer.text(flags.words()[0]);
    writer.end_array();
  }
  writer.end_object();
  return body;
}

// How many a filter finds.
io::Task<Result<uint64_t>> count_evals(Context& context, std::string filter) {
  http::Query query;
  query.add("filter", std::move(filter));
  STEPPE_CO_TRY(const gotemplate::Value answer,
                co_await get_data(context, "/v1/evaluations/count", std::move(query), ""));
  co_return static_cast<uint64_t>(number_in(answer, "Count"));
}

}  // namespace

io::Task<int> eval_delete(Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (flags.given("filter") != words.empty() || words.size() > 1) {
    co_return usage(context, std::format("Error validating command args and flags: {}",
                                         words.size() > 1 ? std::format("expected 1 argument, got {}", words.size())
                                                          : "evaluation ID or filter flag required"));
  }
  schema::SchedulerConfigurationReply config;
  const Result<> got = co_await context.get_into("/v1/operator/scheduler/configuration", {}, &config);
  if (!got.ok()) co_return fail(context, "querying scheduler configuration", got.error());
  if (!config.scheduler_config().pause_eval_broker()) {
    const std::string set = context.program() + " operator scheduler set-config -pause-eval-broker=";
    context.ui().line(
        std::format("To delete evaluations you must first pause the eval broker by running \"{}true\"", set));
    context.ui().line(
        std::format("After the deletion is complete, unpause the eval broker by running \"{}false\"", set));
    co_return usage(context, "Eval broker is not paused");
  }
  uint64_t count = 1;
  if (words.empty()) {
    const Result<uint64_t> found = co_await count_evals(context, flags.text("filter"));
    if (!found.ok()) co_return fail(context, "deleting evaluations", found.error());
    count = *found;
    if (!flags.on("yes")) {
      const Result<bool> sure =
          co_await confirm(context, std::format("Are you sure you want to delete {} evals?", count));
      if (!sure.ok()) co_return usage(context, std::format("No evaluation was deleted: {}", sure.error().message()));
      if (!*sure) {
        context.ui().line("Cancelling eval deletion");
        co_return 0;
      }
    }
  }
  const Result<http::Response> done = co_await context.request("DELETE", "/v1/evaluations", {}, delete_body(flags));
  if (!done.ok()) co_return fail(context, "deleting evaluations", done.error());
  // Those whose allocations still run were passed over.
  if (const auto answer = read_api_data(done->body, "", DataUse::kJson);
      answer.ok() && !field(*answer, "Count").is_nil())
    count = static_cast<uint64_t>(number_in(*answer, "Count"));
  context.ui().line(count == 0 ? "No evaluations were deleted"
                               : std::format("Successfully deleted {} evaluation{}", count, count == 1 ? "" : "s"));
  co_return 0;
}

}  // namespace steppe::cli

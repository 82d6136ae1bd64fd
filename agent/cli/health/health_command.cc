#include <algorithm>
#include <format>

#include "agent/cli/core/conditions.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/health/checklist.h"
#include "agent/cli/health/commands.h"

namespace steppe::cli {
namespace {

constexpr int kShownOfOneKind = 5;

std::string coloured_severity(Ui& ui, const schema::Condition& one) {
  return one.severity() == "critical" ? ui.red(one.severity()) : ui.yellow(one.severity());
}

void print_conditions(Context& context, const schema::ConditionListReply& reply, const Flags& flags) {
  Ui& ui = context.ui();
  if (reply.conditions().empty()) return ui.line("Nothing needs attention");

  const bool all = flags.on("verbose");
  std::map<std::string, int> of_kind;
  for (const schema::Condition& one : reply.conditions()) {
    if (++of_kind[one.kind()] > kShownOfOneKind && !all) continue;

    const std::string severity = coloured_severity(ui, one);
    ui.line(std::format("{}: {} ({}, began {}{})", severity, ui.bold(printable(one.subject())), one.kind(),
                        age(one.since(), context.now_ns(), all),
                        one.count() > 1 ? std::format(", {} times", one.count()) : ""));
    ui.line("  " + show_condition(one, "  ") + "\n");
  }

  for (const auto& [kind, count] : of_kind) {
    if (count > kShownOfOneKind && !all)
      ui.line(std::format("{} more of kind {}: -verbose lists them", count - kShownOfOneKind, kind));
  }
  if (reply.omitted() > 0)
    ui.line(std::format("{} more are left out: choose with -namespace, -job or -node", reply.omitted()));
}

void print_node_loss(Ui& ui, const schema::NodeLoss& loss) {
  ui.line(std::format("If node {} died now:", printable(loss.node_name())));
  for (const schema::NodeLossEffect& effect : loss.effects()) {
    const schema::Condition& one = effect.condition();
    ui.line(std::format("\n{}: {} ({})", coloured_severity(ui, one), ui.bold(printable(one.subject())), one.kind()));
    ui.line("  " + printable(one.cause()));
    if (!one.next_step().empty()) ui.line("  Recovery: " + printable(one.next_step()));
  }
  if (loss.filtered()) ui.line("\nThis lists only what the token may read, in the chosen namespaces.");
}

io::Task<int> health_without(Context& context, const Flags& flags, http::Query query) {
  if (flags.given("job") || flags.given("node")) co_return misused(context, "-without takes neither -job nor -node");
  const Result<std::string> node = co_await find_node(context, flags.text("without"));
  if (!node.ok()) co_return usage(context, node.error().message());
  query.add("without", *node);

  schema::ConditionListReply reply;
  const Result<> got = co_await context.get_into("/v1/conditions", std::move(query), &reply);
  if (!got.ok()) co_return fail(context, "predicting the loss of the node", got.error());

  if (!flags.on("json")) print_node_loss(context.ui(), reply.without());
  else if (print_json(context, reply, "without") != 0) co_return 1;
  const auto is_harmless = [](const schema::NodeLossEffect& one) { return one.condition().severity() == "info"; };
  co_return std::ranges::all_of(reply.without().effects(), is_harmless) ? 0 : 2;
}

io::Task<int> health(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  if (flags.given("job") && flags.given("node")) co_return misused(context, "Give either -job or -node");

  http::Query query = in_space(context.options().space.empty() ? "*" : "");
  if (flags.given("without")) co_return co_await health_without(context, flags, std::move(query));
  if (flags.given("job")) {
    const Result<JobName> job = co_await find_job(context, flags.text("job"));
    if (!job.ok()) co_return usage(context, job.error().message());
    query = in_space(job->space);
    query.add("job_id", job->id);
  }
  if (flags.given("node")) {
    const Result<std::string> node = co_await find_node(context, flags.text("node"));
    if (!node.ok()) co_return usage(context, node.error().message());
    query.add("node_id", *node);
  }

  schema::ConditionListReply reply;
  const Result<> got = co_await context.get_into("/v1/conditions", std::move(query), &reply);
  if (!got.ok()) co_return fail(context, "reading the cluster's health", got.error());

  if (!flags.on("json")) print_conditions(context, reply, flags);
  else if (print_json(context, reply, "conditions") != 0) co_return 1;
  co_return std::ranges::all_of(reply.conditions(), [](const auto& one) { return one.severity() == "info"; }) ? 0 : 2;
}

}  // namespace

void add_health_command(std::vector<Command>& all) {
  all.push_back({"health",
                 "",
                 "show what is wrong, why, and what to do; exit code 2 if anything is",
                 {{"job", kText, "only this job"},
                  {"node", kText, "only this node"},
                  {"without", kText, "show what the death of this node would cost now"},
                  kVerbose,
                  kJson,
                  kTemplate},
                 health});
  all.push_back({"cluster checklist",
                 "",
                 "show what the cluster still lacks to be safe",
                 {{"dismiss", kList, "stop asking for servers, backups, notification or address; may be repeated"},
                  {"restore", kList, "ask for a dismissed item again; may be repeated"},
                  kJson,
                  kTemplate},
                 cluster_checklist});
}

}  // namespace steppe::cli

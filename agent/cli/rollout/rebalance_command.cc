#include "agent/cli/rollout/rebalance_command.h"

#include <algorithm>
#include <format>

#include "agent/cli/rollout/rollout_commands.h"
#include "agent/cli/rollout/rollout_view.h"
#include "agent/schema/rebalance.pb.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr const char* kRebalancePath = "/v1/rebalance";
constexpr Duration kRebalancePoll = std::chrono::milliseconds(500);
constexpr Duration kRebalancePatience = std::chrono::minutes(5);  // with an agent that does not answer

std::string show_moves(const schema::Rebalance& plan) {
  std::vector<Row> moves{{"Instance", "Namespace", "From", "To", "Reason"}};
  for (const schema::RebalanceMove& move : plan.moves()) {
    const char* warning = move.downtime() ? "; its service is down meanwhile" : "";
    moves.push_back({move.name(), move.namespace_(), move.from(), move.to(), move.reason() + warning});
  }
  std::vector<Row> stays{{"Instance", "Namespace", "Node", "Reason"}};
  for (const schema::RebalanceStay& stay : plan.stays())
    stays.push_back({stay.name(), stay.namespace_(), stay.node(), stay.reason()});

  std::string text = plan.moves().empty() ? "Nothing to move" : "Moves\n" + table(moves);
  if (plan.truncated()) text += "\nFurther moves are planned when these are done.";
  return text + titled_table("Left alone", std::move(stays), Detail::kAll);
}

// Prints each plan of a rebalance, and each change of its moves.
class MovePrinter {
 public:
  void print(Context& context, const schema::Rebalance& rebalance) {
    if (rebalance.status() == "planning") return;

    if (const std::string plan = show_moves(rebalance); std::exchange(plan_, plan) != plan) {
      context.ui().line(plan + (rebalance.moves().empty() ? "" : "\n"));
      states_.assign(static_cast<size_t>(rebalance.moves_size()), "pending");
    }

    auto printed = states_.begin();
    for (const schema::RebalanceMove& move : rebalance.moves()) {
      const std::string state = move.state() + (move.description().empty() ? "" : ": " + move.description());
      if (std::exchange(*printed++, state) != state)
        context.ui().line(printable(std::format("{} to {}: {}", move.name(), move.to(), state)));
    }
  }

 private:
  std::string plan_;
  std::vector<std::string> states_;
};

// Returns 0 if it completes, and 2 if it ends otherwise.
io::Task<int> follow_rebalance(Context& context, schema::Rebalance rebalance) {
  MovePrinter printer;
  printer.print(context, rebalance);

  MonoTime answered_at = context.loop().now();
  while (rebalance.status() == "planning" || rebalance.status() == "running") {
    co_await context.await_news(kRebalancePoll);
    schema::RebalanceReply reply;
    const Result<> got = co_await context.get_into(kRebalancePath, {}, &reply);
    if (!got.ok() && may_pass(got.error()) && context.loop().now() - answered_at < kRebalancePatience) continue;
    if (!got.ok()) co_return fail(context, "following the rebalance", got.error());

    if (reply.rebalance().id() != rebalance.id()) {
      context.ui().line("Another rebalance or a restore has taken its place");
      co_return 2;
    }
    answered_at = context.loop().now();
    rebalance = reply.rebalance();
    printer.print(context, rebalance);
  }

  const bool is_complete = rebalance.status() == "complete";
  if (!is_complete || !rebalance.moves().empty())
    context.ui().line(printable(std::format("Rebalance {}: {}", rebalance.status(), rebalance.status_description())));
  co_return is_complete ? 0 : 2;
}

io::Task<Result<>> send_rebalance(Context& context, const Flags& flags, schema::RebalanceReply& reply) {
  if (flags.on("status")) co_return co_await context.get_into(kRebalancePath, {}, &reply);
  if (flags.on("cancel")) {
    STEPPE_CO_TRY(const http::Response response, co_await context.request("DELETE", kRebalancePath, {}));
    co_return read_answer(response.body, &reply);
  }

  schema::RebalanceRequest request;
  request.set_allow_downtime(flags.on("allow-downtime"));
  const std::string path = std::string(kRebalancePath) + (flags.on("dry-run") ? "/plan" : "");
  co_return co_await context.put_into(path, {}, request, &reply);
}

io::Task<int> cluster_rebalance(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return usage(context, kNoArguments);
  const bool modes[] = {flags.on("dry-run"), flags.on("status"), flags.on("cancel")};
  if (std::ranges::count(modes, true) > 1) co_return usage(context, "Give only one of -dry-run, -status and -cancel");

  schema::RebalanceReply reply;
  const Result<> sent = co_await send_rebalance(context, flags, reply);
  if (!sent.ok()) co_return fail(context, "rebalancing", sent.error());
  if (flags.on("json")) co_return print_json(context, reply);

  if (flags.on("cancel")) context.ui().line("Rebalance cancelled. Moves that have begun will finish.");
  else if (flags.on("dry-run")) context.ui().line(show_moves(reply.rebalance()));
  else if (reply.rebalance().id().empty()) context.ui().line("No rebalance has run");
  else if (flags.on("detach")) MovePrinter().print(context, reply.rebalance());
  else co_return co_await follow_rebalance(context, reply.rebalance());
  co_return 0;
}

}  // namespace

Command rebalance_command() {
  return {"cluster rebalance",
          "",
          "spread the instances of services again: ends with 2 unless all moves are done",
          {{"dry-run", kSwitch, "only show the plan"},
           {"allow-downtime", kSwitch, "also move a service's only instance"},
           {"detach", kSwitch, "return at once"},
           {"status", kSwitch, "follow the latest one"},
           {"cancel", kSwitch, "begin no further moves"},
           {"json", kSwitch, "print JSON"}},
          cluster_rebalance};
}

io::Task<void> follow_rebalance_of(Context& context, std::string rollout_id) {
  schema::RebalanceReply reply;
  const Result<> got = co_await context.get_into(kRebalancePath, {}, &reply);
  if (!got.ok() || reply.rebalance().rollout_id() != rollout_id) co_return;

  context.ui().line("\nThe rollout ends with a rebalance.");
  (void)co_await follow_rebalance(context, reply.rebalance());
}

}  // namespace steppe::cli

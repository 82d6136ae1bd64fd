#include "agent/cli/rollout/rollout_view.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/show.h"
#include "agent/cli/core/ui.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr size_t kRowsPeopleRead = 50;
constexpr size_t kFailedStartsShown = 3;

std::string seconds_between(int64_t from_ns, int64_t to_ns) {
  return format_duration(std::chrono::seconds(std::max<int64_t>(0, to_ns - from_ns) / 1'000'000'000));
}

std::string about_time(int64_t nanoseconds) {
  return "about " + format_duration(std::chrono::ceil<std::chrono::minutes>(Duration(nanoseconds)));
}

std::string failed_starts(const schema::RolloutReply& reply, Detail detail) {
  std::string out;
  size_t shown = 0;
  for (const schema::RolloutNode& node : reply.nodes()) {
    if (node.failed_start().empty() || (detail == Detail::kShort && ++shown > kFailedStartsShown)) continue;
    out += "\n\nWhat " + printable(node.name()) + " kept of the failed start";
    for (const std::string_view line : split(trim(node.failed_start()), '\n')) out += "\n" + printable(line);
  }
  return out;
}

std::vector<Row> other_nodes(const schema::RolloutPlanReply& plan) {
  std::vector<Row> rows{{"Name", "Why"}};
  for (const std::string& name : plan.not_machines()) rows.push_back({name, "it is not a machine"});
  for (const std::string& name : plan.not_selected()) rows.push_back({name, "it is not selected"});
  for (const std::string& name : plan.up_to_date()) rows.push_back({name, "it is up to date"});
  return rows;
}

}  // namespace

std::string titled_table(std::string_view title, std::vector<Row> rows, Detail detail) {
  if (rows.size() == 1) return {};
  std::string more;
  if (detail == Detail::kShort && rows.size() > kRowsPeopleRead + 1) {
    more = std::format("\nand {} more (-verbose)", rows.size() - kRowsPeopleRead - 1);
    rows.resize(kRowsPeopleRead + 1);
  }
  return std::format("\n\n{}\n{}{}", title, table(rows), more);
}

std::string rollout_status_text(const schema::Rollout& rollout) {
  return rollout.status() + (rollout.status_description().empty() ? "" : ": " + rollout.status_description());
}

std::string node_counts_text(const schema::Rollout& rollout) {
  std::vector<std::string> counts;
  for (const auto& [state, count] : sorted(rollout.nodes())) counts.push_back(std::format("{} {}", count, state));
  return join(counts, ", ");
}

std::string turn_text(const schema::RolloutNode& node) {
  const bool on_its_way_back = node.going_back() && node.state() != "reverted";
  return node.state() + (on_its_way_back ? " (going back)" : "") + (node.reason().empty() ? "" : ": " + node.reason());
}

std::string show_rollout(const schema::RolloutReply& reply, int64_t now_ns, Detail detail) {
  const schema::Rollout& rollout = reply.rollout();
  std::vector<Row> about{{"ID", short_id(rollout.id(), detail == Detail::kAll)},
                         {"Image", std::format("{} ({})", rollout.version(), rollout.digest().substr(0, 12))},
                         {"Status", rollout_status_text(rollout)},
                         {"Nodes", node_counts_text(rollout)},
                         {"Started", age(rollout.create_time(), now_ns, detail == Detail::kAll)}};
  if (!rollout.profiles().empty()) about[1] = {"Delivers", rollout.version()};
  if (!rollout.catches_up_with().empty())
    about.push_back({"Repeats", short_id(rollout.catches_up_with(), detail == Detail::kAll)});
  if (rollout.end_time() != 0) about.push_back({"Took", seconds_between(rollout.create_time(), rollout.end_time())});
  if (rollout.time_left() != 0) {
    const auto has_ended = [](const schema::RolloutNode& node) {
      return node.state() == "done" || node.state() == "reverted" || node.state() == "lost" ||
             node.state() == "skipped";
    };
    about.push_back(
        {"Progress", std::format("{} of {}{}", std::ranges::count_if(reply.nodes(), has_ended), reply.nodes_size(),
                                 rollout.pace() > 1 ? std::format(", {} at once", rollout.pace()) : "")});
    about.push_back({"Time Left", about_time(rollout.time_left())});
  }
  if (rollout.spec().waves_size() > 1)
    about.push_back({"Wave", std::format("{} of {}", rollout.wave() + 1, rollout.spec().waves_size())});
  if (rollout.status() == "paused")
    about.push_back({"Next", "rollout resume, rollout abort, or rollout abort -revert"});

  std::vector<Row> classes{{"Hardware", "Failures"}};
  for (const schema::RolloutHardware& one : rollout.hardware()) {
    if (one.paused())
      classes.push_back({one.name(), one.failed() ? std::to_string(one.failures()) : "in an earlier rollout"});
  }
  std::vector<const schema::RolloutNode*> nodes;
  for (const schema::RolloutNode& node : reply.nodes()) nodes.push_back(&node);
  if (detail == Detail::kShort && nodes.size() > kRowsPeopleRead) {
    std::ranges::stable_sort(nodes, {}, [](const schema::RolloutNode* node) {
      return node->state() == "done" ? 3 : node->state() == "pending" ? 2 : node->state() == "skipped" ? 1 : 0;
    });
  }
  std::vector<Row> turns{{"Node ID", "Name", "From", "Took", "State"}};
  for (const schema::RolloutNode* node : nodes) {
    const bool timed = node->start_time() != 0 && (node->state() == "done" || node->state() == "reverted");
    turns.push_back({short_id(node->node_id(), detail == Detail::kAll), node->name(), node->from_version(),
                     timed ? seconds_between(node->start_time(), node->modify_time()) : "-", turn_text(*node)});
  }
  return key_values(about) + titled_table("Paused Hardware", std::move(classes), detail) +
         titled_table("Nodes", std::move(turns), detail) + failed_starts(reply, detail);
}

std::string show_rollout_plan(const schema::RolloutPlanReply& plan, Detail detail) {
  std::vector<Row> order{{"Step", "Wave", "Nodes"}}, moves{{"Step", "Allocation", "Namespace", "From", "To"}};
  std::vector<Row> down{{"Step", "Allocation", "Namespace", "From"}}, skipped{{"Name", "Why"}};
  int64_t nodes = 0, scheduled = 0;
  for (const schema::RolloutBatch& batch : plan.batches()) {
    const std::string step = std::to_string(order.size());
    order.push_back({step, std::to_string(batch.wave() + 1), join({batch.nodes().begin(), batch.nodes().end()}, ", ")});
    nodes += batch.nodes_size();
    if (batch.scheduled()) ++scheduled;
    for (const schema::RolloutMove& move : batch.moves()) {
      if (move.to().empty()) down.push_back({step, move.name(), move.namespace_(), move.from()});
      else moves.push_back({step, move.name(), move.namespace_(), move.from(), move.to()});
    }
  }
  for (const schema::RolloutNode& node : plan.skipped()) skipped.push_back({node.name(), node.reason()});
  std::vector<std::string> warnings(plan.warnings().begin(), plan.warnings().end());
  if (scheduled < plan.batches_size()) {
    warnings.push_back(
        std::format("in a cluster of this size, moves are worked out for the first {} steps only", scheduled));
  }
  std::string out =
      key_values({{"Image", std::format("{} ({})", plan.rollout().version(), plan.rollout().digest().substr(0, 12))},
                  {"Nodes", std::format("{} in {} steps, {} skipped", nodes, plan.batches_size(), plan.skipped_size())},
                  {"Other Nodes", std::format("{} up to date, {} not selected, {} not machines", plan.up_to_date_size(),
                                              plan.not_selected_size(), plan.not_machines_size())},
                  {"Expected Time", about_time(plan.rollout().time_left())},
                  {"Moves", std::to_string(moves.size() - 1)},
                  {"Would Be Down", std::to_string(down.size() - 1)}});
  out += titled_table("Order", std::move(order), detail) + titled_table("Moves", std::move(moves), detail) +
         titled_table("Staying, and Down for the Reboot", std::move(down), detail) +
         titled_table("Skipped", std::move(skipped), detail) + titled_table("Other Nodes", other_nodes(plan), detail);
  if (!warnings.empty()) out += "\n";
  for (const std::string& warning : warnings) out += "\nNote: " + printable(warning);
  return out;
}

}  // namespace steppe::cli

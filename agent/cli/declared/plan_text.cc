#include "agent/cli/declared/plan_text.h"

#include <format>

#include "agent/model/advice/command_line.h"

namespace steppe::cli::declared {
namespace {

std::string headline_of(const Ui& ui, const Step& step) {
  if (step.change.is_unseen) return ui.yellow("? " + describe(step.key)) + " is not compared: this token cannot see it";
  if (!step.change.failure.empty()) return ui.red("! " + describe(step.key));

  switch (step.change.action) {
    case Action::kCreate: return ui.green("+ " + describe(step.key));
    case Action::kUpdate: return ui.yellow("~ " + describe(step.key));
    case Action::kRemove: return ui.red("- " + describe(step.key));
    case Action::kNone: break;
  }
  return "  " + describe(step.key);
}

void show_steps(Ui& ui, const Plan& plan) {
  for (const Step& step : plan.steps) {
    const Change& change = step.change;
    if (change.action == Action::kNone && change.notes.empty() && change.failure.empty() && !change.is_unseen) continue;

    ui.line(headline_of(ui, step));
    if (!change.failure.empty()) ui.line("    " + printable(change.failure));
    if (change.action != Action::kNone) {
      for (const std::string& line : change.details) ui.line("    " + printable(line));
      for (const std::string& effect : change.effects) ui.line(ui.bold("    ! " + printable(effect)));
    }
    for (const std::string& note : change.notes) ui.line("    note: " + printable(note));
  }
}

void show_missing_variables(Context& context, const Prerequisites& missing) {
  std::map<std::pair<std::string, std::string>, std::vector<std::string>> items;
  for (const SecretRef& secret : missing.variables)
    items[{secret.space, secret.path}].push_back(secret.item.empty() ? "KEY" : secret.item);
  if (items.empty()) return;

  context.ui().line(context.ui().bold("Missing variables:"));
  for (const auto& [variable, names] : items) {
    CommandLine command = missing.incomplete.contains({variable.first, variable.second, ""}) ? CommandLine("var patch")
                                                                                             : CommandLine("var put");
    command.in(variable.first).operand(variable.second);
    for (const std::string& name : names) command.operand(name + "=VALUE");
    context.ui().line("    " + command.text(context.program()));
  }
  context.ui().line("    A management token can store them before their namespace exists. In a script, add -out none.");
}

void show_list(Ui& ui, std::string_view title, const std::set<std::string>& lines) {
  if (!lines.empty()) ui.line(ui.bold(title));
  for (const std::string& line : lines) ui.line("    " + printable(line));
}

std::string summary_of(const Plan& plan) {
  std::string text = std::format("Plan: {} to create, {} to change, {} to remove.", plan.count(Action::kCreate),
                                 plan.count(Action::kUpdate), plan.count(Action::kRemove));
  if (!plan.has_changes()) text = "No changes.";
  if (plan.unseen() > 0) text += std::format(" Not compared: {}.", plan.unseen());
  if (plan.unseen_changes() > 0)
    text += std::format(" Changed, for a token with more rights: {}.", plan.unseen_changes());
  if (const size_t failed = plan.failures() - plan.unseen_changes(); failed > 0)
    text += std::format(" Failed: {}. A failed job stays so until its files change, or you give -retry.", failed);
  return text;
}

}  // namespace

void show_plan(Context& context, const Plan& plan, const Prerequisites& missing) {
  Ui& ui = context.ui();
  show_steps(ui, plan);
  show_missing_variables(context, missing);
  show_list(ui, "Jobs that run now, and whose new versions could not start:", missing.obstacles);
  show_list(ui, "Rights that this token lacks to apply the folder:", missing.rights);
  ui.line(summary_of(plan));
}

void show_policy(Ui& ui, const Plan& plan) { show_list(ui, "The policy that applies this folder:", plan.policy); }

}  // namespace steppe::cli::declared

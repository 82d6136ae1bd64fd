#include "agent/cli/health/checklist.h"

#include <algorithm>
#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/schema/overview.pb.h"

namespace steppe::cli {
namespace {

constexpr const char* kChecklistPath = "/v1/operator/checklist";

void print_checklist_steps(Ui& ui, const schema::ChecklistReply& list) {
  std::string last;
  for (const schema::ChecklistItem& item : list.items()) {
    if (item.state() != "missing") continue;
    if (last.empty()) ui.line("\nTo be safe, the cluster still needs:");
    ui.line(std::format("\n  {}. {}\n    {}", ui.bold(item.title()), item.detail(), item.command()));
    last = item.name();
  }

  if (!last.empty())
    ui.line(std::format("\nTo do without one, dismiss it: {}",
                        CommandLine("cluster checklist").option("-dismiss", last).quoted()));
}

// Checks all names first, so that a wrong one changes nothing.
io::Task<Result<>> change_dismissals(Context& context, const Flags& flags, schema::ChecklistReply& list) {
  std::map<std::string, bool> changes;
  for (const std::string_view flag : {"dismiss", "restore"}) {
    const bool dismissed = flag == "dismiss";
    for (const std::string& name : flags.list(flag)) {
      if (!std::ranges::contains(list.items(), name, &schema::ChecklistItem::name))
        co_return Error(Code::kInvalid,
                        std::format("it has no item \"{}\": name servers, backups, notification or address", name));
      if (changes.emplace(name, dismissed).first->second != dismissed)
        co_return Error(Code::kInvalid, std::format("give {} to either -dismiss or -restore", name));
    }
  }

  for (const auto& [name, dismissed] : changes) {
    schema::ChecklistRequest request;
    request.set_name(name);
    request.set_dismissed(dismissed);
    list.Clear();
    STEPPE_CO_TRY_VOID(co_await context.put_into(std::format("{}/{}", kChecklistPath, name), {}, request, &list));
  }
  co_return Result<>();
}

}  // namespace

io::Task<int> cluster_checklist(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::ChecklistReply list;
  const Result<> got = co_await context.get_into(kChecklistPath, {}, &list);
  if (!got.ok()) co_return fail(context, "reading the checklist", got.error());

  const Result<> changed = co_await change_dismissals(context, flags, list);
  if (!changed.ok()) co_return fail(context, "changing the checklist", changed.error());
  if (flags.on("json")) co_return print_json(context, list, "items");

  std::vector<Row> rows{{"Item", "State"}};
  for (const schema::ChecklistItem& item : list.items()) rows.push_back({item.name(), item.state()});
  context.ui().line(table(rows));
  print_checklist_steps(context.ui(), list);
  co_return 0;
}

io::Task<void> print_missing_items(Context& context) {
  schema::ChecklistReply list;
  const Result<> got = co_await context.get_into(kChecklistPath, {}, &list);
  if (got.ok()) print_checklist_steps(context.ui(), list);
  else
    context.ui().line("\n" + CommandLine("cluster checklist").quoted() + " shows what the cluster lacks to be safe.");
}

}  // namespace steppe::cli

#include <format>

#include "agent/cli/data/commands.h"
#include "agent/schema/changes.pb.h"

namespace steppe::cli {
namespace {

std::string actor_of(const schema::Change& change) {
  if (change.token().empty()) return change.actor();
  return change.actor().empty() ? "token " + change.token() : std::format("{} ({})", change.actor(), change.token());
}

Row row_of_change(const schema::Change& change) {
  std::string result = change.result();
  if (change.count() > 0) result += std::format(", {} more", change.count());

  Row row{date(change.time()), actor_of(change), change.address(), change.action(),
          change.namespace_(), change.object(),  result,           change.detail()};
  for (std::string& cell : row) {
    if (cell.empty()) cell = "-";
  }
  return row;
}

Result<http::Query> changes_query(const Context& context, const Flags& flags) {
  http::Query query = in_space(context.options().space.empty() ? "*" : "");
  for (const char* name : {"actor", "object", "kind", "since", "until"}) query.add(name, flags.text(name));
  if (!flags.given("n")) return query;

  STEPPE_TRY(const int64_t limit, flags.count("n", 0));
  if (limit == 0) return Error(Code::kInvalid, "-n must be at least 1");
  query.add("limit", std::to_string(limit));
  return query;
}

}  // namespace

// Exits with 2 when records may be missing.
io::Task<int> log_changes(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<http::Query> query = changes_query(context, flags);
  if (!query.ok()) co_return fail(context, "reading changes", query.error());

  schema::ChangeListReply reply;
  const Result<> got = co_await context.get_into("/v1/logs/changes", *query, &reply);
  if (!got.ok()) co_return fail(context, "reading changes", got.error());

  Ui& ui = context.ui();
  std::vector<Row> rows{{"Time", "Actor", "Address", "Action", "Namespace", "Object", "Result", "Detail"}};
  for (const schema::Change& change : reply.changes()) rows.push_back(row_of_change(change));
  if (flags.on("json")) print_json(context, reply, "changes");
  else ui.line(reply.changes().empty() ? "No records" : table(rows));

  if (reply.truncated())
    ui.warn(std::format("These are the newest {} records: -n or -until shows older ones", reply.changes_size()));
  for (const std::string& gap : reply.gaps()) ui.warn(printable(gap));
  co_return reply.gaps().empty() ? 0 : 2;
}

}  // namespace steppe::cli

#include <format>
#include <ranges>
#include <set>

#include "agent/cli/core/node_lookup.h"
#include "agent/cli/data/commands.h"
#include "agent/schema/codec.h"
#include "agent/schema/logs.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kLinesSkipped =
    "Some lines were skipped: they came faster than they can be read, or an agent is older than this command";

// Tabs stay, as in stack traces.
std::string printable_line(std::string_view text) {
  std::vector<std::string> parts;
  for (const std::string_view part : split(text, '\t')) parts.push_back(printable(part));
  return join(parts, "\t");
}

std::string shown_line(const schema::OutputLine& line) {
  return printable_line(std::format("{}.{:03}Z {} {}/{} {} {}  {}", date(line.time()).substr(0, 19),
                                    line.time() / 1'000'000 % 1000, line.node_name(), line.job_id(), line.task(),
                                    short_id(line.alloc_id(), false), line.stream(), line.text()));
}

class FramePrinter {
 public:
  FramePrinter(Ui& ui, const Flags& flags) : ui_(ui), flags_(flags) {}

  io::Task<Result<>> take(std::string_view piece) {
    for (size_t end = piece.find('\n'); end != std::string_view::npos; end = piece.find('\n')) {
      schema::OutputFrame frame;
      STEPPE_CO_TRY_VOID(read_answer(std::exchange(begun_, {}).append(piece.substr(0, end)), &frame));
      print(frame);
      piece.remove_prefix(end + 1);
    }
    begun_ += piece;
    co_return Result<>();
  }

  // Returns the exit code.
  int finish() {
    if (!has_lines_) ui_.warn("No lines found");
    return unsearched_.empty() ? 0 : 2;
  }

 private:
  void print(const schema::OutputFrame& frame) {
    const bool is_tail = flags_.given("tail");
    if (frame.truncated() && is_tail) ui_.warn(std::string(kLinesSkipped));
    else if (frame.truncated() && !first_)
      ui_.warn("Some lines were skipped: they came faster than they can be followed");
    first_ = false;
    has_lines_ = has_lines_ || !frame.lines().empty() || flags_.on("f");

    std::string text;
    for (const schema::OutputLine& line : frame.lines())
      text += (flags_.on("json") ? schema::write_json(line) : shown_line(line)) + "\n";
    ui_.text(text);

    if (!flags_.on("f") && !is_tail && frame.truncated())
      ui_.warn(std::format("These are the newest {} lines: -n or -until shows older ones", frame.lines_size()));

    // A follower's nodes are all asked again in each round.
    const std::set<std::string> named = flags_.on("f") ? std::exchange(unsearched_, {}) : unsearched_;
    for (const schema::UnsearchedNode& node : frame.unsearched()) {
      unsearched_.insert(node.node_id());
      if (!named.contains(node.node_id()))
        ui_.warn(printable(std::format("Lines of node {} may be missing: {}", node.node_name(), node.reason())));
    }
  }

  Ui& ui_;
  const Flags& flags_;
  std::string begun_;
  std::set<std::string> unsearched_;
  bool first_ = true, has_lines_ = false;
};

// No job is looked up: its logs outlive it.
http::Query job_and_alloc(const Flags& flags) {
  http::Query query;
  query.add("job_id", flags.text("job"));
  query.add("alloc_id", lower(flags.text("alloc")));
  return query;
}

io::Task<Result<http::Query>> search_query(Context& context, const Flags& flags) {
  http::Query query = job_and_alloc(flags);
  for (const char* name : {"task", "since", "until"}) query.add(name, flags.text(name));
  for (const char* name : {"tail", "tasks"}) {  // of `compose logs`
    if (flags.given(name)) query.add(name, flags.text(name));
  }
  if (!flags.words().empty()) query.add("pattern", (flags.on("i") ? "(?i)" : "") + flags.words()[0]);
  if (flags.on("stdout") != flags.on("stderr")) query.add("stream", flags.on("stdout") ? "stdout" : "stderr");
  if (flags.on("f")) query.add("follow", "true");

  if (flags.given("n")) {
    STEPPE_CO_TRY(const int64_t lines, flags.count("n", 0));
    if (lines == 0) co_return Error(Code::kInvalid, "-n must be at least 1; -f -since 0s shows only new lines");
    query.add("limit", std::to_string(lines));
  }
  if (flags.given("node")) {
    STEPPE_CO_TRY(std::string id, co_await node_by_name_or_id(context, flags.text("node")));
    query.add("node_id", std::move(id));
  }
  co_return query;
}

void print_output(Ui& ui, std::string_view stream, std::string_view text) {
  if (text.empty()) return;
  for (const std::string_view line : split(text, '\n')) ui.line(std::format("  {}  {}", stream, printable_line(line)));
}

}  // namespace

// Exits with 2 when a node was not searched.
io::Task<int> log_search(Context& context, const Flags& flags) {
  if (flags.words().size() > 1)
    co_return misused(context, "This command takes at most one argument, after the flags: [pattern]");
  const Result<http::Query> query = co_await search_query(context, flags);
  if (!query.ok()) co_return fail(context, "searching logs", query.error());

  FramePrinter frames(context.ui(), flags);
  const Result<> done =
      co_await context.stream("/v1/logs/search", *query, std::bind_front(&FramePrinter::take, &frames), {});
  if (!done.ok()) co_return fail(context, "searching logs", done.error());
  co_return frames.finish();
}

io::Task<int> log_failures(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::TaskFailureListReply reply;
  const Result<> got = co_await context.get_into("/v1/logs/failures", job_and_alloc(flags), &reply, "Failures");
  if (!got.ok()) co_return fail(context, "reading failures", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "failures");

  Ui& ui = context.ui();
  if (reply.failures().empty()) ui.line("No failed tasks");
  for (const schema::TaskFailure& failure : reply.failures() | std::views::reverse) {
    ui.line(
        ui.bold(printable(std::format("{} {} {}/{} {}: {}", date(failure.time()), failure.node_name(), failure.job_id(),
                                      failure.task(), short_id(failure.alloc_id(), false), failure.reason()))));
    print_output(ui, "stdout", failure.standard_output());
    print_output(ui, "stderr", failure.standard_error());
  }
  co_return 0;
}

}  // namespace steppe::cli

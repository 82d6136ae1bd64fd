#include <algorithm>
#include <format>
#include <map>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/alloc/exec_session.h"
#include "agent/cli/core/terminal.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/io/wait.h"

namespace steppe::cli {

namespace {

// The task that the user means: behind the allocation, by -task, or the only one. A name behind the allocation is for the
// node to know: logs of a task outlive the job's version that had it.
io::Task<Result<std::string>> log_task(Context& context, const Flags& flags, std::string alloc_id) {
  if (flags.words().size() == 2 && !flags.given("task")) co_return flags.words()[1];
  schema::Allocation alloc;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/allocation/" + alloc_id, {}, &alloc));
  co_return task_of(alloc, flags.text("task"));
}

struct Printer {
  static io::Task<Result<>> out(Ui& ui, std::string_view piece) {
    ui.raw(piece);
    co_return Result<>();
  }
  static io::Task<Result<>> err(Ui& ui, std::string_view piece) {
    ui.raw_error(piece);
    co_return Result<>();
  }
};

}  // namespace

http::BodySink printer(Ui& ui, bool to_stderr) {
  if (to_stderr) return [&ui](std::string_view piece) { return Printer::err(ui, piece); };
  return [&ui](std::string_view piece) { return Printer::out(ui, piece); };
}

namespace {

constexpr int64_t kBytesPerLine = 120;  // how far -n looks back for a line
constexpr int64_t kTailLines = 10;
constexpr Duration kFileLook = std::chrono::milliseconds(250);

// The last lines of what is there: read back by a guess of their size, cut at the newline.
std::string last_lines(const std::string& text, int64_t lines) {
  size_t at = text.size();
  if (at > 0 && text[at - 1] == '\n') --at;
  while (lines-- > 0) {
    if (at == 0) return text;
    const size_t newline = text.rfind('\n', at - 1);
    if (newline == std::string::npos) return text;
    at = newline;
  }
  return text.substr(at + 1);
}

// How much of the end is wanted, by -tail, -n and -c; without them all of it.
struct Tail {
  bool wanted = false;
  bool by_bytes = false;
  int64_t lines = kTailLines;
  int64_t bytes = 0;
};

Result<Tail> tail_of(const Flags& flags) {
  Tail tail{.wanted = flags.on("tail") || flags.given("n") || flags.given("c"), .by_bytes = flags.given("c")};
  STEPPE_TRY(tail.lines, flags.count("n", kTailLines));
  STEPPE_TRY(tail.bytes, flags.count("c", tail.lines * kBytesPerLine));
  return tail;
}

struct LogRequest {
  std::string path;
  std::string task;
  std::string type;
  Tail tail;
};

http::Query log_query(const LogRequest& request, bool follow, std::string origin, int64_t offset) {
  http::Query query;
  query.add("task", request.task);
  query.add("type", request.type);
  query.add("plain", "true");
  query.add("follow", follow ? "true" : "false");
  query.add("origin", std::move(origin));
  query.add("offset", std::to_string(offset));
  return query;
}

struct Collector {
  static io::Task<Result<>> add(std::string& all, std::string_view piece) {
    all.append(piece);
    co_return Result<>();
  }
};

// The last lines of a log that is followed: they come first in the stream, and are cut to their number once it has passed
// what was there before.
class LastLines {
 public:
  LastLines(http::BodySink then, size_t there, int64_t lines) : then_(std::move(then)), there_(there), lines_(lines), passed_(there == 0) {}

  io::Task<Result<>> take(std::string_view piece) {
    if (passed_) co_return co_await then_(piece);
    first_.append(piece);
    if (first_.size() < there_) co_return Result<>();
    passed_ = true;
    const std::string shown = last_lines(first_, lines_);
    co_return co_await then_(shown);
  }

 private:
  http::BodySink then_;
  const size_t there_;
  const int64_t lines_;
  std::string first_;
  bool passed_;
};

io::Task<Result<>> print_log(Context& context, const Flags& flags, LogRequest request) {
  const io::Deadline forever;
  const Tail tail = request.tail;
  const bool follow = flags.on("f");
  http::BodySink print = printer(context.ui(), request.type == "stderr" && !flags.on("stderr"));
  const std::string origin = tail.wanted ? "end" : "start";
  const int64_t offset = tail.wanted ? tail.bytes : 0;
  if (!tail.wanted || tail.by_bytes) co_return co_await context.stream(request.path, log_query(request, follow, origin, offset), print, forever);
  std::string end;
  http::BodySink collect = [&end](std::string_view piece) { return Collector::add(end, piece); };
  STEPPE_CO_TRY_VOID(co_await context.stream(request.path, log_query(request, false, origin, offset), std::move(collect), forever));
  if (!follow) {
    const std::string shown = last_lines(end, tail.lines);
    co_return co_await print(shown);
  }
  // The same end again, and on from there: a stream that began now would miss what was written meanwhile.
  LastLines lines(std::move(print), end.size(), tail.lines);
  http::BodySink sink = [&lines](std::string_view piece) { return lines.take(piece); };
  co_return co_await context.stream(request.path, log_query(request, true, origin, offset), std::move(sink), forever);
}

io::Task<void> print_log_into(Context& context, const Flags& flags, LogRequest request, Result<>& result) {
  result = co_await print_log(context, flags, std::move(request));
}

}  // namespace

io::Task<int> alloc_logs(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, flags.on("job") ? "A job ID is required" : "An allocation ID is required");
  if (flags.words().size() > 2) co_return misused(context, "This command takes one or two arguments");
  const Result<Tail> tail = tail_of(flags);
  if (!tail.ok()) co_return usage(context, tail.error().message());
  Result<std::string> id = co_await alloc_of(context, flags);
  if (!id.ok()) co_return usage(context, id.error().message());
  Result<std::string> task = co_await log_task(context, flags, *id);
  if (!task.ok()) co_return usage(context, "Failed to validate task: " + task.error().message());
  const std::string path = "/v1/client/fs/logs/" + *id;
  // Without a choice stdout is shown, as scripts expect; who follows sees both.
  const bool both = flags.on("stderr") == flags.on("stdout") && (flags.on("stderr") || (flags.on("f") && !tail->wanted));
  std::vector<std::string> types{flags.on("stderr") && !both ? "stderr" : "stdout"};
  if (both) types.push_back("stderr");
  if (flags.on("f")) end_well_on_interrupt();
  std::vector<Result<>> results(types.size());
  io::Scope scope(context.loop());
  for (size_t i = 0; i < types.size(); ++i) scope.spawn(print_log_into(context, flags, {path, *task, types[i], *tail}, results[i]));
  co_await scope.join();
  for (size_t i = 0; i < types.size(); ++i) {
    if (results[i].ok()) continue;
    co_return usage(context, std::format("Failed to read {} file: error {} file: {}", types[i], tail->wanted ? "tailing" : "reading", results[i].error().message()));
  }
  co_return 0;
}

namespace {

io::Task<int> show_directory(Context& context, const Flags& flags, std::string id, std::string path) {
  http::Query query;
  query.add("path", path);
  schema::FsListReply reply;
  Result<> got = co_await context.get_into("/v1/client/fs/ls/" + id, std::move(query), &reply, "Files");
  if (!got.ok()) co_return fail(context, "listing alloc dir", got.error());
  std::vector<Row> rows{{"Mode", "Size", "Modified Time", "Name"}};
  for (const schema::AllocFileInfo& file : reply.files()) {
    const std::string size = flags.on("H") ? std::to_string(file.size()) : size_text(static_cast<uint64_t>(file.size()));
    rows.push_back({file.file_mode(), size, date(file.mod_time()), file.name() + (file.is_dir() ? "/" : "")});
  }
  context.ui().line(table(rows));
  co_return 0;
}

// Prints what is added to a file behind `offset`, until Ctrl-C or until it is gone. One that got shorter is read anew.
io::Task<int> follow_file(Context& context, std::string id, std::string path, int64_t offset) {
  end_well_on_interrupt();
  while (true) {
    http::Query query;
    query.add("path", path);
    schema::AllocFileInfo info;
    const Result<> got = co_await context.get_into("/v1/client/fs/stat/" + id, query, &info);
    if (!got.ok()) co_return fail(context, "tailing file", got.error());
    if (info.size() < offset) offset = 0;
    if (info.size() == offset) {
      static_cast<void>(co_await io::sleep_for(context.loop(), kFileLook, {}));
      continue;
    }
    query.add("offset", std::to_string(offset));
    query.add("limit", std::to_string(info.size() - offset));
    const Result<> read = co_await context.stream("/v1/client/fs/readat/" + id, std::move(query), printer(context.ui(), false), {});
    if (!read.ok()) co_return fail(context, "tailing file", read.error());
    offset = info.size();
  }
}

}  // namespace

io::Task<int> alloc_fs(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, flags.on("job") ? "A job ID is required" : "An allocation ID is required");
  if (flags.words().size() > 2) co_return misused(context, "This command takes one or two arguments: <allocation> [<path>]");
  const Result<Tail> tail = tail_of(flags);
  if (!tail.ok()) co_return usage(context, tail.error().message());
  Result<std::string> id = co_await alloc_of(context, flags);
  if (!id.ok()) co_return usage(context, id.error().message());
  const std::string path = flags.words().size() == 2 ? flags.words()[1] : "/";
  http::Query query;
  query.add("path", path);
  schema::AllocFileInfo info;
  Result<> got = co_await context.get_into("/v1/client/fs/stat/" + *id, query, &info);
  if (!got.ok()) co_return usage(context, got.error().message());
  if (flags.on("stat")) {
    const std::string size = flags.on("H") ? std::to_string(info.size()) : size_text(static_cast<uint64_t>(info.size()));
    context.ui().line(table({{"Mode", "Size", "Modified Time", "Content Type", "Name"}, {info.file_mode(), size, date(info.mod_time()), info.content_type(), info.name() + (info.is_dir() ? "/" : "")}}));
    co_return 0;
  }
  if (info.is_dir()) co_return co_await show_directory(context, flags, *id, path);
  if (flags.on("f") && !tail->wanted) co_return co_await follow_file(context, *id, path, 0);
  const io::Deadline forever;
  std::string endpoint = "/v1/client/fs/cat/" + *id;
  if (tail->wanted) {
    endpoint = "/v1/client/fs/readat/" + *id;
    query.add("offset", std::to_string(std::max<int64_t>(0, info.size() - tail->bytes)));
    query.add("limit", std::to_string(std::min(tail->bytes, info.size())));
  }
  const bool whole_lines = tail->wanted && !tail->by_bytes;
  std::string end;
  http::BodySink collect = [&end](std::string_view piece) { return Collector::add(end, piece); };
  got = co_await context.stream(std::move(endpoint), std::move(query), whole_lines ? std::move(collect) : printer(context.ui(), false), forever);
  if (!got.ok()) co_return fail(context, "reading file", got.error());
  if (whole_lines) context.ui().raw(last_lines(end, tail->lines));
  if (flags.on("f")) co_return co_await follow_file(context, *id, path, info.size());
  co_return 0;
}

}  // namespace steppe::cli

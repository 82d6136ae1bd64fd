#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/alloc/exec_session.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/terminal.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/json/reader.h"
#include "init/json/writer.h"

namespace steppe::cli {

namespace {

std::string json_array(const std::vector<std::string>& words, size_t from) {
  std::string text;
  json::Writer writer(&text);
  writer.begin_array();
  for (size_t i = from; i < words.size(); ++i) writer.text(words[i]);
  writer.end_array();
  return text;
}

// {"stdout":{"data":b64}} and its like: the object behind `key`. Returns whether it closes the channel.
bool read_channel(json::Reader& reader, std::string* into) {
  if (reader.next() != json::Kind::kObject) return false;

  bool closed = false;
  while (reader.next() == json::Kind::kKey) {
    const bool data = reader.text() == "data", close = reader.text() == "close";
    const json::Kind kind = reader.next();
    if (kind == json::Kind::kString && data) *into = unbase64(reader.text()).value_or("");
    if (kind == json::Kind::kTrue && close) closed = true;
  }
  return closed;
}

}  // namespace

Result<ExecFrame> parse_exec_frame(std::string_view text) {
  ExecFrame frame;
  json::Reader reader(text);
  if (reader.next() != json::Kind::kObject) return reader.error_here("expected an object");
  while (reader.next() == json::Kind::kKey) {
    const std::string key(reader.text());
    if (key == "stdout") {
      frame.out_closed = read_channel(reader, &frame.out);
    } else if (key == "stderr") {
      read_channel(reader, &frame.err);
    } else if (key == "exited") {
      frame.exited = reader.next() == json::Kind::kTrue;
    } else if (key == "result") {
      if (reader.next() != json::Kind::kObject) continue;
      while (reader.next() == json::Kind::kKey) {
        const bool code = reader.text() == "exit_code";
        if (reader.next() == json::Kind::kNumber && code) frame.exit_code = reader.integer().value_or(0);
      }
    } else {
      reader.next();
      reader.skip();
    }
  }
  if (reader.failed()) return reader.error();
  return frame;
}

std::string input_frame(std::string_view bytes) {
  if (bytes.empty()) return R"({"stdin":{"close":true}})";
  return std::format(R"({{"stdin":{{"data":"{}"}}}})", base64(as_bytes(bytes)));
}

namespace {

std::string resize_frame(TerminalSize size) { return std::format("{{\"tty_size\":{{\"height\":{},\"width\":{}}}}}", size.height, size.width); }

io::Task<void> send_input(Context& context, http::WebSocket& socket, std::stop_token stop) {
  std::string buffer(4096, '\0');
  const io::Deadline deadline{.stop = std::move(stop)};
  while (true) {
    Result<size_t> count = co_await read_input(context.loop(), STDIN_FILENO, std::as_writable_bytes(std::span(buffer)), deadline);
    if (!count.ok()) co_return;
    std::string frame = input_frame(std::string_view(buffer).substr(0, *count));
    if (!(co_await socket.send_text(std::move(frame), deadline)).ok() || *count == 0) co_return;
  }
}

// Keeps the connection alive and tells when the window changed.
io::Task<void> send_heartbeats(Context& context, http::WebSocket& socket, bool tty, std::stop_token stop) {
  std::optional<TerminalSize> last;
  int beats = 0;
  while (!stop.stop_requested()) {
    const std::optional<TerminalSize> size = tty ? terminal_size(STDIN_FILENO) : std::nullopt;
    const bool changed = size && (!last || last->height != size->height || last->width != size->width);
    const io::Deadline deadline{.stop = stop};
    if (changed) {
      last = size;
      if (!(co_await socket.send_text(resize_frame(*size), deadline)).ok()) co_return;
    } else if (beats % 20 == 19 && !(co_await socket.send_text("{}", deadline)).ok()) {
      co_return;
    }
    ++beats;
    if (!(co_await io::sleep_for(context.loop(), std::chrono::milliseconds(500), stop)).ok()) co_return;
  }
}

io::Task<int> converse(Context& context, http::WebSocket& socket, bool interactive, bool tty) {
  io::Scope scope(context.loop());
  if (interactive) scope.spawn(send_input(context, socket, scope.token()));
  else static_cast<void>(co_await socket.send_text("{\"stdin\":{\"close\":true}}", {}));  // what reads to the end of its input must find one
  scope.spawn(send_heartbeats(context, socket, tty, scope.token()));
  int code = 1;
  while (true) {
    Result<http::WebSocket::Message> message = co_await socket.receive({});
    if (!message.ok()) {
      fail(context, "talking to the task", message.error());
      break;
    }
    if (message->closed) {
      if (message->code != 1000) context.ui().error(std::format("failed to exec into task: {}", message->text));
      break;
    }
    Result<ExecFrame> frame = parse_exec_frame(message->text);
    if (!frame.ok()) continue;
    context.ui().raw(frame->out);
    context.ui().raw_error(frame->err);
    if (frame->exited) {
      code = static_cast<int>(frame->exit_code);
      break;
    }
  }
  scope.request_stop();
  co_await scope.join();
  co_return code;
}

}  // namespace

Result<std::string> task_of(const schema::Allocation& alloc, const std::string& wanted) {
  // The job knows them all from the start; their states are reported a moment later.
  std::vector<std::string> names;
  if (const schema::TaskGroup* group = model::find_group(alloc.job(), alloc.task_group())) {
    for (const schema::Task& task : group->tasks()) names.push_back(task.name());
  }
  std::ranges::sort(names);
  if (!wanted.empty() && std::ranges::contains(names, wanted)) return wanted;
  if (!wanted.empty()) return Error(Code::kNotFound, std::format("Could not find task named: {}, found:\n{}", wanted, join(names, "\n")));
  if (names.size() == 1) return names[0];
  return Error(Code::kInvalid, std::format("Allocation \"{}\" is running the following tasks:\n  * {}\n\nPlease specify the task.", short_id(alloc.id(), false), join(names, "\n  * ")));
}

io::Task<int> run_session(Context& context, const Flags& flags, std::string path, http::Query query) {
  const bool interactive = !flags.given("i") || flags.on("i");
  const bool tty = flags.given("t") ? flags.on("t") : interactive && is_terminal(STDIN_FILENO) && is_terminal(STDOUT_FILENO);
  query.add("tty", tty ? "true" : "false");
  Result<std::unique_ptr<http::WebSocket>> socket = co_await context.websocket(std::move(path), std::move(query));
  if (!socket.ok()) co_return fail(context, "starting the command", socket.error());
  std::optional<RawMode> raw;
  if (tty) {
    Result<RawMode> entered = RawMode::enter(STDIN_FILENO);
    if (!entered.ok()) co_return fail(context, "switching the terminal to raw mode", entered.error());
    raw.emplace(std::move(*entered));
  }
  co_return co_await converse(context, **socket, interactive, tty);
}

io::Task<Result<http::Query>> session_query(Context& context, const Flags& flags, std::string alloc_id) {
  schema::Allocation alloc;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/allocation/" + alloc_id, {}, &alloc));
  STEPPE_CO_TRY(std::string task, task_of(alloc, flags.text("task")));

  http::Query query;
  query.add("task", std::move(task));
  if (flags.given("user")) query.add("user", flags.text("user"));
  co_return query;
}

io::Task<int> alloc_debug(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, flags.on("job") ? "A job ID is required" : "An allocation ID is required");
  const Result<std::string> id = co_await alloc_of(context, flags);
  if (!id.ok()) co_return usage(context, id.error().message());
  Result<http::Query> query = co_await session_query(context, flags, *id);
  if (!query.ok()) co_return fail(context, "finding the task", query.error());

  query->add("command", flags.words().size() > 1 ? json_array(flags.words(), 1) : json_array({"sh"}, 0));
  query->add("image", flags.text("image", "busybox:stable"));
  query->add("failed", show_flag(flags.on("failed")));
  co_return co_await run_session(context, flags, std::format("/v1/client/allocation/{}/debug", *id), *std::move(query));
}

io::Task<int> alloc_exec(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, flags.on("job") ? "A job ID is required" : "An allocation ID is required");
  if (!flags.on("job") && flags.words()[0].size() == 1) co_return usage(context, "Alloc ID must contain at least two characters");
  if (flags.words().size() < 2) co_return misused(context, "A command is required");
  const Result<std::string> id = co_await alloc_of(context, flags);
  if (!id.ok()) co_return usage(context, id.error().message());
  schema::Allocation alloc;
  Result<> got = co_await context.get_into("/v1/allocation/" + *id, {}, &alloc);
  if (!got.ok()) co_return fail(context, "querying allocation", got.error());
  const Result<std::string> task = task_of(alloc, flags.text("task"));
  if (!task.ok()) co_return usage(context, task.error().message());
  http::Query query;
  query.add("task", *task);
  query.add("command", json_array(flags.words(), 1));
  if (flags.given("user")) query.add("user", flags.text("user"));
  const char* route = flags.given("user") ? "exec-as" : "exec";
  co_return co_await run_session(context, flags, std::format("/v1/client/allocation/{}/{}", *id, route), std::move(query));
}

}  // namespace steppe::cli

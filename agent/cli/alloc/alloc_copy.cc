// `alloc cp`. The tar stream is the input or output of a command in the task (agent/fetch/copy).
#include <fcntl.h>

#include <cerrno>
#include <format>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/alloc/exec_session.h"
#include "agent/fetch/copy/packer.h"
#include "agent/fetch/copy/unpack.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::cli {
namespace {

// "ALLOCATION:PATH". A local path with a colon begins with "/" or ".".
bool is_remote(std::string_view word) { return word.contains(':') && word.find_first_of("/.:") != 0; }

io::Task<Result<>> write_to_pipe(io::Loop& loop, int pipe, std::string_view bytes, std::stop_token reader_gone) {
  while (!bytes.empty() && !reader_gone.stop_requested()) {
    const Result<size_t> written = kernel::write_now(pipe, as_bytes(bytes));
    if (written.ok()) bytes.remove_prefix(*written);
    else if (written.error().code() != Code::kUnavailable) co_return written.error();
    else (void)co_await io::wait_ready(loop, pipe, io::Readiness::kWritable, {.stop = reader_gone});
  }
  co_return Result<>();
}

class Transfer {
 public:
  Transfer(Context& context, http::WebSocket& socket) : context_(context), socket_(socket) {}

  io::Task<Result<>> upload(copy::Place source) {
    copy::Packer packer(std::move(source), [this](const std::string& text) { context_.ui().warn(printable(text)); });
    io::Scope scope(context_.loop());
    scope.spawn(send_archive(packer, scope.token()));

    const Result<> remote = co_await receive();
    scope.request_stop();
    co_await scope.join();
    co_return local_.ok() ? remote : local_;
  }

  io::Task<Result<>> download(copy::Place destination) {
    STEPPE_CO_TRY(pipe_, kernel::make_pipe());
    if (::fcntl(pipe_.write.get(), F_SETFL, O_NONBLOCK) != 0) co_return Error::from_errno(errno, "make a pipe");
    io::Scope scope(context_.loop());
    scope.spawn(unpack_archive(destination));

    // An archive that the task has cut short is the task's failure.
    const Result<> remote = co_await receive();
    const bool task_failed = !remote.ok() && local_.ok();
    pipe_.write.reset();
    co_await scope.join();
    co_return task_failed ? remote : local_;
  }

 private:
  void fail_locally(Error error) {
    local_ = std::move(error);
    failed_.request_stop();
  }

  io::Task<void> send_archive(copy::Packer& packer, std::stop_token stop) {
    while (!stop.stop_requested()) {
      const Result<std::string> piece = co_await io::run_blocking(context_.loop(), [&] { return packer.next(); });
      if (!piece.ok()) co_return fail_locally(piece.error());

      const Result<> sent = co_await socket_.send_text(input_frame(*piece), {.stop = stop});
      if (!sent.ok() || piece->empty()) co_return;
    }
  }

  io::Task<void> unpack_archive(const copy::Place& destination) {
    const auto unpack = [&] { return copy::unpack(pipe_.read.get(), destination); };
    const Result<> done = co_await io::run_blocking(context_.loop(), unpack);
    if (!done.ok()) fail_locally(done.error());
    unpacked_.request_stop();
  }

  // Until the command in the task has ended, or this side has failed.
  io::Task<Result<>> receive() {
    while (local_.ok()) {
      STEPPE_CO_TRY(const http::WebSocket::Message message, co_await socket_.receive({.stop = failed_.get_token()}));
      if (message.closed) co_return Error(Code::kIo, message.text.empty() ? "the connection was closed" : message.text);

      STEPPE_CO_TRY(const ExecFrame frame, parse_exec_frame(message.text));
      for (const std::string_view line : split(frame.err, '\n')) {
        if (!line.empty()) context_.ui().error(printable(line));
      }
      if (pipe_.write)
        STEPPE_CO_TRY_VOID(
            co_await write_to_pipe(context_.loop(), pipe_.write.get(), frame.out, unpacked_.get_token()));

      if (frame.exited && frame.exit_code == 0) break;
      if (frame.exited)
        co_return Error(Code::kIo, std::format("it failed in the task (exit code {})", frame.exit_code));
    }
    co_return local_;
  }

  Context& context_;
  http::WebSocket& socket_;
  kernel::Pipe pipe_;  // to the thread that unpacks
  Result<> local_;
  std::stop_source failed_, unpacked_;
};

io::Task<Result<std::string>> find_named_alloc(Context& context, const Flags& flags, std::string name) {
  if (!flags.on("job")) co_return co_await find_alloc(context, std::move(name));

  STEPPE_CO_TRY(JobName job, co_await find_job(context, std::move(name)));
  co_return co_await alloc_of_job(context, std::move(job), flags.text("group"));
}

io::Task<Result<>> copy_files(Context& context, const Flags& flags) {
  const bool inward = is_remote(flags.words()[1]);
  const std::string& local = flags.words()[inward ? 0 : 1];
  const std::string& remote = flags.words()[inward ? 1 : 0];
  const std::string path = remote.substr(remote.find(':') + 1);
  const std::string name = copy::name_of(inward ? local : path);
  STEPPE_CO_TRY(copy::Place place, inward ? copy::find_source(local) : copy::find_destination(local, name));

  STEPPE_CO_TRY(const std::string id, co_await find_named_alloc(context, flags, remote.substr(0, remote.find(':'))));
  STEPPE_CO_TRY(http::Query query, co_await session_query(context, flags, id));
  query.add("direction", inward ? "in" : "out");
  query.add("path", path);
  query.add("name", name);
  STEPPE_CO_TRY(const auto socket, co_await context.websocket(std::format("/v1/client/allocation/{}/copy", id), query));

  Transfer transfer(context, *socket);
  if (inward) co_return co_await transfer.upload(std::move(place));
  co_return co_await transfer.download(std::move(place));
}

}  // namespace

io::Task<int> alloc_copy(Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.size() != 2 || is_remote(words[0]) == is_remote(words[1]) || words[0].empty() || words[1].empty())
    co_return misused(context, "This command takes a source and a destination, one of them as <allocation>:<path>");
  if (words[0] == "-" || words[1] == "-")
    co_return misused(context, "Standard input and output are not supported: name a file, or ./- for one called -");

  const Result<> copied = co_await copy_files(context, flags);
  co_return copied.ok() ? 0
                        : fail(context, "copying", Error(copied.error().code(), printable(copied.error().message())));
}

}  // namespace steppe::cli

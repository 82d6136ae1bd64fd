#include "agent/volumes/restic/backup_listing.h"

#include <fcntl.h>

#include "agent/lib/document/document.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::restic {
namespace {

constexpr size_t kMaxListedLineBytes = 1 << 20;

// Closing the pipe early ends restic.
io::Task<Result<>> visit_listing(io::Loop& loop, kernel::Fd pipe, const FileVisitor& visit) {
  const kernel::Fd listing = std::move(pipe);
  std::string buffer(16 << 10, '\0'), rest;
  while (true) {
    STEPPE_CO_TRY_VOID(co_await io::wait_ready(loop, listing.get(), io::Readiness::kReadable, {}));
    const Result<size_t> count = kernel::read_now(listing.get(), std::as_writable_bytes(std::span(buffer)));
    if (!count.ok() && count.error().code() == Code::kUnavailable) continue;
    if (!count.ok()) co_return count.error();
    if (*count == 0) co_return Result<>();

    rest.append(buffer, 0, *count);
    for (size_t end = rest.find('\n'); end != std::string::npos; end = rest.find('\n')) {
      STEPPE_CO_TRY_VOID(read_listed_file(std::string_view(rest).substr(0, end), visit));
      rest.erase(0, end + 1);
    }
    if (rest.size() > kMaxListedLineBytes) co_return Error(Code::kCorrupt, "it has too long a path");
    co_await io::yield(loop);
  }
}

io::Task<void> write_listing(const Runner& run, std::string id, kernel::Fd pipe, Result<std::string>& result) {
  Run listing{.arguments = {"ls", "--json", "--no-lock", std::move(id)}, .output = std::move(pipe)};
  result = co_await run(std::move(listing));
}

}  // namespace

Result<> read_listed_file(std::string_view line, const FileVisitor& visit) {
  STEPPE_TRY(const auto entry, document::Document::parse(line));
  if (entry.first("type") != "file") return {};
  return visit({entry.first("path"), parse_uint(entry.first("size")).value_or(0)});
}

io::Task<Result<>> list_backup(io::Loop& loop, Runner run, std::string id, FileVisitor visit) {
  STEPPE_CO_TRY(kernel::Pipe pipe, kernel::make_pipe());
  ::fcntl(pipe.read.get(), F_SETFL, O_NONBLOCK);

  Result<std::string> listed;
  io::Scope writer(loop);
  writer.spawn(write_listing(run, id, std::move(pipe.write), listed));
  Result<> visited = co_await visit_listing(loop, std::move(pipe.read), visit);
  co_await writer.join();

  if (visited.ok() && !listed.ok()) visited = listed.error();
  co_return std::move(visited).wrap("list the files of backup " + id);
}

}  // namespace steppe::restic

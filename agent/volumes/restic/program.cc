#include "agent/volumes/restic/program.h"

#include <fcntl.h>

#include <algorithm>
#include <csignal>
#include <format>

#include "agent/lib/document/document.h"
#include "agent/volumes/restic/repository.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/io/posix_child_in.h"
#include "init/io/scope.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::restic {
namespace {

constexpr size_t kMaxOutputBytes = 16 << 20, kMaxErrorBytes = 8 << 10, kMaxQuotedBytes = 500;

// restic reports each retry, and ends with the cause. A stack trace may follow that.
std::string last_words(std::string_view errors) {
  if (const size_t fatal = errors.rfind("Fatal: "); fatal != std::string_view::npos && errors.size() > kMaxQuotedBytes)
    errors = errors.substr(fatal, kMaxQuotedBytes);
  errors.remove_prefix(errors.size() - std::min(errors.size(), kMaxQuotedBytes));

  std::string said = to_utf8(trim(errors));
  std::ranges::replace_if(said, [](unsigned char c) { return c < ' '; }, ' ');
  return said;
}

Error failure_of(const std::string& command, const io::ExitStatus& exit, std::string_view errors) {
  const std::string end =
      exit.signal != 0 ? std::format("signal {}", exit.signal) : std::format("exit code {}", exit.code);
  return {Code::kIo, std::format("restic {} ended with {}: {}", command, end, last_words(errors))};
}

std::vector<std::string> environment_of(const Run& run) {
  // Two threads and small packs bound restic's share of a node that also runs tasks.
  std::vector<std::string> all{"RESTIC_PASSWORD=" + run.password.reveal(),
                               "RESTIC_CACHE_DIR=" + run.scratch + "/cache",
                               "TMPDIR=" + run.scratch,
                               "RESTIC_PACK_SIZE=8",
                               "GOMAXPROCS=2",
                               "TZ=UTC"};
  for (const Secret& entry : run.environment) all.push_back(entry.reveal());
  return all;
}

}  // namespace

io::Task<void> collect_output(io::Loop& loop, int fd, std::string& into, size_t limit, std::stop_token stop) {
  std::string buffer(16 << 10, '\0');
  for (bool last_try = false;;) {
    const Result<size_t> count = kernel::read_now(fd, std::as_writable_bytes(std::span(buffer)));
    if (count.ok() && *count > 0) {
      into.append(buffer, 0, *count);
      if (into.size() > limit) into.erase(0, into.size() - limit);
      co_await io::yield(loop);
      continue;
    }
    if (count.ok() || count.error().code() != Code::kUnavailable || last_try) co_return;
    last_try = !(co_await io::wait_ready(loop, fd, io::Readiness::kReadable, {.stop = stop})).ok();
  }
}

Result<std::string> find_program() {
  for (const char* path :
       {"/usr/local/bin/restic", "/usr/bin/restic", "/run/steppe/extensions/restic/usr/bin/restic"}) {
    if (io::kind_of_path(path) == io::PathKind::kFile) return std::string(path);
  }
  return {Code::kUnsupported,
          "restic is in neither /usr/bin nor /usr/local/bin: install the package restic. On a machine, add \"restic\" "
          "to `extensions { use = [...] }` in its configuration; an image of your own needs -var restic=true"};
}

io::Task<Result<std::string>> run_program(io::Loop& loop, Run run, io::Deadline deadline) {
  STEPPE_ASSERT(!run.arguments.empty() && !run.scratch.empty());
  STEPPE_CO_TRY(const std::string program, find_program());
  STEPPE_CO_TRY(kernel::Pipe out, kernel::make_pipe());
  STEPPE_CO_TRY(kernel::Pipe err, kernel::make_pipe());
  for (const kernel::Pipe* pipe : {&out, &err}) ::fcntl(pipe->read.get(), F_SETFL, O_NONBLOCK);
  if (run.output.valid()) out.write = std::move(run.output);
  if (!run.input.valid()) {
    STEPPE_CO_TRY(run.input, kernel::open_host("/dev/null", O_RDONLY));
  }

  const std::unique_ptr<io::Processes> processes = io::make_posix_processes_in(loop, run.directory);
  const io::SpawnOptions options{.program = program,
                                 .arguments = run.arguments,
                                 .environment = environment_of(run),
                                 .descriptors = {{run.input.get(), 0}, {out.write.get(), 1}, {err.write.get(), 2}}};
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(options));
  for (kernel::Fd* given : {&run.input, &out.write, &err.write}) given->reset();
  co_await bulk::lower_priority(loop, child->pid());

  std::string output, errors;
  io::Scope readers(loop);
  readers.spawn(collect_output(loop, out.read.get(), output, kMaxOutputBytes, readers.token()));
  readers.spawn(collect_output(loop, err.read.get(), errors, kMaxErrorBytes, readers.token()));
  const Result<io::ExitStatus> exit = co_await child->wait(std::move(deadline));
  if (!exit.ok()) {
    // The child's destructor would wait for it on the loop.
    (void)child->signal(SIGKILL);
    (void)co_await child->wait({});
  }
  readers.request_stop();
  co_await readers.join();

  if (!exit.ok() && exit.error().code() == Code::kTimeout)
    co_return Error(Code::kTimeout, std::format("restic {} took too long: {}", run.arguments[0], last_words(errors)));
  if (!exit.ok()) co_return exit.error().wrap("restic " + run.arguments[0]);
  if (!exit->ok()) co_return failure_of(run.arguments[0], *exit, errors);
  co_return output;
}

std::vector<std::string> backup_arguments(const schema::Backup& backup) {
  std::string time = format_rfc3339({backup.time()});
  std::ranges::replace(time, 'T', ' ');
  time.pop_back();

  // --force reads every file, because a write through a mapping need not change a file's size or times.
  std::vector<std::string> all{"backup", "--quiet", "--force", "--time=" + time, "--host=" + backup.node_name()};
  if (backup.partial()) all.insert(all.end(), {"--tag", kPartialTag});
  if (backup.dump()) all.insert(all.end(), {"--stdin", "--stdin-filename", kDumpName, "--tag", kDumpName});
  else all.emplace_back(".");
  return all;
}

Result<std::vector<schema::Backup>> parse_backups(std::string_view json) {
  STEPPE_TRY(const auto list, document::Document::parse(std::format(R"({{"list":{}}})", json)).wrap("restic's list"));
  std::vector<schema::Backup> backups;
  for (const document::Document* one : list.all("list")) {
    const Result<WallTime> time = parse_rfc3339(one->first("time"));
    if (!time.ok() || !is_object_id(one->first("id")))
      return {Code::kCorrupt, "restic has listed a snapshot without a time or an id"};

    schema::Backup& backup = backups.emplace_back();
    backup.set_id(one->first("id"));
    backup.set_time(time->unix_ns);
    backup.set_node_name(to_utf8(one->first("hostname").substr(0, 256)));
    backup.set_bytes(parse_uint(one->first("summary/total_bytes_processed")).value_or(0));
    backup.set_dump(one->has("tags", kDumpName));
    backup.set_partial(one->has("tags", kPartialTag));
  }
  std::ranges::stable_sort(backups, std::greater(), &schema::Backup::time);
  return backups;
}

Result<std::vector<int64_t>> parse_expired(std::string_view json) {
  std::vector<int64_t> times;
  if (trim(json).empty()) return times;

  STEPPE_TRY(const auto list, document::Document::parse(std::format(R"({{"list":{}}})", json)).wrap("restic's list"));
  for (const document::Document* one : list.all("list/remove")) {
    STEPPE_TRY(const WallTime time, parse_rfc3339(one->first("time")).wrap("restic's list"));
    times.push_back(time.unix_ns);
  }
  return times;
}

Result<schema::Backup> choose_backup(const std::vector<schema::Backup>& backups, std::string_view id) {
  if (backups.empty()) return {Code::kNotFound, "the repository has no backup"};
  if (id.empty()) return backups.front();

  const auto matches = [&](const schema::Backup& backup) { return backup.id().starts_with(id); };
  const auto count = std::ranges::count_if(backups, matches);
  if (count == 0) return {Code::kNotFound, std::format("no backup has the id \"{}\"", id)};
  if (count > 1) return {Code::kInvalid, std::format("the ids of {} backups begin with \"{}\"", count, id)};
  return *std::ranges::find_if(backups, matches);
}

}  // namespace steppe::restic

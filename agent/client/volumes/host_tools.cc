#include "agent/client/volumes/host_tools.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <array>
#include <filesystem>
#include <format>

#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/io/posix_child.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

constexpr size_t kMostProgramOutput = 64 << 10;
constexpr Duration kDrainPeriod = std::chrono::milliseconds(50);

// As much as a pipe holds, so that a program that never stops writing does not hold the loop.
void drain_pipe(const kernel::Fd& pipe, std::string& into) {
  std::array<std::byte, kMostProgramOutput> buffer;
  if (const Result<size_t> count = kernel::read_now(pipe.get(), buffer); count.ok())
    into += as_text({buffer.data(), *count});
  if (into.size() > kMostProgramOutput) into.erase(0, into.size() - kMostProgramOutput);
}

}  // namespace

io::Task<Result<ProgramResult>> run_program(io::Loop& loop, ProgramRun run, std::stop_token stop) {
  STEPPE_CO_TRY(kernel::Pipe out, kernel::make_pipe());
  STEPPE_CO_TRY(kernel::Pipe err, kernel::make_pipe());
  STEPPE_CO_TRY(const kernel::Fd nothing, kernel::open_host("/dev/null", O_RDONLY));
  for (const kernel::Pipe* pipe : {&out, &err}) ::fcntl(pipe->read.get(), F_SETFL, O_NONBLOCK);
  run.environment.emplace_back("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(loop);
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child,
                processes->spawn({run.program,
                                  run.arguments,
                                  run.environment,
                                  {{nothing.get(), 0}, {out.write.get(), 1}, {err.write.get(), 2}}}));
  ProgramResult result;
  // By its exit, not by the pipes' end: it may leave a daemon behind that holds them.
  for (const MonoTime end = loop.now() + run.limit; loop.now() < end;) {
    const Result<io::ExitStatus> exit = co_await child->wait(io::Deadline::in(loop, kDrainPeriod, stop));
    drain_pipe(out.read, result.out);
    drain_pipe(err.read, result.err);
    if (!exit.ok() && exit.error().code() == Code::kTimeout) continue;
    if (!exit.ok()) co_return exit.error();
    if (exit->signal != 0) result.failure = std::format("signal {}", exit->signal);
    else if (exit->code != 0) result.failure = std::format("exit code {}", exit->code);
    co_return result;
  }
  co_return Error(Code::kTimeout, std::format("{} did not end within {}", run.program, format_duration(run.limit)));
}

io::Task<Result<>> make_ext4(io::Loop& loop, std::string target, std::vector<std::string> options,
                             std::stop_token stop) {
  ProgramRun run{.arguments = {"-q", "-t", "ext4", "-b", "4096", "-m", "0"}, .limit = std::chrono::minutes(2)};
  for (const char* place : {"/sbin/mke2fs", "/usr/sbin/mke2fs", "/usr/bin/mke2fs"}) {
    if (io::kind_of_path(place) == io::PathKind::kFile) run.program = place;
  }
  if (run.program.empty()) co_return Error(Code::kUnsupported, "the node has no mke2fs: install e2fsprogs");
  run.arguments.insert(run.arguments.end(), options.begin(), options.end());
  run.arguments.push_back(std::move(target));
  STEPPE_CO_TRY(const ProgramResult made, co_await run_program(loop, std::move(run), stop));
  if (made.failure.empty()) co_return Result<>();
  co_return Error(Code::kIo, std::format("mke2fs: {}: {}", made.failure, to_utf8(trim(made.err))));
}

Result<kernel::Beneath> private_directory(const std::string& path) {
  std::error_code ignored;  // opening it says what is wrong
  if (std::filesystem::create_directories(path, ignored)) ::chmod(path.c_str(), 0700);
  return kernel::Beneath::at(path);
}

bool is_mount_point(const kernel::Fd& opened) {
  struct statx about;
  return ::statx(opened.get(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &about) == 0 &&
         (about.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

bool is_mount_point(const kernel::Beneath& tree, std::string_view path) {
  const Result<kernel::Fd> opened = tree.open(path, O_PATH);
  return opened.ok() && is_mount_point(*opened);
}

Result<std::vector<std::string>> read_records(const std::string& directory) {
  std::vector<std::string> records;
  if (io::kind_of_path(directory) == io::PathKind::kMissing) return records;
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, tree.list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (entry.name.starts_with('.')) continue;
    STEPPE_TRY(records.emplace_back(), tree.read(entry.name, Bytes::mib(1)));
  }
  return records;
}

Result<> write_record(const std::string& directory, const std::string& name, const std::string& bytes) {
  STEPPE_TRY(const kernel::Beneath tree, private_directory(directory));
  return tree.write(name, as_bytes(bytes), 0600, kernel::Beneath::Sync::kYes);
}

Result<> remove_record(const std::string& directory, const std::string& name) {
  STEPPE_TRY(const kernel::Beneath tree, private_directory(directory));
  return tree.remove_tree(name);
}

}  // namespace steppe::client

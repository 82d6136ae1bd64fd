#include "agent/volumes/restic/restoring.h"

#include <fcntl.h>

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/volumes/moment/file_clone.h"
#include "agent/volumes/restic/trial_part.h"
#include "agent/volumes/restic/version.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::restic {
namespace {

// (blocks) A trial leaves twice the node's reserve free, as copies do.
Result<uint64_t> room_for_trial(const std::string& directory) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  STEPPE_TRY(const uint64_t reserve, volumes::node_reserve(tree));
  std::error_code failed;
  const uint64_t available = std::filesystem::space(directory, failed).available;
  if (failed) return Error::from_errno(failed.value(), "measure the room in " + directory);
  return available - std::min(available, 2 * reserve);
}

// (blocks)
Result<uint64_t> count_restored_files(const std::string& directory) {
  uint64_t files = 0;
  std::error_code failed, ignored;
  for (std::filesystem::recursive_directory_iterator entry(directory, failed), end; !failed && entry != end;
       entry.increment(failed)) {
    if (std::filesystem::is_regular_file(entry->symlink_status(ignored))) ++files;
  }
  if (failed) return Error::from_errno(failed.value(), "list the restored files");
  return files;
}

io::Task<Result<TrialPart>> find_trial_part(io::Loop& loop, Runner run, std::string id,
                                            schema::BackupTrialPart wanted) {
  TrialPart next(wanted);
  wanted.clear_first_file();
  TrialPart first(wanted);
  const auto add = [&](const ListedFile& file) {
    next.add(file);
    first.add(file);
    return Result<>();
  };
  STEPPE_CO_TRY_VOID(co_await list_backup(loop, std::move(run), std::move(id), add));

  // The backup may have fewer files than the one that was tried last.
  co_return next.counts().files() > 0 ? next : first;
}

// restic checks the hash of each piece that it reads.
io::Task<Result<>> read_without_writing(Runner run, std::string id, std::string path) {
  Run dump{.arguments = {"dump", "--quiet", "--no-lock", std::move(id), std::move(path)}};
  STEPPE_CO_TRY(dump.output, kernel::open_host("/dev/null", O_WRONLY));
  STEPPE_CO_TRY_VOID(co_await run(std::move(dump)));
  co_return Result<>();
}

}  // namespace

io::Task<Result<>> restore_files(io::Loop& loop, Runner run, Extraction extraction, std::stop_token stop) {
  Run restore{
      .arguments = {"restore", "--quiet", "--no-lock", "--target", extraction.directory, extraction.backup.id()}};
  STEPPE_CO_TRY(const Version version, co_await installed_version(loop, std::move(stop)));
  if (version >= kFirstWithSparseRestore) restore.arguments.emplace_back("--sparse");
  if (extraction.verifies) restore.arguments.emplace_back("--verify");
  for (const std::string& path : extraction.paths) restore.arguments.push_back("--include=" + include_pattern(path));

  STEPPE_CO_TRY_VOID(co_await run(std::move(restore)));
  co_return Result<>();
}

io::Task<Result<schema::BackupTrialPart>> try_restore(io::Loop& loop, Runner run, Extraction extraction,
                                                      schema::BackupTrialPart wanted, std::stop_token stop) {
  const auto measure = [&] { return room_for_trial(extraction.directory); };
  STEPPE_CO_TRY(const uint64_t room, co_await io::run_blocking(loop, measure));
  const uint64_t limit = wanted.bytes();
  wanted.set_bytes(std::min(limit, room));

  schema::BackupTrialPart done;
  done.set_bytes(extraction.backup.bytes());
  if (done.bytes() == 0 || done.bytes() > wanted.bytes()) {
    STEPPE_CO_TRY(const TrialPart part, co_await find_trial_part(loop, run, extraction.backup.id(), wanted));
    done.set_bytes(part.total_bytes());
    if (done.bytes() > wanted.bytes()) {
      done = part.counts();
      extraction.paths = part.paths();
    }
    if (done.bytes() > std::max(limit, room)) {
      STEPPE_CO_TRY_VOID(co_await read_without_writing(run, extraction.backup.id(), part.first_path()));
      co_return done;
    }
  }
  if (done.bytes() > room) co_return Error(Code::kExhausted, "its disk has no room for a trial restore");

  extraction.verifies = true;
  STEPPE_CO_TRY_VOID(co_await restore_files(loop, run, extraction, stop));

  // restic also succeeds if a pattern matches nothing.
  const auto count = [&] { return count_restored_files(extraction.directory); };
  STEPPE_CO_TRY(const uint64_t files, co_await bulk::run(loop, count));
  if (files < std::max<uint64_t>(done.files(), 1))
    co_return Error(Code::kCorrupt, std::format("restic has restored only {} of the files", files));
  if (extraction.paths.empty()) {
    done.set_files(files);
    done.set_total_files(files);
  }
  co_return done;
}

}  // namespace steppe::restic

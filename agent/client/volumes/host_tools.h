#pragma once

#include <string>
#include <vector>

#include "init/io/hang_guard.h"
#include "init/io/loop.h"
#include "init/io/wait.h"
#include "init/sys/kernel/beneath.h"

// What the parts of this room need of the host: programs, directories and mount points.
namespace steppe::client {

struct ProgramRun {
  std::string program;
  std::vector<std::string> arguments, environment = {};
  Duration limit{};
};
struct ProgramResult {
  std::string out, err;  // the last 64 KiB of each
  std::string failure;  // "exit code 3", "signal 9"; "": it succeeded
};
// kTimeout: it was killed.
io::Task<Result<ProgramResult>> run_program(io::Loop& loop, ProgramRun run, std::stop_token stop);
// Runs mke2fs on a device or a file. kUnsupported: the host has none.
io::Task<Result<>> make_ext4(io::Loop& loop, std::string target, std::vector<std::string> options,
                             std::stop_token stop);

// One step of making, mounting or deleting a volume, whose disk or share may hang. `work` owns all that it uses.
template <class F>
auto on_volume_disk(io::Loop& loop, F work, std::stop_token stop) -> io::Task<std::invoke_result_t<F&>> {
  constexpr Duration kLimit = std::chrono::minutes(10);  // a large volume takes minutes to delete
  io::HangGuard guard(loop);
  co_return co_await guard.run(std::move(work), io::Deadline::in(loop, kLimit, std::move(stop)));
}

// These block.
// Opens the directory, after making it for root alone if it is not there.
Result<kernel::Beneath> private_directory(const std::string& path);
// Asks no file server. False for what is not there.
bool is_mount_point(const kernel::Fd& opened);
bool is_mount_point(const kernel::Beneath& tree, std::string_view path);
// The files of a directory that may not exist, by name. Those whose names begin with a dot are left out.
Result<std::vector<std::string>> read_records(const std::string& directory);
Result<> write_record(const std::string& directory, const std::string& name, const std::string& bytes);
Result<> remove_record(const std::string& directory, const std::string& name);

}  // namespace steppe::client

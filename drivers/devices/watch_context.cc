#include "drivers/devices/watch_context.h"

#include <format>

#include "init/io/posix_child.h"
#include "init/io/posix_disk.h"

namespace steppe::devices {

void WatchContext::tell(drivers::DeviceNews what) {
  logger.info(what.message);
  news.push_back(std::move(what));
  changed.pulse();
}

io::Task<Result<>> WatchContext::save() {
  if (record == saved) co_return Result<>();
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await saving.take());
  if (record == saved) co_return Result<>();
  DeviceRecord written = record;
  STEPPE_CO_TRY(const std::unique_ptr<io::Directory> files,
                io::open_posix_directory(loop, state_dir, io::DiskCalls::kOnPool));
  STEPPE_CO_TRY_VOID(co_await io::replace_file(*files, DeviceRecord::kFileName, written.text()));
  saved = std::move(written);
  co_return Result<>();
}

io::Task<Result<>> WatchContext::run_program(std::vector<std::string> argv, std::stop_token stop) {
  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(loop);
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child,
                processes->spawn({.program = argv.front(),
                                  .arguments = {argv.begin() + 1, argv.end()},
                                  .environment = {"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}}));
  STEPPE_CO_TRY(const io::ExitStatus status,
                co_await child->wait(io::Deadline::in(loop, std::chrono::minutes(1), std::move(stop))));
  if (status.ok()) co_return Result<>();
  co_return Error(Code::kIo, std::format("{} has failed with status {}", argv.front(), status.code));
}

}  // namespace steppe::devices

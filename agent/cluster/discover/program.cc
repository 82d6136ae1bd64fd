#include "agent/cluster/discover/program.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <format>

#include "init/base/text.h"
#include "init/io/host_address.h"
#include "init/io/posix_child.h"
#include "init/io/resolve.h"
#include "init/sys/kernel/fd.h"

namespace steppe::discover {
namespace {

constexpr Duration kLongestRun = std::chrono::seconds(30);
constexpr size_t kMostOutput = 64 << 10;

io::SpawnOptions spawn_options(const std::string& command, int output) {
  io::SpawnOptions options;
  options.descriptors = {{output, STDOUT_FILENO}, {STDERR_FILENO, STDERR_FILENO}};
  for (const std::string_view word : split(command, ' ')) {
    if (!word.empty()) options.arguments.emplace_back(word);
  }
  options.program = "/usr/bin/env";  // looks in PATH
  if (command.starts_with('/')) {
    options.program = options.arguments.front();
    options.arguments.erase(options.arguments.begin());
  }
  for (char** entry = environ; *entry != nullptr; ++entry) options.environment.emplace_back(*entry);
  return options;
}

io::Task<Result<std::string>> output_of(io::Loop& loop, std::string command, io::Deadline deadline) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) co_return Error::from_errno(errno, "pipe");
  const kernel::Fd reading(ends[0]);
  kernel::Fd writing(ends[1]);
  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(loop);
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(spawn_options(command, writing.get())));
  writing.reset();
  std::string output;
  for (ssize_t count = 1; count > 0;) {
    STEPPE_CO_TRY_VOID(co_await io::wait_ready(loop, reading.get(), io::Readiness::kReadable, deadline));
    std::array<char, 4096> piece{};
    count = ::read(reading.get(), piece.data(), piece.size());
    if (count > 0) output.append(piece.data(), static_cast<size_t>(count));
    if (output.size() > kMostOutput) co_return Error(Code::kExhausted, "the program prints more than 64 KiB");
  }
  STEPPE_CO_TRY(const io::ExitStatus status, co_await child->wait(deadline));
  if (!status.ok())
    co_return Error(Code::kUnavailable,
                    std::format("the program ended with {} {}", status.signal != 0 ? "signal" : "exit code",
                                status.signal != 0 ? status.signal : status.code));
  co_return output;
}

// (blocks)
Result<std::vector<io::Address>> addresses_in_output(std::string output, uint16_t port) {
  std::ranges::replace_if(output, [](char c) { return c == '\n' || c == '\r' || c == '\t'; }, ' ');
  std::vector<io::Address> found;
  for (const std::string_view word : split(output, ' ')) {
    if (word.empty() || found.size() == kMostServers) continue;
    STEPPE_TRY(const io::HostAddress host, io::HostAddress::parse(word, port).wrap("the program's output"));
    STEPPE_TRY(const std::vector<io::Address> resolved, io::resolve(host.host, host.port));
    found.push_back(resolved.front());
  }
  if (found.empty()) return Error(Code::kNotFound, "the program prints no address");
  return found;
}

}  // namespace

io::Task<Result<std::vector<io::Address>>> find_by_program(io::Loop& loop, const Provider& provider, uint16_t port,
                                                           std::stop_token stop) {
  const io::Deadline deadline = io::Deadline::in(loop, kLongestRun, std::move(stop));
  STEPPE_CO_TRY(const std::string output, co_await output_of(loop, provider.get("exec"), deadline));
  auto work = [&] { return addresses_in_output(output, port); };
  co_return co_await io::run_blocking(loop, std::move(work));
}

}  // namespace steppe::discover

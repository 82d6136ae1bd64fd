#include "agent/maintenance/installer.h"

#include <unistd.h>

#include <array>

#include "agent/schema/codec.h"
#include "agent/schema/enrollment.pb.h"

namespace steppe::maintenance {
namespace {

constexpr Duration kLongestInstall = std::chrono::minutes(30);
constexpr size_t kLongestAnswer = 1 << 20;
constexpr std::string_view kStepPrefix = "step ";

}  // namespace

Installer::Installer(io::Loop& loop, io::Processes& processes, const std::string& program)
    : loop_(loop), turn_(loop, 1), usable_(start(processes, program)) {}

Result<> Installer::start(io::Processes& processes, const std::string& program) {
  STEPPE_TRY(kernel::Pipe to, kernel::make_pipe());
  STEPPE_TRY(kernel::Pipe from, kernel::make_pipe());

  io::SpawnOptions options{.program = program, .arguments = {"setup"}, .environment = {"PATH=/usr/bin:/usr/sbin"}};
  options.descriptors = {{to.read.get(), 0}, {from.write.get(), 1}, {STDERR_FILENO, 2}};
  STEPPE_TRY(child_, processes.spawn(options));

  requests_ = std::move(to.write);
  answers_ = std::move(from.read);
  return {};
}

io::Task<Result<std::string>> Installer::read_answer(std::stop_token stop) {
  const io::Deadline deadline = io::Deadline::in(loop_, kLongestInstall, std::move(stop));
  std::array<std::byte, 4096> buffer{};
  std::string line;

  while (!line.ends_with('\n')) {
    STEPPE_CO_TRY_VOID(co_await io::wait_ready(loop_, answers_.get(), io::Readiness::kReadable, deadline));
    STEPPE_CO_TRY(const size_t count, kernel::read_now(answers_.get(), buffer));
    if (count == 0 || line.size() > kLongestAnswer) co_return Error(Code::kIo, "it gave no answer");
    line.append(as_text({buffer.data(), count}));

    while (line.starts_with(kStepPrefix) && line.contains('\n')) {
      const size_t end = line.find('\n');
      step_ = line.substr(kStepPrefix.size(), end - kStepPrefix.size());
      line.erase(0, end + 1);
    }
  }
  co_return line;
}

io::Task<Result<std::string>> Installer::ask(std::string request, std::stop_token stop) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await turn_.take({.stop = stop}));
  STEPPE_CO_TRY_VOID(Result<>(usable_));
  STEPPE_CO_TRY_VOID(kernel::write_now(requests_.get(), as_bytes(request + "\n")));

  Result<std::string> line = co_await read_answer(stop);
  step_.clear();
  if (!line.ok()) {
    // A late answer would be taken for that of the next request.
    usable_ = std::move(line).error().wrap("the installer has failed (restart the machine)");
    co_return usable_.error();
  }

  schema::InstallerAnswer answer;
  STEPPE_CO_TRY_VOID(schema::read_json(*line, &answer));
  if (answer.has_error()) co_return Error(Code::kIo, answer.error().message());
  co_return line;
}

}  // namespace steppe::maintenance

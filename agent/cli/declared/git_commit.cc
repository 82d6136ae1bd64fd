#include "agent/cli/declared/git_commit.h"

#include <unistd.h>

#include <format>

#include "agent/cli/content/commands.h"
#include "init/io/posix_child.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/process.h"

namespace steppe::cli::declared {
namespace {

io::Task<Result<std::string>> git_status(Context& context, std::string folder) {
  STEPPE_CO_TRY(const kernel::Fd output, kernel::memory_file("git"));
  io::SpawnOptions options{.program = find_in_path(context.environment(), "git")};
  options.arguments = {"-C", std::move(folder), "--no-optional-locks", "status", "--porcelain=v2", "--branch", "."};
  for (const auto& [key, value] : context.environment())
    options.environment.push_back(std::format("{}={}", key, value));
  options.descriptors = {{output.get(), STDOUT_FILENO}, {output.get(), STDERR_FILENO}};

  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(context.loop());
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(options));
  STEPPE_CO_TRY_VOID(co_await child->wait({}));
  co_return kernel::read_all(output, "git", Bytes::mib(16));
}

}  // namespace

io::Task<std::string> git_commit_of(Context& context, std::string folder) {
  constexpr std::string_view kCommitLine = "# branch.oid ";
  const std::string status = (co_await git_status(context, std::move(folder))).value_or("");
  if (!status.starts_with(kCommitLine) || status.contains("oid (initial)")) co_return "";

  // Each line that is no header is a changed file.
  const bool has_changes = !status.substr(status.rfind('\n', status.size() - 2) + 1).starts_with('#');
  co_return status.substr(kCommitLine.size(), 12) + (has_changes ? " with changes" : "");
}

}  // namespace steppe::cli::declared

// One program: `steppe agent` runs a node, everything else talks to one. Called as `nomad` it answers to that name.
#include <sys/prctl.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/cli/core/terminal_text.h"
#include "agent/cli/help.h"
#include "agent/fetch/copy/copy_command.h"
#include "agent/fetch/artifact_fetcher.h"
#include "agent/fetch/document_child.h"
#include "agent/fetch/hub/lookup_child.h"
#include "agent/client/store/state_recovery.h"
#include "agent/fetch/registry/pull_child.h"
#include "agent/main/agent.h"
#include "agent/main/cluster_role.h"
#include "agent/main/completion.h"
#include "agent/main/host_cleanup.h"
#include "agent/main/image_command.h"
#include "agent/main/portable.h"
#include "agent/server/files/server_files.h"
#include "agent/main/settings.h"
#include "agent/main/variant.h"
#include "agent/maintenance/maintenance_command.h"
#include "agent/os/netboot/ask_command.h"
#include "agent/services/proxy/sidecar_command.h"
#include "init/io/epoll_loop.h"
#include "init/io/free_memory.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"
#include "init/sys/bulk/pacer.h"

namespace {

using steppe::cli::Environment;

constexpr unsigned kCompletionSeconds = 2;  // nobody waits longer at the tab key: the signal ends us

Environment environment_of(char** entries) {
  Environment environment;
  for (; *entries != nullptr; ++entries) {
    const std::string_view entry = *entries;
    const size_t equals = entry.find('=');
    if (equals != std::string_view::npos) environment.emplace(entry.substr(0, equals), entry.substr(equals + 1));
  }
  return environment;
}

bool wants_colour(const std::vector<std::string>& words, const Environment& environment) {
  for (const std::string& word : words) {
    if (word == "-no-color" || word == "--no-color") return false;
    if (word == "-force-color" || word == "--force-color") return true;
  }
  if (!steppe::cli::setting(environment, "CLI_NO_COLOR").empty()) return false;
  return isatty(STDOUT_FILENO) == 1;
}

steppe::io::Task<void> run_cli(steppe::cli::Context& context, std::string program, std::vector<std::string> words, int& code) {
  if (context.environment().contains("COMP_LINE")) {
    ::alarm(kCompletionSeconds);
    code = co_await steppe::agent::print_completion(context);
    co_return;
  }
  code = co_await steppe::cli::run_command(context, std::move(program), std::move(words));
}

int run_command_line(std::string program, std::vector<std::string> words, const Environment& environment) {
  steppe::io::keep_freed_buffers();
  auto loop = steppe::io::EpollLoop::create(1);
  if (!loop.ok()) {
    std::fprintf(stderr, "%s: %s\n", program.c_str(), loop.error().message().c_str());
    return 1;
  }
  auto network = steppe::io::make_posix_network(**loop);
  steppe::cli::Ui ui(stdout, stderr, wants_colour(words, environment));
  steppe::cli::Context context(**loop, *network, steppe::io::system_rng(), ui, environment);
  steppe::agent::LocalServerFiles server_files(**loop, steppe::io::system_rng());
  context.set_server_files(&server_files);
  context.set_host_cleanup(steppe::agent::clean_host);
  int code = 1;
  steppe::io::start_root(**loop, run_cli(context, std::move(program), std::move(words), code), [&] { (*loop)->stop(); });
  (*loop)->run();
  return code;
}

int run_agent(const std::string& program, const std::vector<std::string>& words, const Environment& environment) {
  for (const std::string& word : words) {
    if (word != "-h" && word != "-help" && word != "--help") continue;
    std::printf("%s\n", steppe::agent::agent_help(program).c_str());
    return 0;
  }
  auto settings = steppe::agent::read_settings(words, environment);
  if (!settings.ok()) {
    std::fprintf(stderr, "==> %s\n", steppe::cli::for_terminal(settings.error().message()).c_str());
    return 1;
  }
  if (settings->executor.empty() && !steppe::agent::carried_executor().empty()) {
    auto own = steppe::agent::readable_at("steppe-executor", steppe::agent::carried_executor());
    if (!own.ok()) {
      std::fprintf(stderr, "==> %s\n", steppe::cli::for_terminal(own.error().message()).c_str());
      return 1;
    }
    settings->executor = *std::move(own);
  }
  if (settings->executor.empty()) settings->executor = steppe::agent::directory_of_program() + "/steppe-executor";
  if (const auto paced = steppe::bulk::follow_log_syncs(); !paced.ok())
    std::fprintf(stderr, "==> Bulk writes will not rest for Raft's log: %s\n", paced.error().message().c_str());
  auto code = steppe::agent::run_agent(std::move(*settings));
  if (!code.ok()) {
    std::fprintf(stderr, "==> Error starting agent: %s\n", steppe::cli::for_terminal(code.error().message()).c_str());
    return 1;
  }
  return *code;
}

int run_sidecar(const std::vector<std::string>& words) {
  if (words.size() > 1) steppe::agent::try_carried_proxy(words[1]);
  return steppe::proxy::run_sidecar_command();
}

}  // namespace

int main(int argc, char** argv) {
  steppe::agent::prepare_libraries();
  std::string program = argc > 0 ? argv[0] : "steppe";
  program.erase(0, program.rfind('/') + 1);
  std::vector<std::string> words(argv + (argc > 0 ? 1 : 0), argv + argc);
  if (!words.empty() && words[0] == steppe::client::kArtifactCommand) return steppe::client::run_artifact_command(words);
  if (!words.empty() && words[0] == steppe::registry::kPullCommand) return steppe::registry::run_pull_command();
  if (!words.empty() && words[0] == steppe::hub::kLookupCommand) return steppe::hub::run_lookup_command();
  if (!words.empty() && words[0] == steppe::proxy::kSidecarCommand) return run_sidecar(words);
  if (!words.empty() && words[0] == steppe::client::kStateReadCommand) return steppe::client::run_state_read(words);
  if (!words.empty() && words[0] == steppe::client::kDocumentCommand) return steppe::client::run_document_command(words);
  if (!words.empty() && words[0] == steppe::maintenance::kMaintenanceCommand) return steppe::maintenance::run_maintenance_command(words, steppe::agent::make_server_files);
  if (!words.empty() && words[0] == steppe::netboot::kAskCommand) return steppe::netboot::run_ask_command(words);
  if (!words.empty() && words[0] == steppe::copy::kCopyCommand) steppe::copy::run_copy_command(words);
  const Environment environment = environment_of(environ);
  // A core would hold tokens, keys and variables. Unlike RLIMIT_CORE this holds where cores go to a pipe, and no task inherits it.
  // The children above do it as they confine themselves.
  const auto cores = environment.find("STEPPE_CORE_DUMPS");
  if (cores == environment.end() || cores->second != "1") ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
  if (environment.contains("COMP_LINE")) return run_command_line(std::move(program), {}, environment);
  if (!words.empty() && (words[0] == "-v" || words[0] == "-version" || words[0] == "--version")) words[0] = "version";
  if (!words.empty() && (words[0] == "-h" || words[0] == "-help" || words[0] == "--help")) {
    const bool all = words.size() > 1 && (words[1] == "-all" || words[1] == "--all");
    std::printf("%s\n", (all ? steppe::cli::command_index(program) : steppe::cli::help_of_all(program)).c_str());
    return 0;
  }
  if (!words.empty() && words[0] == "image" && steppe::agent::is_for_the_builder(words))
    return steppe::agent::run_image_command(steppe::agent::directory_of_program(), {words.begin() + 1, words.end()}, environment);
  while (!words.empty() && words[0] == "agent") {
    const int code = run_agent(program, {words.begin() + 1, words.end()}, environment);
    if (code != steppe::agent::kStartAgain) return code;
  }
  return run_command_line(std::move(program), std::move(words), environment);
}

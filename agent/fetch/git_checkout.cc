#include "agent/fetch/git_checkout.h"

#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <format>
#include <set>

#include "agent/lib/resolver/name_channel.h"
#include "init/base/text.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/program_view.h"
#include "init/sys/kernel/tree_edit.h"

namespace steppe::client {
namespace {

using GitWords = std::vector<std::string>;

constexpr const char* kCheckoutName = ".steppe-artifact-git";
constexpr uid_t kGitUser = 65534;
constexpr size_t kLongestGitComplaint = 600;
constexpr size_t kMaxCheckoutFiles = 1'000'000;
constexpr Bytes kLongestFileList = Bytes::mib(256);

std::vector<char*> pointers_to(GitWords& words) {
  std::vector<char*> out;
  for (std::string& word : words) out.push_back(word.data());
  out.push_back(nullptr);
  return out;
}

// git resolves its directory from the root on, and its user cannot pass through the agent's. So the directory becomes
// git's own /tmp, where a mount namespace can be had.
bool enter_checkout(const kernel::Beneath& directory) {
  if (::fchdir(directory.fd()) != 0) return false;
  const bool moved = ::unshare(CLONE_NEWNS) == 0 && ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
                     ::mount(".", "/tmp", nullptr, MS_BIND, nullptr) == 0;
  return !moved || ::chdir("/tmp") == 0;
}

// The same on a machine, whose git is in an extension.
Result<> enter_checkout_among(const kernel::ProgramSources& programs, const kernel::Beneath& directory) {
  STEPPE_TRY(const auto checkout,
             kernel::DetachedMount::clone(directory.fd(), "the checkout", kernel::DetachedMount::Depth::kOne));
  STEPPE_TRY_VOID(kernel::enter_program_view(programs));
  STEPPE_TRY_VOID(kernel::make_private());

  STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at("/"));
  STEPPE_TRY_VOID(checkout.attach(root.fd(), "tmp"));
  return ::chdir("/tmp") == 0 ? Result<>() : Error::from_errno(errno, "enter the checkout");
}

Result<std::string> find_git() {
  if (const auto programs = kernel::machine_programs()) {
    for (const std::string& layer : kernel::program_layers(programs->extensions)) {
      if (::access((layer + "/usr/bin/git").c_str(), X_OK) == 0) return std::string("/usr/bin/git");
    }
    return {Code::kUnsupported, "this machine has no git: its image needs the extension \"tools\""};
  }

  for (const char* place : {"/usr/local/bin/git", "/usr/bin/git", "/bin/git"}) {
    if (::access(place, X_OK) == 0) return std::string(place);
  }
  return {Code::kUnsupported, "this node has no git: fetch an archive of the repository instead"};
}

struct Git {
  std::string program;
  GitWords environment;
  const ArtifactOrder& order;

  Result<> run(const kernel::Beneath& directory, GitWords words) {
    const std::string what = "git " + words.front();
    words.insert(words.begin(), program);
    const std::vector<char*> argv = pointers_to(words), envp = pointers_to(environment);
    const rlimit file_size{order.max_download.count, order.max_download.count};
    STEPPE_TRY(kernel::Pipe output, kernel::make_pipe());
    const pid_t pid = ::fork();
    if (pid < 0) return Error::from_errno(errno, "start git");
    if (pid == 0) {
      const auto programs = kernel::machine_programs();
      const bool entered = programs ? enter_checkout_among(*programs, directory).ok() : enter_checkout(directory);
      const bool ready =
          entered && ::dup2(output.write.get(), 1) == 1 && ::dup2(1, 2) == 2 &&
          (::geteuid() != 0 || (::setgroups(0, nullptr) == 0 && ::setgid(kGitUser) == 0 && ::setuid(kGitUser) == 0)) &&
          ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && ::prctl(PR_SET_PDEATHSIG, SIGKILL) == 0;
      ::setrlimit(RLIMIT_FSIZE, &file_size);  // a lower one stays
      ::close_range(3, ~0U, 0);
      ::umask(022);
      ::alarm(static_cast<unsigned>(order.time_limit_s));
      if (ready) ::execve(argv[0], argv.data(), envp.data());
      ::_exit(127);
    }
    output.write.reset();
    std::string said;
    std::array<std::byte, 4096> buffer;
    for (size_t count = 0; (count = kernel::read_now(output.read.get(), buffer).value_or(0)) > 0;) {
      said += as_text({buffer.data(), count});
      said.erase(0, said.size() - std::min(said.size(), kLongestGitComplaint));
    }
    int status = 0;
    if (::waitpid(pid, &status, 0) == pid && status == 0) return {};
    std::ranges::replace(said, '\n', ' ');
    return {Code::kUnavailable,
            std::format("{} failed: {}", what, said.empty() ? "it was stopped by a limit" : to_utf8(trim(said)))};
  }
};

std::string in_brackets(const std::string& host) { return host.contains(':') ? "[" + host + "]" : host; }

// Credentials go by the environment, for this origin alone: a URL would show them in `ps` and stay in .git/config.
// `address` is the catalogue's for the host, or the host itself.
GitWords git_environment(const ArtifactPlan& plan, const std::string& origin, const std::string& address) {
  GitWords out{"GIT_ALLOW_PROTOCOL=http:https:git", "GIT_TERMINAL_PROMPT=0", "GIT_CONFIG_NOSYSTEM=1",
               "GIT_CONFIG_GLOBAL=/dev/null", "HOME=/nonexistent"};
  if (plan.insecure) out.emplace_back("GIT_SSL_NO_VERIFY=1");
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = out.emplace_back(*entry);
    if (text.starts_with("SSL_CERT_FILE=")) out.push_back(std::format("GIT_SSL_CAINFO={}", text.substr(14)));
  }
  std::map<std::string, std::string> headers = plan.headers;
  if (!plan.url.authorization.empty()) headers["Authorization"] = plan.url.authorization;
  size_t count = 0;
  for (const auto& [name, value] : headers) {
    out.push_back(std::format("GIT_CONFIG_KEY_{}=http.{}/.extraHeader", count, origin));
    out.push_back(std::format("GIT_CONFIG_VALUE_{}={}: {}", count++, name, value));
  }
  if (address != plan.url.host) {
    out.push_back(std::format("GIT_CONFIG_KEY_{}=http.curloptResolve", count));
    out.push_back(
        std::format("GIT_CONFIG_VALUE_{}={}:{}:{}", count++, plan.url.host, plan.url.port, in_brackets(address)));
  }
  out.push_back(std::format("GIT_CONFIG_COUNT={}", count));
  return out;
}

// The task's own directories lie there, and no repository replaces them.
Result<> move_into_task_dir(const kernel::Beneath& from, const kernel::Beneath& task_dir) {
  STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, from.list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (task_dir.stat(entry.name).ok()) return {Code::kExists, entry.name + " is in the way: name a destination"};
    STEPPE_TRY_VOID(from.move(entry.name, task_dir, entry.name));
  }
  return {};
}

Result<> clone_and_move(const ArtifactPlan& plan, const GitSource& source, const ArtifactOrder& order,
                        const kernel::Beneath& task_dir) {
  // Over HTTP the name stays in the URL, for certificates and virtual hosts.
  STEPPE_TRY(const std::string address, resolver::ask_agent(plan.url.host));
  const std::string host = in_brackets(source.own_protocol ? address : plan.url.host);
  const bool usual_port = plan.url.port == (plan.url.scheme == "https" ? 443 : 80);
  const std::string origin = std::format("{}://{}{}", source.own_protocol ? "git" : plan.url.scheme, host,
                                         usual_port ? "" : std::format(":{}", plan.url.port));
  Git git{"", git_environment(plan, origin, address), order};
  STEPPE_TRY(git.program, find_git());
  STEPPE_TRY_VOID(task_dir.make_directories(kCheckoutName, 0755));
  if (::geteuid() == 0) STEPPE_TRY_VOID(task_dir.change_owner(kCheckoutName, kGitUser, kGitUser));
  STEPPE_TRY(const kernel::Beneath checkout, task_dir.sub(kCheckoutName));
  GitWords clone{"clone", "--quiet"}, submodules{"submodule", "--quiet", "update", "--init", "--recursive"};
  if (source.depth > 0) {
    for (GitWords* words : {&clone, &submodules}) words->push_back(std::format("--depth={}", source.depth));
    if (!source.ref.empty()) clone.push_back("--branch=" + source.ref);
  }
  clone.insert(clone.end(), {"--", origin + plan.url.target, "."});
  STEPPE_TRY_VOID(git.run(checkout, clone));
  if (source.depth == 0 && !source.ref.empty())
    STEPPE_TRY_VOID(git.run(checkout, {"checkout", "--quiet", source.ref, "--"}));
  if (checkout.stat(".gitmodules").ok()) STEPPE_TRY_VOID(git.run(checkout, submodules));
  STEPPE_TRY(const kernel::Beneath::Usage usage, checkout.usage("", UINT64_MAX));
  if (usage.disk > order.limits.bytes)
    return {Code::kExhausted, std::format("the repository takes more than {} bytes", order.limits.bytes.count)};
  STEPPE_TRY(const kernel::Beneath from, checkout.sub(source.directory.empty() ? "." : source.directory));
  if (!plan.directory.empty()) STEPPE_TRY_VOID(task_dir.make_directories(plan.directory, 0777));
  STEPPE_TRY(const kernel::Beneath into, task_dir.sub(plan.directory.empty() ? "." : plan.directory));
  return plan.directory.empty() ? move_into_task_dir(from, into) : update_checkout(from, into);
}

}  // namespace

Result<> update_checkout(const kernel::Beneath& from, const kernel::Beneath& into) {
  const bool has_git = from.stat(".git").ok();
  const std::string list_path = has_git ? ".git/steppe-files" : ".steppe-files";
  const std::string before = into.read(list_path, kLongestFileList).value_or("");

  STEPPE_TRY(std::vector<std::string> tracked, kernel::list_tree(from, kMaxCheckoutFiles));
  std::erase_if(tracked, [](const std::string& path) { return path == ".git" || path.starts_with(".git/"); });
  const std::set<std::string_view> current(tracked.begin(), tracked.end());

  // A directory that the task has put files in stays.
  for (const std::string_view path : split(before, '\0')) {
    if (!path.empty() && !current.contains(path)) (void)kernel::remove_entry(into, path);
  }

  if (has_git) STEPPE_TRY_VOID(into.remove_tree(".git"));
  STEPPE_TRY_VOID(kernel::merge_tree(from, into));
  return into.write(list_path, as_bytes(join(tracked, std::string_view("\0", 1))), 0644);
}

Result<> check_out_git(const ArtifactPlan& plan, const GitSource& source, const ArtifactOrder& order,
                       const kernel::Beneath& task_dir) {
  STEPPE_TRY_VOID(task_dir.remove_tree(kCheckoutName));
  Result<> done = clone_and_move(plan, source, order, task_dir);
  (void)task_dir.remove_tree(kCheckoutName);  // the next attempt removes it too
  return done;
}

}  // namespace steppe::client

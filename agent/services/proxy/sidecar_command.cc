#include "agent/services/proxy/sidecar_command.h"

#include <grp.h>
#include <malloc.h>
#include <sys/inotify.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <array>
#include <cstdio>

#include "agent/services/proxy/sidecar.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/self_confine.h"

namespace steppe::proxy {
namespace {

// A file of the task, by its directory: that can be opened only while the process is root's.
struct TaskFile {
  kernel::Beneath directory;
  std::string name;
  size_t digest = 0;

  static Result<TaskFile> at(std::string_view path) {
    const size_t slash = path.find('/');
    STEPPE_TRY(kernel::Beneath directory, kernel::Beneath::at(std::string(path.substr(0, slash))));
    return TaskFile{std::move(directory), std::string(path.substr(slash + 1))};
  }

  // Absent when it is as it was at the last call.
  template <class Message>
  Result<std::optional<Message>> read_if_changed(Result<Message> (*parse)(std::string_view)) {
    STEPPE_TRY(const std::string text, directory.read(name, Bytes::mib(16)));
    const size_t now = std::hash<std::string>()(text);
    if (std::exchange(digest, now) == now) return std::optional<Message>();
    STEPPE_TRY(Message out, parse(text).wrap(name));
    return std::optional(std::move(out));
  }
};

struct TaskFiles {
  TaskFile identity, routes, problem;
  kernel::Fd changes;  // invalid when the host has no inotify instance left: the files are polled then

  static Result<TaskFiles> find() {
    STEPPE_TRY(TaskFile identity, TaskFile::at(kIdentityFile));
    STEPPE_TRY(TaskFile routes, TaskFile::at(kRoutesFile));
    STEPPE_TRY(TaskFile problem, TaskFile::at(kProblemFile));
    kernel::Fd changes(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
    for (const TaskFile* file : {&identity, &routes}) {
      if (::inotify_add_watch(changes.get(), file->directory.name().c_str(), IN_MOVED_TO) < 0) changes.reset();
    }
    return TaskFiles{std::move(identity), std::move(routes), std::move(problem), std::move(changes)};
  }
};

void print_line(std::string_view text) {
  std::fprintf(stderr, "%s %.*s\n", format_rfc3339(io::system_clock().wall()).c_str(), static_cast<int>(text.size()),
               text.data());
}

Result<> reload(TaskFiles& files, Sidecar& sidecar) {
  STEPPE_TRY(const auto routes, files.routes.read_if_changed(parse_routes));
  if (routes) sidecar.set_routes(*routes);
  STEPPE_TRY(const auto identity, files.identity.read_if_changed(parse_identity));
  if (identity) STEPPE_TRY_VOID(sidecar.set_identity(*identity));
  if (routes || identity) ::malloc_trim(0);
  return {};
}

io::Task<void> follow_files(io::Loop& loop, TaskFiles& files, Sidecar& sidecar) {
  for (std::array<std::byte, 1024> events;;) {
    if (files.changes) (void)co_await io::wait_ready(loop, files.changes.get(), io::Readiness::kReadable, {});
    else (void)co_await io::sleep_for(loop, std::chrono::seconds(1), {});
    (void)kernel::read_now(files.changes.get(), events);
    if (const Result<> done = reload(files, sidecar); !done.ok())
      print_line("the last settings stay: " + done.error().message());
  }
}

Result<> give_up_rights(const TaskFiles& files) {
  int parent_signal = 0;
  ::prctl(PR_GET_PDEATHSIG, &parent_signal);
  if (::geteuid() == 0 && (::setgroups(0, nullptr) != 0 || ::setgid(kSidecarUser) != 0 || ::setuid(kSidecarUser) != 0))
    return Error::from_errno(errno, "give up root");
  ::prctl(PR_SET_PDEATHSIG, parent_signal);  // a change of user clears it
  const kernel::Confinement confinement{
      .writable = {files.identity.directory.fd(), files.routes.directory.fd(), files.problem.directory.fd()},
      .max_open_files = 2 * Sidecar::kMostConnections + 1024};
  STEPPE_TRY_VOID(kernel::confine_self(confinement));
  return {};
}

Result<> serve_as_sidecar() {
  STEPPE_TRY(TaskFiles files, TaskFiles::find());
  STEPPE_TRY(const auto loop, io::EpollLoop::create(1));
  const std::unique_ptr<io::Network> network = io::make_posix_network(*loop);
  Sidecar sidecar(*loop, *network, [&files](const std::string& problem) {
    print_line(problem);
    (void)files.problem.directory.write(files.problem.name, as_bytes(problem), 0644);
  });
  STEPPE_TRY(const auto first, files.routes.read_if_changed(parse_routes));
  const Routes routes = first.value_or(Routes());
  STEPPE_TRY_VOID(sidecar.open_ports(routes));
  sidecar.set_routes(routes);
  STEPPE_TRY_VOID(reload(files, sidecar));
  STEPPE_TRY_VOID(give_up_rights(files));
  io::start_root(*loop, follow_files(*loop, files, sidecar), [] {});
  io::start_root(*loop, sidecar.run({}), [&loop] { loop->stop(); });
  loop->run();
  return {};
}

}  // namespace

int run_sidecar_command() {
  ::prctl(PR_SET_NAME, "steppe-proxy");
  if (const Result<> served = serve_as_sidecar(); !served.ok()) print_line(served.error().message());
  return 1;
}

}  // namespace steppe::proxy

// steppe-dns LISTENER SOCKET-FILE: two descriptors, as daemon.h describes them. The agent carries this program in its
// own file and starts it.
#include <fcntl.h>
#include <grp.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>

#include "agent/services/catalog/dns/control.h"
#include "agent/services/catalog/dns/daemon.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_sockets.h"
#include "init/io/scope.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/self_confine.h"
#include "init/sys/kernel/unix_socket.h"

namespace steppe::dns {
namespace {

// No account has it, so the firewall can tell this process's queries from those of tasks.
constexpr uid_t kDnsUser = 65533;
constexpr uint64_t kMostOpenFiles = 8192;

// Whoever reads the agent's output, or waits for one of its locks, must not wait for this process.
Result<> detach(int first_kept, int last_kept) {
  STEPPE_TRY(kernel::Fd null, kernel::open_host("/dev/null", O_RDWR));
  for (const int standard : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::dup2(null.get(), standard);
  null.reset();

  for (int fd = STDERR_FILENO + 1; fd < last_kept; ++fd) {
    if (fd != first_kept) ::close(fd);
  }
  ::close_range(last_kept + 1, ~0U, 0);

  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  return ::chdir("/") == 0 ? Result<>() : Error::from_errno(errno, "change to /");
}

// A user namespace may have no user but root. The process then has neither capabilities nor files all the same.
Result<> give_up_rights() {
  const bool has_other_users = ::geteuid() == 0 && ::setgroups(0, nullptr) == 0 && ::setgid(kDnsUser) == 0;
  if (has_other_users && ::setuid(kDnsUser) != 0) return Error::from_errno(errno, "give up root");

  STEPPE_TRY_VOID(kernel::confine_self({.max_open_files = kMostOpenFiles}));
  return {};
}

Result<> serve(int listener, int file) {
  STEPPE_TRY_VOID(detach(std::min(listener, file), std::max(listener, file)));
  STEPPE_TRY_VOID(give_up_rights());

  STEPPE_TRY(const auto loop, io::EpollLoop::create(1));
  io::start_root(*loop, serve_agents(*loop, io::system_rng(), kernel::Fd(listener), kernel::Fd(file)),
                 [&loop] { loop->stop(); });
  loop->run();
  return {};
}

Result<> run(std::string_view listener_word, std::string_view file_word) {
  STEPPE_TRY(const int listener, parse_uint(listener_word));
  STEPPE_TRY(const int file, parse_uint(file_word));
  Result<> served = serve(listener, file);
  if (served.ok()) return served;

  // The process has no output, but the agent that starts it has connected before.
  STEPPE_TRY(const int agent, io::accept_descriptor(listener));
  const std::string reason = encode_failure(served.error().message());
  STEPPE_TRY_VOID(kernel::send_packet(kernel::Fd(agent), as_bytes(reason), Duration::zero()));
  return served;
}

}  // namespace
}  // namespace steppe::dns

int main(int count, char** words) {
  ::prctl(PR_SET_NAME, "steppe-dns");
  return count == 3 && steppe::dns::run(words[1], words[2]).ok() ? 0 : 1;
}

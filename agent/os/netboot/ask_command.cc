#include "agent/os/netboot/ask_command.h"

#include <sys/prctl.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "agent/os/netboot/applicant.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"
#include "init/machine/boot_server.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/self_confine.h"

namespace steppe::netboot {
namespace {

void print_line(const std::string& line) {
  std::printf("%s\n", line.c_str());
  std::fflush(stdout);
}

io::Task<void> apply_for(Applicant& applicant, Result<schema::NetbootDocuments>& out) {
  out = co_await applicant.run({});
}

Result<> ask_confined(const std::string& path, Applicant::Options options) {
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(path));
  kernel::Confinement confinement;
  confinement.writable = {directory.fd()};
  // What names and OpenSSL need.
  confinement.readable = {"/etc/resolv.conf", "/etc/hosts",       "/etc/nsswitch.conf",
                          "/etc/ssl",         "/usr/lib",         "/lib",
                          "/lib64",           "/etc/ld.so.cache", "/run/steppe/network/resolv.conf.d"};
  STEPPE_TRY_VOID(kernel::confine_self(confinement));
  STEPPE_TRY(const auto loop, io::EpollLoop::create(1));
  const auto network = io::make_posix_network(*loop);
  const auto links = io::make_posix_links(*loop);
  Applicant applicant(*loop, *network, *links, io::system_rng(), std::move(options));
  Result<schema::NetbootDocuments> documents = Error(Code::kUnavailable, "nothing was asked");
  io::start_root(*loop, apply_for(applicant, documents), [&] { loop->stop(); });
  loop->run();
  if (!documents.ok()) return documents.error();
  // The one that completes the machine's configuration comes last.
  if (!documents->shared().empty()) {
    STEPPE_TRY_VOID(directory.write(machine::kAdmittedShared, as_bytes(documents->shared()), 0600));
  }
  return directory.write(machine::kAdmittedMachine, as_bytes(documents->machine()), 0600);
}

}  // namespace

int run_ask_command(const std::vector<std::string>& words) {
  if (words.size() != 6) {
    std::fprintf(stderr, "expected: ask-admission DIRECTORY URL MACS UUID HARDWARE\n");
    return 2;
  }
  ::signal(SIGPIPE, SIG_IGN);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // nobody would see the code of one that is left over
  Applicant::Options options{.url = words[2], .say = print_line};
  for (const std::string_view mac : split(words[3], ',')) options.ask.add_macs(std::string(mac));
  options.ask.set_uuid(words[4]);
  options.ask.set_hardware(to_utf8(trim(words[5]).substr(0, 200)));
  if (const char* key = std::getenv("STEPPE_NETBOOT_KEY")) options.enrolment_key = Secret(key);
  const Result<> done = ask_confined(words[1], std::move(options));
  if (!done.ok()) print_line(done.error().message());
  return done.ok() ? 0 : 1;
}

}  // namespace steppe::netboot

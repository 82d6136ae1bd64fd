#include "agent/os/netboot/ask_command.h"

#include <fcntl.h>
#include <sys/prctl.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <format>

#include "agent/os/netboot/applicant.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"
#include "init/machine/boot_server.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/self_confine.h"
#include "init/upgrade/esp/machine_slots.h"

namespace steppe::netboot {
namespace {

void print_line(const std::string& line) {
  std::printf("%s\n", line.c_str());
  std::fflush(stdout);
}

io::Task<Result<>> append_to_image(const kernel::Fd& file, std::string_view piece) {
  co_return kernel::write_all(file, machine::kAdmittedImage, as_bytes(piece));
}

// The installer checks the image's signature.
io::Task<Result<>> keep_admission(Applicant& applicant, const kernel::Beneath& directory) {
  STEPPE_CO_TRY(const schema::NetbootDocuments documents, co_await applicant.run({}));
  const auto keep = [&](std::string_view name, const std::string& text) {
    return directory.write(name, as_bytes(text), 0600);
  };

  // The one that completes the machine's configuration comes last.
  if (!documents.shared().empty()) STEPPE_CO_TRY_VOID(keep(machine::kAdmittedShared, documents.shared()));
  const auto image = std::ranges::find(documents.images(), std::string(esp::kArch), &schema::NetbootImage::arch);
  if (!documents.has_install() || image == documents.images().end())
    co_return keep(machine::kAdmittedMachine, documents.machine());

  STEPPE_CO_TRY(const kernel::Fd file, directory.open(machine::kAdmittedImage, O_WRONLY | O_CREAT | O_TRUNC, 0644));
  const http::BodySink sink = [&file](std::string_view piece) { return append_to_image(file, piece); };
  STEPPE_CO_TRY_VOID(co_await applicant.download(*image, sink));

  const schema::NetbootInstall& disk = documents.install();
  STEPPE_CO_TRY_VOID(keep(machine::kAdmittedDisk, std::format("{}\n{}", disk.min_size(), disk.disk())));
  STEPPE_CO_TRY_VOID(keep(machine::kAdmittedInstalled, documents.installed()));
  co_return keep(machine::kAdmittedFallback, documents.machine());
}

io::Task<void> apply_for(Applicant& applicant, const kernel::Beneath& directory, Result<>& out) {
  out = co_await keep_admission(applicant, directory);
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
  Result<> done = Error(Code::kUnavailable, "nothing was asked");
  io::start_root(*loop, apply_for(applicant, directory, done), [&] { loop->stop(); });
  loop->run();
  return done;
}

}  // namespace

int run_ask_command(const std::vector<std::string>& words) {
  if (words.size() < 6 || words.size() > 8) {
    std::fprintf(stderr, "expected: ask-admission DIRECTORY URL MACS UUID HARDWARE [NAMING-MACS [confirm]]\n");
    return 2;
  }
  ::signal(SIGPIPE, SIG_IGN);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // nobody would see the code of one that is left over
  Applicant::Options options{.url = words[2], .say = print_line};
  for (const std::string_view mac : split(words[3], ',')) options.ask.add_macs(std::string(mac));
  options.ask.set_uuid(words[4]);
  options.must_confirm = words.size() == 8;
  if (words.size() >= 7) options.ask.set_naming_macs(parse_int(words[6]).value_or(0));
  options.ask.set_hardware(to_utf8(trim(words[5]).substr(0, 200)));
  if (const char* key = std::getenv("STEPPE_NETBOOT_KEY")) options.enrolment_key = Secret(key);
  const Result<> done = ask_confined(words[1], std::move(options));
  if (!done.ok()) print_line(done.error().message());
  return done.ok() ? 0 : 1;
}

}  // namespace steppe::netboot

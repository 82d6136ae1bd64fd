#include "drivers/devices/card_link.h"

#include <cmath>
#include <csignal>

#include "drivers/devices/sysfs.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/descriptor_io.h"
#include "init/sys/kernel/unix_socket.h"

extern "C" const char steppe_gpu_begin[], steppe_gpu_end[];  // program/embedded.c

namespace steppe::devices {

std::optional<double> Reply::number(size_t position, double per_unit) const {
  const std::vector<std::string_view> words = words_of(text);
  if (code != 0 || position >= words.size()) return std::nullopt;
  const Result<int64_t> value = parse_int(words[position]);
  return value.ok() ? std::optional(static_cast<double>(*value) / per_unit) : std::nullopt;
}

int64_t Reply::integer(size_t position, double per_unit) const {
  return std::llround(number(position, per_unit).value_or(0));
}

bool CardLink::reaped() {
  if (process_.valid() && !or_default(process_.ended())) return false;
  if (process_.valid()) (void)process_.reap();
  process_ = {};
  return true;
}

Result<> CardLink::start() {
  if (!reaped()) return {Code::kUnavailable, "its driver does not answer"};
  const std::string_view bytes(steppe_gpu_begin, steppe_gpu_end);
  STEPPE_TRY(const kernel::Fd program, kernel::sealed_memfd("steppe-gpu", as_bytes(bytes), kernel::Executable::kYes));
  STEPPE_TRY(auto ends, kernel::packet_pair());
  const int theirs = ends.second.get();
  STEPPE_TRY(process_, kernel::spawn({.program = program.get(),
                                      .argv = {"steppe-gpu", std::to_string(theirs), address_},
                                      .inherited = {&theirs, 1}})
                           .wrap("start its process, which needs glibc 2.34 or newer"));
  socket_ = std::move(ends.first);
  return {};
}

io::Task<Result<Replies>> CardLink::exchange(Commands commands, io::Deadline deadline) {
  std::string packet;
  for (const std::string& command : commands) packet += command + '\0';
  STEPPE_CO_TRY_VOID(kernel::send_packet(socket_, as_bytes(packet), Duration::zero()));
  STEPPE_CO_TRY_VOID(co_await io::wait_ready(loop_, socket_.get(), io::Readiness::kReadable, std::move(deadline)));
  STEPPE_CO_TRY(const kernel::Packet answer, kernel::receive_packet(socket_, 65536, Duration::zero()));
  if (answer.closed) co_return Error(Code::kUnavailable, "the process that watches it has ended");
  Replies replies;
  for (const std::string_view reply : split(answer.data, '\0')) {
    const size_t space = reply.find(' ');
    if (space == std::string_view::npos) continue;
    replies.push_back({parse_int(reply.substr(0, space)).value_or(-1), std::string(reply.substr(space + 1))});
  }
  replies.resize(commands.size());
  co_return replies;
}

io::Task<Result<Replies>> CardLink::run(Commands commands, io::Deadline deadline) {
  if (commands.empty()) co_return Replies();
  Result<Replies> replies = co_await exchange(std::move(commands), std::move(deadline));
  if (!replies.ok() && replies.error().code() != Code::kCancelled) {
    (void)process_.signal(SIGKILL);
    socket_.reset();
  }
  co_return replies;
}

io::Task<void> CardLink::close(io::Deadline deadline) {
  socket_.reset();
  if (!process_.valid()) co_return;
  (void)co_await io::wait_ready(loop_, process_.fd(), io::Readiness::kReadable, std::move(deadline));
  if (!reaped()) (void)process_.signal(SIGKILL);
}

}  // namespace steppe::devices

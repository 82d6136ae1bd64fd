#include "agent/lib/resolver/name_channel.h"

#include <cstdlib>
#include <format>

#include "init/sys/kernel/unix_socket.h"

namespace steppe::resolver {
namespace {

constexpr int kNameChannelFd = 9;
constexpr const char* kNameChannelVariable = "STEPPE_NAME_CHANNEL";  // set in a child that has the descriptor
constexpr size_t kLongestName = 1024;
constexpr Duration kLookupLimit = std::chrono::seconds(10), kChildLookupLimit = std::chrono::seconds(30);

}  // namespace

Result<> NameChannel::offer_to(io::SpawnOptions& options) {
  if (!lookup_) return {};

  STEPPE_TRY(auto ends, kernel::packet_pair());
  ours_ = std::move(ends.first);
  theirs_ = std::move(ends.second);
  options.descriptors.emplace_back(theirs_.get(), kNameChannelFd);
  options.environment.push_back(std::format("{}=1", kNameChannelVariable));
  return {};
}

io::Task<void> NameChannel::serve(std::stop_token stop) {
  while ((co_await io::wait_ready(loop_, ours_.get(), io::Readiness::kReadable, {.stop = stop})).ok()) {
    const Result<kernel::Packet> question = kernel::receive_packet(ours_, kLongestName, Duration::zero());
    if (!question.ok() || question->closed) co_return;

    std::string address;
    if (is_catalog_name(question->data))
      address = co_await lookup_(question->data, io::Deadline::in(loop_, kLookupLimit, stop));
    if (!kernel::send_packet(ours_, as_bytes("=" + address), Duration::zero()).ok()) co_return;
  }
}

io::Task<Result<io::ExitStatus>> NameChannel::serve_and_wait(io::Child& child, io::Deadline deadline) {
  theirs_.reset();
  if (ours_) serving_.spawn(serve(serving_.token()));

  const Result<io::ExitStatus> exit = co_await child.wait(std::move(deadline));
  serving_.request_stop();
  co_await serving_.join();
  co_return exit;
}

Result<std::string> ask_agent(const std::string& host) {
  if (!is_catalog_name(host) || std::getenv(kNameChannelVariable) == nullptr) return host;

  static const kernel::Fd channel(kNameChannelFd);
  if (!kernel::send_packet(channel, as_bytes(host), kChildLookupLimit).ok()) return host;

  const Result<kernel::Packet> answer = kernel::receive_packet(channel, kLongestName, kChildLookupLimit);
  return unless_refused(host, answer.ok() && answer->data.size() > 1 ? answer->data.substr(1) : host);
}

}  // namespace steppe::resolver

#include "agent/cluster/discover/neighbours.h"

#include <algorithm>
#include <array>
#include <format>
#include <utility>

#include "init/io/multicast.h"
#include "init/io/scope.h"
#include "init/io/wait.h"

namespace steppe::discover {
namespace {

constexpr uint16_t kPort = 5353;
constexpr std::array kGroups{"224.0.0.251", "ff02::fb"};
constexpr Duration kQuiet = std::chrono::milliseconds(300);  // nobody new for as long: all have answered
constexpr Duration kLookAtCards = std::chrono::seconds(10);  // some come later, others get their address later
constexpr size_t kLargest = 9000;                            // RFC 6762, 17
constexpr int kAtOnce = 32;                                  // packets: then others have their turn on the loop

void answer_all(const io::MulticastSocket& socket, std::string_view type,
                const std::function<std::optional<Offer>()>& offer) {
  std::array<std::byte, kLargest> bytes;
  for (int left = kAtOnce; left > 0; --left) {
    const auto packet = socket.take(bytes);
    if (!packet) return;
    const auto asked = asks_for(ByteView(bytes).first(packet->size), type);
    const std::optional<Offer> what = asked ? offer() : std::nullopt;
    if (!what) continue;
    const bool once = packet->port != kPort;  // from a port of its own: it waits for the answer to its question
    if (once || asked->wants_unicast) socket.answer(answer(type, *what, once ? asked->id : uint16_t{0}, once), *packet);
    else socket.say(answer(type, *what, 0, false));
  }
}

io::Task<void> serve(io::Loop& loop, io::MulticastSocket socket, std::string type,
                     std::function<std::optional<Offer>()> offer, std::stop_token stop) {
  while (!stop.stop_requested()) {
    socket.follow_cards();
    const io::Deadline soon = io::Deadline::in(loop, kLookAtCards, stop);
    const Result<> ready = co_await io::wait_ready(loop, socket.fd(), io::Readiness::kReadable, soon);
    if (ready.ok()) answer_all(socket, type, offer);
  }
}

}  // namespace

Result<std::vector<io::Address>> find_neighbours(const Provider& provider, const Clock& clock) {
  std::vector<io::MulticastSocket> sockets;
  for (const char* group : kGroups) {
    if (provider.get(std::string_view(group).contains(':') ? "v6" : "v4") == "false") continue;

    // A firewall relates no unicast answer to a question that went to a group, and some Wi-Fi drops multicast answers.
    if (auto socket = io::MulticastSocket::ask(group, kPort); socket.ok())
      sockets.emplace_back(*std::move(socket)).say(question(provider.type, 1));
    if (auto socket = io::MulticastSocket::listen(group, kPort); socket.ok())
      sockets.emplace_back(*std::move(socket)).say(question(provider.type, 0));
  }

  std::vector<io::Address> found;
  const MonoTime last = clock.now() + provider.timeout;
  MonoTime end = last;
  for (MonoTime now = clock.now(); now < end; now = clock.now()) {
    io::MulticastSocket::wait(sockets, end - now);
    std::array<std::byte, kLargest> bytes;
    for (const io::MulticastSocket& socket : sockets) {
      while (const auto packet = socket.take(bytes)) {
        for (io::Address& address : addresses_in(ByteView(bytes).first(packet->size), provider.type)) {
          if (found.size() == kMostServers || std::ranges::contains(found, address)) continue;
          found.push_back(std::move(address));
          end = std::min(last, clock.now() + kQuiet);
        }
      }
    }
  }
  if (found.empty())
    return Error(Code::kNotFound, std::format("nobody on this machine's networks offers {} yet", provider.type));
  std::ranges::sort(found, {}, &io::Address::text);
  return found;
}

io::Task<void> answer_neighbours(io::Loop& loop, log::Logger logger, std::string type,
                                 std::function<std::optional<Offer>()> offer, std::stop_token stop) {
  io::Scope scope(loop);
  for (const char* group : kGroups) {
    auto socket = io::MulticastSocket::listen(group, kPort);
    if (socket.ok()) scope.spawn(serve(loop, *std::move(socket), type, offer, stop));
    else if (group == kGroups.front())
      logger.warn("others on this network do not find this server by provider=mdns", {{"error", socket.error()}});
  }
  co_await scope.join();
}

}  // namespace steppe::discover

#include "agent/cluster/gossip/pool.h"

#include <algorithm>
#include <array>
#include <format>
#include <optional>

namespace steppe::gossip {
namespace {

constexpr Duration kSocketPatience = std::chrono::seconds(1);
constexpr size_t kMostTold = 256;

// In the engine: the secret, the address as text, a zero, the tags.
struct Card {
  Secret secret;
  io::Address address;
  std::string tags;
};

std::optional<Card> read_card(std::string_view bytes) {
  const size_t end = bytes.find('\0', kSecretBytes);
  if (end == std::string_view::npos) return std::nullopt;
  Result<io::Address> address = io::Address::parse(bytes.substr(kSecretBytes, end - kSecretBytes));
  if (!address.ok() || address->ip.empty()) return std::nullopt;
  return Card{Secret(std::string(bytes.substr(0, kSecretBytes))), *std::move(address),
              std::string(bytes.substr(end + 1))};
}

}  // namespace

Pool::Pool(Parts parts, std::string name)
    : parts_(std::move(parts)),
      name_(std::move(name)),
      seal_(parts_.rng, parts_.keyring),
      engine_(parts_.rng.next(), name_, {}),
      scope_(parts_.loop),
      work_(parts_.loop) {
  scope_.spawn(hear());
  scope_.spawn(speak());
}

Result<> Pool::describe(const io::Address& address, std::string_view tags) {
  const std::string card = seal_.secret().reveal() + address.text() + '\0' + std::string(tags);
  if (const size_t size = name_.size() + card.size(); size > kLargestMember)
    return Error(Code::kInvalid, std::format("{} bytes too long for gossip", size - kLargestMember));
  engine_.set_card(parts_.loop.now(), card);
  work_.set();
  return {};
}

Result<> Pool::merge(std::string_view state) {
  if (!engine_.merge(parts_.loop.now(), state))
    return Error(Code::kInvalid, std::format("its members do not decode, or are more than {}", kMostMembers));
  work_.set();
  return {};
}

std::vector<Member> Pool::others() const {
  std::vector<Member> out;
  for (Engine::Known& known : engine_.others()) {
    if (std::optional<Card> card = read_card(known.card))
      out.push_back({std::move(known.name), std::move(card->address), std::move(card->tags), known.alive});
  }
  std::ranges::sort(out, {}, &Member::name);
  return out;
}

io::Task<void> Pool::hear() {
  std::array<std::byte, kLargestPacket + kSealBytes> buffer{};
  while (!scope_.token().stop_requested()) {
    const auto came = co_await parts_.socket.receive(buffer, {.stop = scope_.token()});
    if (!came.ok()) {
      (void)co_await io::sleep_for(parts_.loop, kSocketPatience, scope_.token());
      continue;
    }
    const Result<std::string> packet = seal_.open(as_text(ByteView(buffer).first(came->size)));
    if (!packet.ok()) refuse(came->from, packet.error());
    else if (engine_.receive(parts_.loop.now(), *packet)) work_.set();
    else refuse(came->from, Error(Code::kCorrupt, "it does not decode"));
    co_await io::yield(parts_.loop);  // a flood holds nobody else up
  }
}

void Pool::refuse(const io::Address& from, const Error& why) {
  if (why.code() == Code::kNotHere) return;  // usual for a moment after each start
  parts_.refused();
  if (told_.size() < kMostTold && told_.insert(from.ip).second)
    parts_.logger.warn("a gossip datagram is refused", {{"from", from.ip}, {"error", why}});
}

io::Task<void> Pool::speak() {
  while (!scope_.token().stop_requested()) {
    work_.reset();
    const MonoTime next = engine_.advance(parts_.loop.now());
    for (const Engine::Packet& packet : engine_.take_packets()) {
      const std::optional<Card> to = read_card(packet.card);
      if (!to) continue;
      const Result<std::string> datagram = seal_.close(to->secret, packet.bytes);
      const io::Deadline soon = io::Deadline::in(parts_.loop, kSocketPatience, scope_.token());
      Result<> sent;
      if (datagram.ok()) sent = co_await parts_.socket.send(as_bytes(*datagram), to->address, soon);
      else sent = datagram.error();
      if (!sent.ok()) parts_.logger.debug("a gossip datagram was not sent", {{"error", sent.error()}});
    }
    (void)co_await work_.wait({.at = next, .stop = scope_.token()});
  }
}

io::Task<void> Pool::stop() {
  scope_.request_stop();
  return scope_.join();
}

}  // namespace steppe::gossip

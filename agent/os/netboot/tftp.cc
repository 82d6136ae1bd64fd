#include "agent/os/netboot/tftp.h"

#include <algorithm>
#include <array>
#include <format>

#include "init/base/text.h"

namespace steppe::netboot {
namespace {

enum class Opcode : uint8_t { kRead = 1, kWrite = 2, kData = 3, kAck = 4, kError = 5, kOptionAck = 6 };
enum class TftpError : uint8_t { kOther = 0, kNoFile = 1, kIllegal = 4 };

constexpr uint16_t kPlainBlock = 512;
constexpr uint16_t kLargestBlock = 1468;  // fills a frame of Ethernet: firmware is bad at fragments
constexpr uint16_t kLargestWindow = 16;
constexpr Duration kSendAgain = std::chrono::seconds(1);
// A request's sender may be made up: who has not acknowledged anything yet gets little.
constexpr int kFirstTries = 3, kLaterTries = 15;

std::string tftp_head(Opcode opcode, uint64_t number) {
  return {'\0', static_cast<char>(opcode), static_cast<char>(number >> 8), static_cast<char>(number)};
}

std::string tftp_error(TftpError error, std::string_view text) {
  return tftp_head(Opcode::kError, static_cast<uint8_t>(error)).append(text.substr(0, 120)) + '\0';
}

// Empty when no option was asked for.
std::string option_ack(const TftpRequest& request, uint64_t size) {
  std::string options;
  const auto add = [&](std::string_view name, uint64_t value) {
    options += std::format("{0}{2}{1}{2}", name, value, '\0');
  };
  if (request.block_size) add("blksize", *request.block_size);
  if (request.wants_size) add("tsize", size);
  if (request.window) add("windowsize", *request.window);
  return options.empty() ? options : tftp_head(Opcode::kOptionAck, 0).substr(0, 2) + options;
}

// One file on its way. Blocks count from 1, and on the wire by their lower 16 bits; block 0 is the options' answer.
struct TftpTransfer {
  io::Loop& loop;
  io::DatagramSocket& socket;
  io::Address peer;
  std::stop_token stop;

  io::Task<Result<>> send(std::string packet) {
    co_return co_await socket.send(as_bytes(packet), peer, io::Deadline::in(loop, kSendAgain, stop));
  }

  // The block of `first` to `last` that is acknowledged. An earlier one is passed over: to answer it would double every
  // packet from then on (RFC 1123, 4.2.3.1).
  io::Task<Result<uint64_t>> acknowledged(uint64_t first, uint64_t last) {
    const io::Deadline until = io::Deadline::in(loop, kSendAgain, stop);
    std::array<uint8_t, 600> packet{};
    while (true) {
      STEPPE_CO_TRY(const auto got, co_await socket.receive(std::as_writable_bytes(std::span(packet)), until));
      const bool ours = got.from == peer && got.size >= 4 && packet[0] == 0;
      if (ours && Opcode{packet[1]} == Opcode::kError) co_return Error(Code::kCancelled, "the machine has ended it");
      const auto ahead = static_cast<uint16_t>((packet[2] << 8 | packet[3]) - first);
      if (ours && Opcode{packet[1]} == Opcode::kAck && ahead <= last - first) co_return first + ahead;
      if (loop.now() >= until.at) co_return Error(Code::kTimeout, "no acknowledgement");
      co_await io::yield(loop);
    }
  }

  io::Task<Result<>> run(const TftpRequest& request, std::string_view file) {
    const std::string options = option_ack(request, file.size());
    const uint64_t size = request.block_size.value_or(kPlainBlock);
    const uint64_t blocks = file.size() / size + 1;  // the last one is short, or empty
    uint64_t next = options.empty() ? 1 : 0;
    for (int tries = kFirstTries; next <= blocks;) {
      const uint64_t last = next == 0 ? 0 : std::min(blocks, next + request.window.value_or(1) - 1);
      for (uint64_t block = next; block <= last; ++block) {
        std::string packet = block == 0 ? options : tftp_head(Opcode::kData, block);
        if (block != 0) packet += file.substr((block - 1) * size, size);
        STEPPE_CO_TRY_VOID(co_await send(std::move(packet)));
      }
      const Result<uint64_t> done = co_await acknowledged(next, last);
      if (!done.ok() && (done.error().code() != Code::kTimeout || --tries == 0)) co_return done.error();
      if (!done.ok()) continue;
      next = *done + 1;
      tries = kLaterTries;
      co_await io::yield(loop);
    }
    co_return Result<>();
  }
};

}  // namespace

Result<TftpRequest> parse_tftp_request(std::string_view packet) {
  const auto is = [&](Opcode opcode) { return packet[0] == 0 && packet[1] == static_cast<char>(opcode); };
  if (packet.size() < 4 || (!is(Opcode::kRead) && !is(Opcode::kWrite))) return Error(Code::kInvalid, "no request");
  if (is(Opcode::kWrite)) return Error(Code::kUnsupported, "nothing is written here");
  std::vector<std::string_view> words = split(packet.substr(2), '\0');
  words.pop_back();  // what no zero ends
  if (words.size() < 2) return Error(Code::kInvalid, "no request");
  if (!equals_ignoring_case(words[1], "octet")) return Error(Code::kUnsupported, "the mode has to be octet");
  TftpRequest request{.file = std::string(words[0])};
  for (size_t at = 2; at + 1 < words.size(); at += 2) {
    const std::string name = lower(words[at]);
    const uint64_t value = parse_uint(words[at + 1]).value_or(0);
    if (name == "blksize" && value >= 8) request.block_size = std::min<uint64_t>(value, kLargestBlock);
    if (name == "windowsize" && value >= 1) request.window = std::min<uint64_t>(value, kLargestWindow);
    if (name == "tsize") request.wants_size = true;
  }
  return request;
}

io::Task<void> TftpServer::transfer(TftpRequest request, io::Address peer, std::string ip, std::stop_token stop) {
  const Result<std::shared_ptr<const std::string>> file = co_await open_(request.file);
  const auto socket = network_.bind_datagram({.ip = std::move(ip)});
  Result<> done;
  if (socket.ok()) {
    TftpTransfer way{loop_, **socket, peer, std::move(stop)};
    if (file.ok()) done = co_await way.run(request, **file);
    else (void)co_await way.send(tftp_error(TftpError::kNoFile, file.error().message()));
  }
  if (!socket.ok()) logger_.warn("no port for TFTP", {{"error", socket.error()}});
  else if (!file.ok()) logger_.debug("nothing is sent by TFTP", {{"to", peer.ip}, {"error", file.error()}});
  else if (done.ok()) logger_.info("an image was sent by TFTP", {{"to", peer.ip}, {"file", request.file}});
  else logger_.debug("TFTP has ended early", {{"to", peer.ip}, {"error", done.error()}});  // as a look at the size does
  peers_.erase({peer.ip, peer.port});
}

io::Task<void> TftpServer::serve(std::unique_ptr<io::DatagramSocket> socket, std::string ip, std::stop_token stop) {
  io::Scope transfers(loop_);
  std::string packet(1500, '\0');
  while (!stop.stop_requested()) {
    co_await io::yield(loop_);
    const auto got = co_await socket->receive(std::as_writable_bytes(std::span(packet)), {.stop = stop});
    if (!got.ok()) (void)co_await io::sleep_for(loop_, kSendAgain, stop);
    if (!got.ok() || peers_.contains({got->from.ip, got->from.port})) continue;
    Result<TftpRequest> request = parse_tftp_request(std::string_view(packet).substr(0, got->size));
    if (!request.ok() && request.error().code() == Code::kInvalid) continue;
    const auto of_it = std::ranges::count_if(peers_, [&](const auto& peer) { return peer.first == got->from.ip; });
    if (request.ok() && peers_.size() < kMostTransfers && std::cmp_less(of_it, kMostOfOneAddress)) {
      peers_.emplace(got->from.ip, got->from.port);
      transfers.spawn(transfer(*std::move(request), got->from, ip, stop));
      continue;
    }
    const std::string refusal = request.ok() ? tftp_error(TftpError::kOther, "too many transfers")
                                             : tftp_error(TftpError::kIllegal, request.error().message());
    (void)co_await socket->send(as_bytes(refusal), got->from, io::Deadline::in(loop_, kSendAgain, stop));
  }
  co_await transfers.join();
}

}  // namespace steppe::netboot

#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "init/base/log.h"
#include "init/io/scope.h"
#include "init/io/stream.h"

// TFTP for reading (RFC 1350), with the options blksize, tsize and windowsize (RFC 2347 to 2349, 7440).
namespace steppe::netboot {

inline constexpr uint16_t kTftpPort = 69;

struct TftpRequest {
  std::string file;
  // What was asked for, within our limits; absent: not asked for.
  std::optional<uint16_t> block_size, window;
  bool wants_size = false;
};

// kInvalid: no request at all. kUnsupported: one to write, or in another mode than octet. Pure.
Result<TftpRequest> parse_tftp_request(std::string_view packet);

// Loop thread only.
class TftpServer {
 public:
  static constexpr size_t kMostTransfers = 128, kMostOfOneAddress = 4;  // beyond: an error packet
  using Open = std::function<io::Task<Result<std::shared_ptr<const std::string>>>(std::string file)>;

  // `loop` and `network` outlive it.
  TftpServer(io::Loop& loop, io::Network& network, log::Logger logger, Open open)
      : loop_(loop), network_(network), logger_(std::move(logger)), open_(std::move(open)) {}

  // Answers what comes to `socket` until `stop`, each transfer from a port of its own at `ip`.
  io::Task<void> serve(std::unique_ptr<io::DatagramSocket> socket, std::string ip, std::stop_token stop);

 private:
  io::Task<void> transfer(TftpRequest request, io::Address peer, std::string ip, std::stop_token stop);

  io::Loop& loop_;
  io::Network& network_;
  log::Logger logger_;
  Open open_;
  std::set<std::pair<std::string, uint16_t>> peers_;  // that have a transfer
};

}  // namespace steppe::netboot

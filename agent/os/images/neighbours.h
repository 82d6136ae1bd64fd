#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "agent/tls/mutual.h"
#include "init/base/log.h"
#include "init/base/secret.h"
#include "init/io/scope.h"
#include "init/io/stream.h"

namespace steppe::images {

// One file on its way between machines, piece by piece, also while it still arrives. Loop thread only.
//
// TLS 1.3 with certificates that prove nothing. Each end then shows an HMAC by the share's key over a secret of that
// connection (RFC 8446 7.5), the end that dialled first. After that, little-endian:
//
//   asked      offset (8 bytes), most (4)
//   answered   size (4) and so many bytes; size 0: not yet. Where nothing more will come, the connection ends.
//
// An offset with its top bit set asks for a delta to the file: bits 32 to 59 are the first seven digits of the delta's
// digest. To a machine that knows no deltas, that lies beyond the end of the file.
//
// Nothing that arrives is trusted: whoever fetches checks the digest of the whole.
class Neighbours {
 public:
  static constexpr uint16_t kPort = 4649;
  static constexpr size_t kLargestPiece = 512 << 10;
  static constexpr size_t kMostServed = 16;  // connections at once

  struct Share {
    std::string digest;  // empty: none
    Secret key;
  };
  // As Downloads::read_so_far().
  using Read = std::function<io::Task<std::string>(std::string prefix, uint64_t offset, size_t most)>;

  Neighbours(io::Loop& loop, io::Network& network, log::Logger logger, Read read)
      : loop_(loop), network_(network), logger_(std::move(logger)), read_(std::move(read)), changed_(loop) {}

  // Listens at `ip` for as long as there is a share. One without a digest is required before the destructor.
  io::Task<void> offer(Share share, std::string ip);
  // Whether those who ask beyond the end of what is here are to wait.
  void expect_more(bool expected);
  void has_grown();

  // Of the share that is offered. Empty: the neighbour is still getting that piece. The connection stays for the next.
  io::Task<Result<std::string>> fetch(std::string address, uint64_t offset, size_t most, std::stop_token stop);
  static uint64_t offset_in_delta(std::string_view digest, uint64_t offset);
  void hang_up() { source_.reset(); }

 private:
  using Link = std::unique_ptr<tls::Link>;

  io::Task<void> accept(std::unique_ptr<io::Listener> listener, std::stop_token stop);
  io::Task<void> serve(std::unique_ptr<io::Stream> stream, std::stop_token stop);
  io::Task<Result<>> answer_one(tls::Link& link, std::stop_token stop);
  io::Task<Result<Link>> dial(std::string address, std::stop_token stop);
  io::Task<Result<std::string>> ask(uint64_t offset, size_t most, std::stop_token stop);

  io::Loop& loop_;
  io::Network& network_;
  log::Logger logger_;
  const Read read_;
  Share share_;
  std::string ip_;
  std::optional<tls::Credentials> credentials_;  // made for the first share
  std::optional<io::Scope> serving_;
  io::Event changed_;
  uint64_t changes_ = 0;
  bool more_expected_ = false;
  Link source_;
  std::string source_address_;
};

}  // namespace steppe::images

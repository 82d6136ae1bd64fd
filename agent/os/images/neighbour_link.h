#pragma once

#include <memory>
#include <optional>
#include <string>

#include "agent/os/images/neighbour_protocol.h"

namespace steppe::images {

// The end of neighbour_protocol.h that fetches: one connection, for one file. Loop thread only.
class NeighbourLink {
 public:
  struct Source {
    std::string address;
    Secret key;
  };
  struct Patience {
    Duration greeting, piece;
  };
  // kAhead asks for the next piece while the caller still writes this one.
  enum class Asks : uint8_t { kOnDemand, kAhead };

  NeighbourLink(io::Loop& loop, io::Network& network, Patience patience, Asks asks)
      : loop_(loop), network_(network), patience_(patience), asks_(asks) {}

  // Connects if needed. The connection stays for the next piece, unless there is an error. Never gives Rest::kLost.
  io::Task<Result<Piece>> fetch(Source source, uint64_t offset, size_t most, std::stop_token stop);
  void hang_up();

 private:
  using Range = std::pair<uint64_t, size_t>;

  io::Task<Result<>> dial(std::stop_token stop);
  io::Task<Result<>> ask(Range range, io::Deadline deadline);
  io::Task<Result<Piece>> exchange(Range range, std::stop_token stop);

  io::Loop& loop_;
  io::Network& network_;
  const Patience patience_;
  const Asks asks_;
  std::optional<tls::Credentials> credentials_;
  Source source_;
  std::unique_ptr<tls::Link> link_;
  std::optional<Range> asked_;  // and not yet answered
};

}  // namespace steppe::images

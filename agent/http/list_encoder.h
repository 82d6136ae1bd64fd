#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <unordered_map>

#include "agent/endpoint/listing.h"
#include "agent/http/shared_response.h"
#include "init/base/bytes.h"
#include "init/io/wait.h"

namespace steppe::http {

enum class Coding : uint8_t { kIdentity, kGzip };

// Makes the JSON array of a listing, and keeps the encoding of each run for the next list that has it (decision 0036).
// It knows nothing of who asks: a kept run is found only by the name of rows that a handler has just chosen for this
// caller. Loop thread only.
class ListEncoder {
 public:
  // Work on the pool takes one of `pool_turns`. Beyond `limit` the runs that were not used for longest are forgotten.
  ListEncoder(io::Loop& loop, io::Permits& pool_turns, Bytes limit = Bytes::mib(32))
      : loop_(loop), pool_turns_(pool_turns), limit_(limit) {}

  // Requires a run at least. `listing` outlives the await.
  io::Task<BodyParts> encode(const endpoint::Listing& listing, Coding coding);
  Bytes kept() const { return Bytes{kept_}; }

 private:
  struct Piece;
  using Pieces = std::vector<std::shared_ptr<const Piece>>;
  struct Kept {
    std::shared_ptr<const Piece> piece;
    MonoTime used;
  };
  using ByUse = std::list<Kept>;

  static std::shared_ptr<const Piece> make(const endpoint::Listing& listing, size_t run, Coding coding);
  static BodyParts join(const Pieces& pieces, Coding coding);
  // Fills the first gaps from `from` on, in one turn on the pool.
  io::Task<void> make_some(const endpoint::Listing& listing, Coding coding, size_t from, Pieces& pieces);
  std::shared_ptr<const Piece> find(const endpoint::Listing::Run& run, Coding coding);
  void keep(const std::shared_ptr<const Piece>& piece);
  void forget(uint64_t slot);
  void forget_unused();

  io::Loop& loop_;
  io::Permits& pool_turns_;
  const Bytes limit_;
  uint64_t kept_ = 0;
  ByUse by_use_;  // the last used comes first
  std::unordered_map<uint64_t, ByUse::iterator> by_slot_;
};

}  // namespace steppe::http

#pragma once

#include <array>
#include <functional>
#include <string>
#include <vector>

#include "agent/changes/journal/journal.h"
#include "agent/schema/changes.pb.h"

namespace steppe::changes {

// Brings a server's own records into its journal. A record is written at once, and its call's answer waits for that. After
// kQuickWrites in a row, records gather for kWritePeriod and no answer waits: a burst then costs four syncs a second, and a
// power cut may lose the records of its last period. Loop thread only.
class Writer {
 public:
  static constexpr Duration kWritePeriod = std::chrono::milliseconds(250);
  static constexpr int kQuickWrites = 40;
  static constexpr size_t kMostWaitingBytes = 4 << 20;  // on each shelf, while the disk fails

  // Both outlive it.
  Writer(io::Loop& loop, Journal& journal) : loop_(loop), journal_(journal) {}

  // Stamps the record with the present time. Returns its line, which is valid until the next call or await.
  std::string_view add(Shelf shelf, schema::Change& change);
  bool writes_at_once() const { return trouble_.empty() && loop_.now() >= next_write_at_; }
  // Returns when all that was added is written, when a write has failed, or at the deadline.
  io::Task<void> settle(io::Deadline deadline);

  // Opens the journal, and keeps it trimmed. After the stop it writes what waits.
  io::Task<void> run(std::stop_token stop);
  bool is_open() const { return is_open_; }
  // Why records are not written; empty if they are.
  const std::string& trouble() const { return trouble_; }

 private:
  io::Task<Result<>> write_waiting();
  void note_dropped();

  io::Loop& loop_;
  Journal& journal_;
  std::array<std::string, kShelves.size()> waiting_;
  std::string line_;
  uint64_t added_count_ = 0, written_count_ = 0, dropped_ = 0;
  MonoTime next_write_at_;
  bool is_open_ = false;
  std::string trouble_;
  io::Event added_{loop_}, written_{loop_};
};

}  // namespace steppe::changes

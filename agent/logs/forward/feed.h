#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/logs/forward/sender.h"
#include "agent/schema/logs.pb.h"

namespace steppe::logs {

struct Batch {
  static constexpr size_t kMostLines = 2000, kMostBytes = 512 << 10;

  std::vector<LineGroup> groups;
  uint64_t dropped = 0;  // lines that were lost before they could be read
  bool more = false;  // further lines are waiting
  bool last = false;  // there will never be more
};

// Where the lines for one receiver come from. Whoever writes them never waits for it. Calls do not overlap.
class Feed {
 public:
  virtual ~Feed() = default;

  // On the loop, before each of the calls below, which block.
  virtual void refresh() {}

  // The lines behind those of the batch before.
  virtual Result<Batch> next() = 0;
  // All batches so far have been delivered. The result, which blocks too, keeps the next agent from repeating them. It
  // may be called after further batches have been read.
  using Save = std::function<Result<>()>;
  virtual Save checkpoint() const {
    return [] { return Result<>(); };
  }
  // The receiver is not taking the last batch. Returns how many further lines have been lost.
  virtual uint64_t stalled() { return 0; }
};

// Sends the feed's lines in order, and retries each batch until it is delivered. After `stop` it goes on for at most a
// second, so that an agent which ends in order repeats nothing.
io::Task<void> forward(ForwardContext& context, Receiver receiver, std::shared_ptr<Feed> feed, std::stop_token stop);

// The file in which a feed saves its positions. All calls block.
struct RecordFile {
  std::string directory, name;

  schema::ForwardingRecord read() const;  // empty if the file is missing or damaged
  Result<> write(const schema::ForwardingRecord& record) const;
  Result<> remove() const;
};

}  // namespace steppe::logs

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/schema/cluster.pb.h"
#include "agent/state/persist.h"
#include "agent/state/snapshot.h"
#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/upgrade/sha256.h"

// The file that `operator snapshot save` writes, format version 1: frames (init/frame), one after another.
//
//   head    1: SnapshotFileHead
//   slice   1: number, from 0   2: a slice of the persisted state (agent/state/persist.h), packed (agent/state/packed.h)
//   ...
//   end     1: how many slices   2: SHA-256 of all bytes before this frame
//
// Each frame has a checksum, which says where damage is; the end says that nothing is missing. What opens the cluster's
// secrets is no part of the state, and so in no such file.
namespace steppe::server {

inline constexpr uint16_t kSnapshotFileVersion = 1;

// One snapshot of the state as a file. The same snapshot and head give the same bytes. Any one thread at a time.
class SnapshotFileWriter {
 public:
  SnapshotFileWriter(const schema::SnapshotFileHead& head, state::Snapshot snapshot);
  // The next bytes, up to about a megabyte, some 20 ms of work; empty at the end.
  std::string next();

 private:
  std::string next_slice();

  schema::SnapshotFileHead head_;
  state::PersistWriter state_;
  std::string rest_;  // of the state's last chunk
  upgrade::Sha256 sum_;
  uint32_t slices_ = 0;
  enum class At : uint8_t { kHead, kSlices, kDone } at_ = At::kHead;
};

// Takes such a file apart, in pieces of any size, and checks all of it. Any one thread at a time.
class SnapshotFileReader {
 public:
  // The slices that have become whole, packed and in order. kCorrupt says what is damaged and where, kInvalid that this is
  // another file, kUnsupported that a newer program wrote it. No further calls after an error.
  Result<std::vector<std::string>> feed(ByteView bytes);
  // To be called when there are no more bytes: kCorrupt when the end is missing.
  Result<> finish() const;
  const schema::SnapshotFileHead& head() const { return head_; }  // once something was fed that has it

 private:
  Result<size_t> take_frame(ByteView bytes, std::vector<std::string>& slices);
  Result<> take_head(ByteView frame);
  Result<> take_end(ByteView frame);

  std::string buffer_;
  uint64_t offset_ = 0;  // of buffer_ in the file
  schema::SnapshotFileHead head_;
  upgrade::Sha256 sum_;
  uint32_t slices_ = 0;
  bool has_head_ = false;
  bool ended_ = false;
};

}  // namespace steppe::server

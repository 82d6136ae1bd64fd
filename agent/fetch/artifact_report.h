#pragma once

#include <optional>

#include "agent/fetch/artifact_note.h"
#include "init/io/child.h"
#include "init/sys/kernel/fd.h"

namespace steppe::client {

// What an artifact's process tells the agent beside its answer. It is a file in memory, which the agent may read while
// the process runs.
class ArtifactReport {
 public:
  // The agent's end. offer_to() forgets the report of an earlier process.
  Result<> offer_to(io::SpawnOptions& child);
  void forget() { file_.reset(); }
  uint64_t total() const;  // the size of the download; 0: not known
  bool lacks_room() const;
  std::optional<ArtifactNote> note() const;

  // The process's end.
  static void tell_total(uint64_t total);
  static void tell_lack_of_room();
  static Result<> tell_note(const ArtifactNote& note);

 private:
  uint64_t number_at(uint64_t offset) const;

  kernel::Fd file_;
};

}  // namespace steppe::client

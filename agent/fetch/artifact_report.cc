#include "agent/fetch/artifact_report.h"

#include <unistd.h>

#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/process.h"

namespace steppe::client {
namespace {

constexpr int kArtifactReportFd = 23;
constexpr off_t kTotalAt = 0, kLackOfRoomAt = 8, kNoteAt = 16;
constexpr size_t kLargestReportedNote = 8 << 10;

// Without these numbers the agent only shows less, and makes no room.
void tell_number(off_t offset, uint64_t number) { (void)!::pwrite(kArtifactReportFd, &number, sizeof number, offset); }

}  // namespace

Result<> ArtifactReport::offer_to(io::SpawnOptions& child) {
  STEPPE_TRY(file_, kernel::memory_file("artifact-report"));
  child.descriptors.emplace_back(file_.get(), kArtifactReportFd);
  return {};
}

uint64_t ArtifactReport::number_at(uint64_t offset) const {
  uint64_t number = 0;
  if (file_) (void)kernel::read_at(file_, offset, std::as_writable_bytes(std::span(&number, 1)));
  return number;
}

uint64_t ArtifactReport::total() const { return number_at(kTotalAt); }
bool ArtifactReport::lacks_room() const { return number_at(kLackOfRoomAt) != 0; }

std::optional<ArtifactNote> ArtifactReport::note() const {
  std::string text(kLargestReportedNote, '\0');
  text.resize(kernel::read_at(file_, kNoteAt, std::as_writable_bytes(std::span(text))).value_or(0));

  Result<ArtifactNote> note = ArtifactNote::decode(text);
  if (!note.ok()) return std::nullopt;
  return *std::move(note);
}

void ArtifactReport::tell_total(uint64_t total) { tell_number(kTotalAt, total); }
void ArtifactReport::tell_lack_of_room() { tell_number(kLackOfRoomAt, 1); }

Result<> ArtifactReport::tell_note(const ArtifactNote& note) {
  const std::string text = note.encode();
  if (::pwrite(kArtifactReportFd, text.data(), text.size(), kNoteAt) == std::ssize(text)) return {};
  return Error::from_errno(errno, "report the download");
}

}  // namespace steppe::client

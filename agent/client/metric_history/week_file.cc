#include "agent/client/metric_history/week_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

constexpr std::string_view kWeekFile = "week", kWeekMagic = "STPWEEK1";
constexpr size_t kLengthAt = 8, kChecksumAt = 12;

bool decode_slot(std::string_view slot, schema::WeekHour& out) {
  if (slot.size() < kWeekSlotHeadBytes || !slot.starts_with(kWeekMagic)) return false;

  const std::string_view payload = slot.substr(kWeekSlotHeadBytes, load_le<uint32_t>(&slot[kLengthAt]));
  return crc32c(as_bytes(payload)) == load_le<uint32_t>(&slot[kChecksumAt]) &&
         out.ParseFromArray(payload.data(), static_cast<int>(payload.size()));
}

}  // namespace

Result<> write_week_hour(const std::string& state_dir, const schema::WeekHour& hour) {
  const std::string payload = hour.SerializeAsString();
  std::string slot(kWeekMagic);
  slot.resize(kWeekSlotHeadBytes);
  store_le(&slot[kLengthAt], static_cast<uint32_t>(payload.size()));
  store_le(&slot[kChecksumAt], crc32c(as_bytes(payload)));
  slot += payload;
  if (slot.size() > kWeekSlotBytes) return {Code::kExhausted, "the hour does not fit its slot"};

  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(state_dir));
  STEPPE_TRY(const kernel::Fd file, directory.open(kWeekFile, O_WRONLY | O_CREAT, 0600));
  const auto offset = static_cast<off_t>(hour.sequence() % kWeekSlots * kWeekSlotBytes);
  if (::lseek(file.get(), offset, SEEK_SET) < 0) return Error::from_errno(errno, "seek in the file week");
  STEPPE_TRY_VOID(kernel::write_all(file, kWeekFile, as_bytes(slot)));
  if (::fdatasync(file.get()) != 0) return Error::from_errno(errno, "sync the file week");
  return {};
}

Result<> each_week_hour(const std::string& state_dir, const std::function<void(const schema::WeekHour&)>& visit) {
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(state_dir));
  const Result<kernel::Fd> file = directory.open_file(kWeekFile);
  if (!file.ok()) return file.error().code() == Code::kNotFound ? Result<>() : file.error();

  std::string slot(kWeekSlotBytes, '\0');
  schema::WeekHour hour;
  for (size_t index = 0; index < kWeekSlots; ++index) {
    STEPPE_TRY(const size_t size,
               kernel::read_at(*file, index * kWeekSlotBytes, std::as_writable_bytes(std::span(slot))));
    if (decode_slot(std::string_view(slot).substr(0, size), hour)) visit(hour);
  }
  return {};
}

}  // namespace steppe::client

#pragma once

#include <functional>
#include <string>

#include "agent/schema/readings.pb.h"
#include "init/base/result.h"

// The file `week` in a client's state directory is a ring of slots, one for each hour in which the agent ran. A slot is
// written in place and has its own checksum, so a power cut damages at most the hour that was being written.
//
//   "STPWEEK1"; u32 length; u32 CRC-32C of the payload; the payload, a WeekHour. Little-endian.
//
// The hour with sequence N is in slot N modulo kWeekSlots. All calls block.
namespace steppe::client {

inline constexpr size_t kWeekHours = 168, kWeekSlots = kWeekHours + 1;
inline constexpr size_t kWeekSlotBytes = 16 << 10, kWeekSlotHeadBytes = 16;

// Creates the file if it is missing. Returns when the hour is on the disk.
Result<> write_week_hour(const std::string& state_dir, const schema::WeekHour& hour);

// Visits the intact slots in no particular order. A missing file has none.
Result<> each_week_hour(const std::string& state_dir, const std::function<void(const schema::WeekHour&)>& visit);

}  // namespace steppe::client

#pragma once

#include <string>

#include "init/base/result.h"

// A cold start powers the machine off, and has its clock's alarm power it on again. That resets a GPU which a reboot
// leaves hung. PID 1 sets the alarm last of all, since one that rings during a slow shutdown would be lost.
// `root` is "/" but in tests. Both calls block.
namespace steppe::control {

inline constexpr int kColdStartSeconds = 60;

// Has the next power-off be a cold start. kUnsupported if the clock takes no alarm.
Result<> ask_for_cold_start(const std::string& root);
void cancel_cold_start(const std::string& root);

// Sets the alarm if a cold start was asked for. False: that has failed, so the machine would stay off.
bool may_power_off(const std::string& root);

}  // namespace steppe::control

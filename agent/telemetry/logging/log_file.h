#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "agent/telemetry/logging/log_sink.h"
#include "init/base/bytes.h"
#include "init/base/log.h"
#include "init/base/result.h"

// Where the agent's log goes beside its standard output.
namespace steppe::agent {

struct LogFileSettings {
  std::string path;  // empty: none. A directory, or a path that ends with a slash, gets nomad.log
  Duration rotate_after = std::chrono::hours(24);  // 0: never, as for the next two
  Bytes rotate_at;
  size_t rotated_files = 0;  // older ones are deleted
};

// Appends to NAME.log. A rotation renames that to NAME-UNIX_NANOSECONDS.log. Makes the directory if it is missing. What the
// disk refuses later is dropped.
Result<std::shared_ptr<log::Sink>> open_log_file(const LogFileSettings& settings, LogFormat format, WallTime now);

// To the host's syslog daemon. kInvalid for an unknown facility.
Result<std::shared_ptr<log::Sink>> open_syslog(std::string_view facility, LogFormat format);

}  // namespace steppe::agent

#pragma once

#include <string>
#include <vector>

#include "agent/logs/settings/settings.h"

namespace steppe::logs {

// Syslog's numbers.
inline constexpr int kSeverityError = 3, kSeverityWarning = 4, kSeverityInfo = 6, kSeverityDebug = 7;

struct Line {
  WallTime time;
  int severity = kSeverityInfo;
  std::string text;  // any bytes
};

// Lines of one origin, in order.
struct LineGroup {
  std::string program;
  Labels labels;
  std::vector<Line> lines = {};
};

// Returns the start of `text` with at most `limit` bytes. It does not end inside a UTF-8 character.
std::string_view whole_characters(std::string_view text, size_t limit);

// rsyslog cuts at 8,096 bytes by default, and reads the rest as a message of its own.
inline constexpr size_t kLongestSyslogMessage = 8000;

// One RFC 5424 message for each line, or several for a long one, with the labels as structured data. None holds a line
// break.
std::vector<std::string> syslog_messages(const Receiver& receiver, const std::string& node,
                                         const std::vector<LineGroup>& groups);

// The JSON body of a push to Loki.
std::string loki_push(const Receiver& receiver, const std::string& node, const std::vector<LineGroup>& groups);

}  // namespace steppe::logs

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

// One RFC 5424 message for each line, with the labels as structured data. None holds a line break.
std::vector<std::string> syslog_messages(const Receiver& receiver, const std::string& node,
                                         const std::vector<LineGroup>& groups);

// The JSON body of a push to Loki.
std::string loki_push(const Receiver& receiver, const std::string& node, const std::vector<LineGroup>& groups);

}  // namespace steppe::logs

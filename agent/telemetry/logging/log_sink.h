#pragma once

#include <memory>
#include <string>

#include "init/base/log.h"

namespace steppe::agent {

enum class LogFormat : uint8_t { kText, kJson };

// {"@level": "info", "@message": ...} and a newline.
std::string render_json(const log::Record& record);

// Writes records to a descriptor, one write a record, from any thread. Nothing is written twice or torn by our own
// threads; what the descriptor refuses is dropped. Repeated warnings are counted (repeated_warnings.h).
std::shared_ptr<log::Sink> make_log_sink(int fd, LogFormat format);

}  // namespace steppe::agent

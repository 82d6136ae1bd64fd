#pragma once

#include "init/base/clock.h"
#include "init/base/log.h"
#include "init/base/text.h"

namespace steppe::client {

// Gives a hook its name in logs. agent/client/hook_list.cc sets the names.
class NamedHook {
 public:
  void set_hook_name(const char* literal) { hook_name_ = literal; }

  // Logs how a call of prepare() has ended. A failure or a slow call is INFO, and the rest is DEBUG.
  template <class T>
  void log_prepare(const log::Logger& logger, Duration took, const Result<T>& result) const {
    if (!result.ok()) {
      logger.info("hook failed", {{"hook", hook_name_}, {"took", format_duration(took)}, {"why", result.error()}});
    } else if (took >= std::chrono::seconds(1)) {
      logger.info("hook finished", {{"hook", hook_name_}, {"took", format_duration(took)}});
    } else if (logger.enabled(log::Level::kDebug)) {
      logger.debug("hook finished", {{"hook", hook_name_}, {"took", format_duration(took)}});
    }
  }

 private:
  const char* hook_name_ = "unnamed";
};

}  // namespace steppe::client

#pragma once

#include <atomic>
#include <climits>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "agent/telemetry/logging/log_sink.h"
#include "init/base/log.h"

namespace steppe::agent {

// A sink with listeners: it hands each record of the log's level on, and a line of any record to whoever listens at
// the time. Loggers pass all levels to it. Thread-safe.
class LogTap final : public log::Sink {
 public:
  // What a listener has not fetched yet; beyond this many lines the oldest go, and the next line says how many.
  static constexpr size_t kMostLines = 512;

  class Listener {
   public:
    Listener(log::Level least, LogFormat format) : least_(least), format_(format) {}
    // All lines since the last call.
    std::string take();

   private:
    friend class LogTap;
    void add(const log::Record& record);

    const log::Level least_;
    const LogFormat format_;
    std::mutex mutex_;
    std::deque<std::string> lines_;
    size_t lost_ = 0;
  };

  explicit LogTap(std::shared_ptr<log::Sink> next) : next_{std::move(next)} {}

  // Before other threads log.
  void add_sink(std::shared_ptr<log::Sink> sink) { next_.push_back(std::move(sink)); }
  // Info at first. Absent: the log is off.
  void set_level(std::optional<log::Level> least) { least_ = least ? static_cast<int>(*least) : INT_MAX; }

  void write(const log::Record& record) override;
  // Listens until the last copy of the listener is gone.
  std::shared_ptr<Listener> listen(log::Level least, LogFormat format);
  // The log's last kMostLines lines as text, oldest first. Long ones are cut.
  std::vector<std::string> recent();

 private:
  std::vector<std::shared_ptr<log::Sink>> next_;
  std::atomic<int> least_ = static_cast<int>(log::Level::kInfo);
  std::atomic<bool> listening_ = false;
  std::mutex mutex_;
  std::vector<std::weak_ptr<Listener>> listeners_;
  std::deque<std::string> recent_;
};

}  // namespace steppe::agent

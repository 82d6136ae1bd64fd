#include "agent/telemetry/logging/repeated_warnings.h"

#include <map>
#include <mutex>
#include <set>
#include <string>
#include <utility>

namespace steppe::agent {
namespace {

constexpr Duration kRepeatWindow = std::chrono::seconds(10);
constexpr size_t kMostVariants = 50;
constexpr size_t kMostMessages = 256;  // beyond it, new ones pass uncounted

class RepeatedWarnings final : public log::Sink {
 public:
  explicit RepeatedWarnings(std::shared_ptr<log::Sink> next) : next_(std::move(next)) {}
  ~RepeatedWarnings() override {
    for (const auto& [message, window] : windows_) write_count(message, window);
  }

  void write(const log::Record& record) override {
    const std::lock_guard lock(mutex_);
    std::erase_if(windows_, [&](const auto& entry) {
      // The time of day may be set back.
      if (std::chrono::abs(record.time - entry.second.began) < kRepeatWindow) return false;
      write_count(entry.first, entry.second);
      return true;
    });
    if (record.level < log::Level::kWarn || is_new(record)) next_->write(record);
  }

 private:
  struct Window {
    WallTime began, last;
    log::Level level = log::Level::kWarn;
    std::set<std::string> variants;
    uint64_t left_out = 0;
  };

  bool is_new(const log::Record& record) {
    if (windows_.size() >= kMostMessages && !windows_.contains(record.message)) return true;
    Window& window = windows_[std::string(record.message)];
    if (window.variants.empty()) window.began = record.time;
    window.last = record.time;
    window.level = record.level;
    std::string variant(record.scope);
    for (const log::Field& field : record.fields) variant.append("\n").append(field.value);
    if (window.variants.size() < kMostVariants && window.variants.insert(std::move(variant)).second) return true;
    ++window.left_out;
    return false;
  }

  void write_count(std::string_view message, const Window& window) {
    if (window.left_out != 0) next_->write({window.last, window.level, message, {}, {{"repeated", window.left_out}}});
  }

  const std::shared_ptr<log::Sink> next_;
  std::mutex mutex_;
  std::map<std::string, Window, std::less<>> windows_;  // by message; guarded by mutex_
};

}  // namespace

std::shared_ptr<log::Sink> count_repeated_warnings(std::shared_ptr<log::Sink> next) {
  return std::make_shared<RepeatedWarnings>(std::move(next));
}

}  // namespace steppe::agent

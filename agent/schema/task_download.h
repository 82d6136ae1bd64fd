#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>

namespace steppe::schema {

// How far a task's download has come. It travels in the details of an event, of which a task keeps only the newest.
struct TaskDownload {
  std::string subject = {};  // "Artifact download" or "Image pull"
  uint64_t arrived = 0;
  uint64_t total = 0;  // 0: not known
  bool is_repeated = false;  // These bytes have arrived before, so they put off no deadline.

  template <class Map>
  void write_to(Map& details) const {
    details["download_subject"] = subject;
    details["download_arrived_bytes"] = std::to_string(arrived);
    if (total != 0) details["download_total_bytes"] = std::to_string(total);
    if (is_repeated) details["download_repeated"] = "true";
  }

  template <class Map>
  static std::optional<TaskDownload> read_from(const Map& details) {
    if (!details.contains("download_arrived_bytes")) return std::nullopt;

    const auto text = [&](const std::string& key) { return details.contains(key) ? details.at(key) : std::string(); };
    const auto number = [&](const std::string& key) {
      const std::string digits = text(key);
      uint64_t value = 0;
      std::from_chars(digits.data(), digits.data() + digits.size(), value);
      return value;
    };
    return TaskDownload{text("download_subject"), number("download_arrived_bytes"), number("download_total_bytes"),
                        details.contains("download_repeated")};
  }

  // Returns the download that a TaskState waits for now.
  template <class State>
  static std::optional<TaskDownload> under_way(const State& task) {
    if (task.state() != "pending" || task.events().empty()) return std::nullopt;
    return read_from(task.events().rbegin()->details());
  }
};

// Returns a number that changes whenever an Allocation reports that a download has advanced, and 0 if none has. It is
// made of the node's times, which can only be compared for equality here.
template <class Alloc>
uint64_t download_stamp(const Alloc& alloc) {
  uint64_t stamp = 0;
  for (const auto& [name, task] : alloc.task_states()) {
    for (const auto& event : task.events()) {
      const std::optional<TaskDownload> download = TaskDownload::read_from(event.details());
      if (download && !download->is_repeated) stamp += static_cast<uint64_t>(event.time());
    }
  }
  return stamp;
}

}  // namespace steppe::schema

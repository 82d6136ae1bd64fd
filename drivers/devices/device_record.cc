#include "drivers/devices/device_record.h"

#include "init/json/reader.h"
#include "init/json/writer.h"

namespace steppe::devices {

Result<DeviceRecord> DeviceRecord::parse(std::string_view text) {
  const Error damaged(Code::kCorrupt, "expected a JSON object of strings");
  json::Reader reader(text);
  if (reader.next() != json::Kind::kObject) return damaged;
  DeviceRecord record;
  while (reader.next() == json::Kind::kKey) {
    const std::string key(reader.text());
    if (reader.next() != json::Kind::kString) return damaged;
    record.set(key, std::string(reader.text()));
  }
  if (reader.next() != json::Kind::kEnd) return damaged;
  if (record.get("version") != "1") return {Code::kUnsupported, "it is of a later version"};
  record.set("version", "");
  return record;
}

std::string DeviceRecord::text() const {
  std::string out;
  json::Writer writer(&out, json::Style::kPretty);
  writer.begin_object();
  writer.key("version");
  writer.text("1");
  for (const auto& [key, value] : entries_) {
    writer.key(key);
    writer.text(value);
  }
  writer.end_object();
  return out + "\n";
}

std::string DeviceRecord::get(const std::string& key) const {
  const auto found = entries_.find(key);
  return found == entries_.end() ? "" : found->second;
}

void DeviceRecord::set(const std::string& key, const std::string& value) {
  if (value.empty()) entries_.erase(key);
  else entries_[key] = value;
}

std::map<std::string, std::string> DeviceRecord::below(const std::string& prefix) const {
  std::map<std::string, std::string> out;
  for (const auto& [key, value] : entries_) {
    if (key.starts_with(prefix)) out[key.substr(prefix.size())] = value;
  }
  return out;
}

}  // namespace steppe::devices

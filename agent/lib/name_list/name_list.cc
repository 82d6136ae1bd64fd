#include "agent/lib/name_list/name_list.h"

#include <algorithm>
#include <format>
#include <map>
#include <optional>

#include "init/base/saved_text.h"
#include "init/base/text.h"

namespace steppe {
namespace {

struct Record {
  std::vector<std::string> cells;
  size_t line = 0;
};

class CsvReader {
 public:
  explicit CsvReader(std::string_view text) : rest_(text) {}

  Result<std::vector<Record>> read() {
    std::vector<Record> records;
    while (!rest_.empty()) {
      const std::string_view line = trim(rest_.substr(0, rest_.find_first_of("\r\n")));
      const bool is_hint = records.empty() && line.size() == 5 && line.starts_with("sep=");  // as Excel writes it
      if (is_hint) separator_ = line.back();
      if (line.empty() || line.starts_with('#') || is_hint) {
        rest_.remove_prefix(std::min(rest_.find_first_of("\r\n"), rest_.size()));
        end_line();
        continue;
      }

      if (!separator_) separator_ = separator_in(rest_);
      STEPPE_TRY(Record record, read_record());
      if (!std::ranges::all_of(record.cells, &std::string::empty)) records.push_back(std::move(record));
    }
    return records;
  }

 private:
  // The first one outside quotes and comments, since a title may have none.
  static char separator_in(std::string_view text) {
    bool is_quoted = false, is_comment = false, begins_line = true;
    for (const char c : text) {
      if (begins_line) is_comment = !is_quoted && c == '#';
      begins_line = c == '\r' || c == '\n';
      if (is_comment) continue;

      if (c == '"') is_quoted = !is_quoted;
      if (!is_quoted && (c == ',' || c == ';' || c == '\t')) return c;
    }
    return ' ';
  }

  bool at_end_of_line() const { return rest_.empty() || rest_.front() == '\r' || rest_.front() == '\n'; }
  void end_line() {
    rest_.remove_prefix(rest_.starts_with("\r\n") ? 2 : std::min<size_t>(rest_.size(), 1));
    ++line_;
  }

  Result<std::string> read_quoted() {
    const size_t first_line = line_;
    std::string cell;
    for (size_t at = 1; at < rest_.size(); ++at) {
      if (rest_[at] == '\n') ++line_;
      if (rest_.substr(at).starts_with("\"\"")) {
        ++at;
      } else if (rest_[at] == '"') {
        rest_.remove_prefix(at + 1);
        return cell;
      }
      cell += rest_[at];
    }
    return Error(Code::kInvalid, std::format("line {}: a quotation mark is not closed", first_line));
  }

  Result<Record> read_record() {
    Record record{.line = line_};
    while (true) {
      while (rest_.starts_with(' ')) rest_.remove_prefix(1);
      std::string cell;
      if (rest_.starts_with('"')) {
        STEPPE_TRY(cell, read_quoted());
      }
      for (; !at_end_of_line() && rest_.front() != separator_; rest_.remove_prefix(1)) cell += rest_.front();
      record.cells.emplace_back(trim(cell));

      if (at_end_of_line()) break;
      rest_.remove_prefix(1);
    }
    end_line();
    return record;
  }

  std::string_view rest_;
  std::optional<char> separator_;
  size_t line_ = 1;
};

size_t filled_cells(const Record& record) {
  return record.cells.size() - static_cast<size_t>(std::ranges::count(record.cells, ""));
}

std::optional<size_t> name_column(const Record& header) {
  const auto is_name = [](const std::string& cell) {
    const std::string title = lower(cell);
    return title == "name" || title == "new name" || title == "hostname";
  };
  const auto found = std::ranges::find_if(header.cells, is_name);
  return found == header.cells.end() ? std::nullopt : std::optional<size_t>(found - header.cells.begin());
}

Result<NamedDevice> device_of(Record record, std::optional<size_t> column) {
  while (!column && record.cells.size() > 2 && record.cells.back().empty()) record.cells.pop_back();
  if (!column && record.cells.size() != 2) {
    return Error(Code::kInvalid, std::format("line {}: expected a serial number, MAC address or name, and then the new "
                                             "name. More columns need a header, in which one is \"name\"",
                                             record.line));
  }

  NamedDevice device{.line = record.line};
  for (size_t at = 0; at < record.cells.size(); ++at) {
    if (at == column.value_or(1)) device.name = record.cells[at];
    else if (!record.cells[at].empty()) device.keys.push_back(record.cells[at]);
  }
  if (device.name.empty()) return Error(Code::kInvalid, std::format("line {}: the name is missing", record.line));
  if (std::ranges::any_of(device.name, [](unsigned char c) { return c < ' '; }))
    return Error(Code::kInvalid, std::format("line {}: the name has a control character", record.line));
  if (device.keys.empty())
    return Error(Code::kInvalid, std::format("line {}: nothing says which device is {}", record.line, device.name));
  return device;
}

}  // namespace

Result<std::vector<NamedDevice>> read_name_list(std::string_view bytes) {
  // Names, serial numbers and addresses are ASCII. Bytes of a code page, as in a column of notes, become U+FFFD.
  const std::string text = to_utf8(as_plain_utf8(bytes));
  if (text.contains('\0')) return Error(Code::kInvalid, "it is no text: save the list as CSV in UTF-8");
  STEPPE_TRY(std::vector<Record> records, CsvReader(text).read());

  // A sheet may have a title above its header.
  const auto header = std::ranges::find_if(records, [](const Record& row) { return filled_cells(row) > 1; });
  const std::optional<size_t> column = header == records.end() ? std::nullopt : name_column(*header);
  if (column) records.erase(records.begin(), header + 1);
  if (records.empty()) return Error(Code::kInvalid, "it names no device");

  std::vector<NamedDevice> devices;
  std::map<std::string, size_t> lines;  // by name
  for (Record& record : records) {
    STEPPE_TRY(NamedDevice device, device_of(std::move(record), column));
    if (const auto [other, is_new] = lines.emplace(lower(device.name), device.line); !is_new)
      return Error(Code::kInvalid,
                   std::format("lines {} and {} both give the name {}", other->second, device.line, device.name));
    devices.push_back(std::move(device));
  }
  return devices;
}

std::string comparable_key(std::string_view key) {
  std::string text = lower(trim(key)), digits = text;
  std::erase_if(digits, [](char c) { return c == ':' || c == '-' || c == '.'; });
  const bool is_mac = digits.size() == 12 && digits.find_first_not_of("0123456789abcdef") == std::string::npos;
  return is_mac ? digits : text;
}

}  // namespace steppe

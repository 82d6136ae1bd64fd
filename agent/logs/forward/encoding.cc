#include "agent/logs/forward/encoding.h"

#include <format>

#include "agent/logs/source.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::logs {
namespace {

// A receiver's labels do not replace those that say where a line is from.
Labels all_labels(const Receiver& receiver, const std::string& node, const LineGroup& group) {
  Labels labels = group.labels;
  labels.emplace("node", node);
  labels.insert(receiver.labels.begin(), receiver.labels.end());

  // Each allocation is a stream of its own, and Loki limits their number.
  if (receiver.labels.contains("alloc") && receiver.labels.at("alloc").empty()) labels.erase("alloc");
  return labels;
}

// Receivers make file names of these fields, so a slash is replaced too.
std::string header_field(std::string_view text, size_t longest) {
  std::string out(text.substr(0, longest));
  for (char& c : out) {
    if (c <= ' ' || c > '~' || c == '/') c = '_';
  }
  return out.empty() ? "-" : out;
}

// 32473 is the enterprise number that RFC 5612 sets aside.
std::string structured_data(const Labels& labels) {
  std::string out = "[steppe@32473";
  for (const auto& [name, value] : labels) {
    const size_t before = out.size();
    out += " " + name + "=\"";
    for (const char c : plain_text(value)) {
      if (c == '"' || c == '\\' || c == ']') out += '\\';
      out += c;
    }
    out += '"';
    if (out.size() > kLongestSyslogMessage * 3 / 4) out.resize(before);  // The line needs room, too.
  }
  return out + "]";
}

void write_loki_values(const std::vector<Line>& lines, json::Writer& out) {
  out.begin_array();
  int64_t last_ns = 0;
  for (const Line& line : lines) {
    last_ns = std::max(line.time.unix_ns, last_ns + 1);  // Loki drops a line that repeats another's time and text
    out.begin_array();
    out.text(std::to_string(last_ns));
    out.text(line.text);
    out.end_array();
  }
  out.end_array();
}

}  // namespace

std::string_view whole_characters(std::string_view text, size_t limit) {
  if (text.size() <= limit) return text;

  constexpr size_t kMostContinuationBytes = 3;
  size_t end = limit;
  while (end > 1 && limit - end < kMostContinuationBytes && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80)
    --end;
  return text.substr(0, end);
}

std::vector<std::string> syslog_messages(const Receiver& receiver, const std::string& node,
                                         const std::vector<LineGroup>& groups) {
  std::vector<std::string> out;
  for (const LineGroup& group : groups) {
    Labels labels = all_labels(receiver, node, group);
    const std::string origin =
        std::format("{} {} - - {}", header_field(node, 255),
                    header_field(receiver.tag.empty() ? group.program : receiver.tag, 48), structured_data(labels));
    const int facility = labels["source"] == "kernel" ? 0 : receiver.facility;

    for (const Line& line : group.lines) {
      const std::string time = format_rfc3339({line.time.unix_ns / 1000 * 1000});  // at most six digits of a second
      const std::string header = std::format("<{}>1 {} {} ", facility * 8 + line.severity, time, origin);
      const std::string text = plain_text(line.text);

      std::string_view rest = text;
      do {
        const std::string_view piece = whole_characters(rest, kLongestSyslogMessage - header.size());
        out.emplace_back(header).append(piece);
        rest.remove_prefix(piece.size());
      } while (!rest.empty());
    }
  }
  return out;
}

std::string loki_push(const Receiver& receiver, const std::string& node, const std::vector<LineGroup>& groups) {
  std::string body;
  json::Writer out(&body);
  out.begin_object();
  out.key("streams");
  out.begin_array();

  for (const LineGroup& group : groups) {
    out.begin_object();
    out.key("stream");
    out.begin_object();
    for (const auto& [name, value] : all_labels(receiver, node, group)) {
      out.key(name);
      out.text(value);
    }
    out.end_object();

    out.key("values");
    write_loki_values(group.lines, out);
    out.end_object();
  }

  out.end_array();
  out.end_object();
  return body;
}

}  // namespace steppe::logs

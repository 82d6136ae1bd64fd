#include "agent/lib/document/document.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/json/reader.h"

namespace steppe::document {
namespace {

// Every item of an array has a copy of its name.
constexpr size_t kLongestName = 512;
constexpr size_t kMostNameBytes = 8 << 20;

Error unreadable(size_t offset) { return {Code::kInvalid, std::format("neither JSON nor XML at byte {}", offset)}; }
Error too_large() {
  return {Code::kExhausted, std::format("more than {} values, {} levels or {} bytes of names", Document::kMostValues,
                                        Document::kDeepest, kMostNameBytes)};
}

Result<Document> parse_json(std::string_view text) {
  struct Open {
    Document* object;
    std::string key;
  };
  json::Reader reader(text, {.max_depth = Document::kDeepest});
  Document root;
  if (reader.next() != json::Kind::kObject) return unreadable(0);
  std::vector<Open> open{{&root, ""}};
  size_t values = 0, name_bytes = 0;
  for (json::Kind kind = reader.next(); kind != json::Kind::kEnd; kind = reader.next()) {
    switch (kind) {
      case json::Kind::kError:
        return reader.error().code() == Code::kExhausted ? too_large() : unreadable(reader.offset());
      case json::Kind::kKey: open.back().key = reader.text().substr(0, kLongestName); continue;
      case json::Kind::kObjectEnd: open.pop_back(); continue;
      case json::Kind::kArray:
      case json::Kind::kArrayEnd:
      case json::Kind::kNull: continue;
      default: break;
    }
    name_bytes += open.back().key.size();
    if (++values > Document::kMostValues || name_bytes > kMostNameBytes) return too_large();
    Document& value = open.back().object->children.emplace_back(Document{.name = open.back().key});
    if (kind == json::Kind::kObject) open.push_back({&value, ""});
    else value.text = kind == json::Kind::kTrue ? "true" : kind == json::Kind::kFalse ? "false" : reader.text();
  }
  return root;
}

std::string without_entities(std::string_view text) {
  static constexpr std::pair<std::string_view, char> kEntities[] = {
      {"&amp;", '&'}, {"&lt;", '<'}, {"&gt;", '>'}, {"&quot;", '"'}, {"&apos;", '\''}};
  std::string out;
  while (!text.empty()) {
    const auto* entity =
        std::ranges::find_if(kEntities, [text](const auto& one) { return text.starts_with(one.first); });
    const bool known = entity != std::end(kEntities);
    out += known ? entity->second : text.front();
    text.remove_prefix(known ? entity->first.size() : 1);
  }
  return out;
}

// As much of XML as EC2 writes: no document type, no CDATA, no entities but the five.
Result<Document> parse_xml(std::string_view text) {
  Document root;
  std::vector<Document*> open{&root};
  size_t values = 0;
  for (size_t at = 0; at < text.size();) {
    const size_t begin = text.find('<', at), end = text.find('>', begin);
    if (end == text.npos) return unreadable(at);
    const std::string_view before = text.substr(at, begin - at), tag = text.substr(begin + 1, end - begin - 1);
    at = end + 1;
    if (tag.starts_with('?')) continue;
    if (tag.empty() || tag.starts_with('!')) return unreadable(begin);
    if (tag.starts_with('/')) {
      if (open.size() == 1 || trim(tag.substr(1)) != open.back()->name) return unreadable(begin);
      open.back()->text = without_entities(trim(before));
      open.pop_back();
      continue;
    }
    if (++values > Document::kMostValues || open.size() > Document::kDeepest) return too_large();
    Document& element = open.back()->children.emplace_back();
    element.name = tag.substr(0, tag.find_first_of(" \t\r\n/"));
    if (!tag.ends_with('/')) open.push_back(&element);
  }
  if (open.size() != 1 || root.children.size() != 1) return unreadable(text.size());
  return std::move(root.children.front());
}

}  // namespace

Result<Document> Document::parse(std::string_view text) {
  text = trim(text);
  return text.starts_with('<') ? parse_xml(text) : parse_json(text);
}

std::vector<const Document*> Document::all(std::string_view path) const {
  std::vector<const Document*> level{this};
  for (const std::string_view step : split(path, '/')) {
    std::vector<const Document*> below;
    for (const Document* parent : level) {
      for (const Document& child : parent->children) {
        if (step == "*" || child.name == step) below.push_back(&child);
      }
    }
    level = std::move(below);
  }
  return level;
}

std::string Document::first(std::string_view path) const {
  const std::vector<const Document*> found = all(path);
  return found.empty() ? "" : found.front()->text;
}

bool Document::has(std::string_view path, std::string_view value) const {
  return std::ranges::any_of(all(path), [value](const Document* one) { return one->text == value; });
}

}  // namespace steppe::document

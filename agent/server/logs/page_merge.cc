#include "agent/server/logs/page_merge.h"

#include <algorithm>

namespace steppe::server {

void PageMerge::add(const std::string& node_id, std::vector<schema::OutputLine> lines, const schema::OutputPage* next) {
  if (lines.empty() && next == nullptr) return;

  Node& node = nodes_[node_id];
  std::ranges::move(lines, std::back_inserter(node.lines));
  if (next != nullptr) node.next = *next;
}

void PageMerge::drain(schema::OutputFrame& frame) {
  std::multimap<int64_t, Node*> by_time;
  for (auto& [id, node] : nodes_) {
    if (node.lines.empty()) return;
    by_time.emplace(node.lines.front().time(), &node);
  }

  while (!by_time.empty()) {
    Node& oldest = *by_time.extract(by_time.begin()).mapped();
    *frame.add_lines() = std::move(oldest.lines.front());
    oldest.lines.pop_front();

    if (!oldest.lines.empty()) by_time.emplace(oldest.lines.front().time(), &oldest);
    else if (oldest.next) break;
  }
  std::erase_if(nodes_, [](const auto& entry) { return entry.second.lines.empty() && !entry.second.next; });
}

std::map<std::string, schema::OutputPage> PageMerge::take_due() {
  std::map<std::string, schema::OutputPage> due;
  for (auto& [id, node] : nodes_) {
    if (node.lines.empty() && node.next) due[id] = *std::move(node.next);
  }
  std::erase_if(nodes_, [](const auto& entry) { return entry.second.lines.empty(); });
  return due;
}

}  // namespace steppe::server

#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/schema/logs.pb.h"

namespace steppe::server {

// Merges the pages of nodes by time, and holds at most one page of each. Pure.
class PageMerge {
 public:
  // `next` is null after the node's last page.
  void add(const std::string& node_id, std::vector<schema::OutputLine> lines, const schema::OutputPage* next);
  // Adds those lines to the frame that no later page can precede.
  void drain(schema::OutputFrame& frame);

  // Returns the pages that are needed after drain(), by node. One that is not added counts as its node's end.
  std::map<std::string, schema::OutputPage> take_due();
  bool is_done() const { return nodes_.empty(); }
  size_t nodes() const { return nodes_.size(); }

 private:
  struct Node {
    std::deque<schema::OutputLine> lines;
    std::optional<schema::OutputPage> next;
  };

  std::map<std::string, Node> nodes_;
};

}  // namespace steppe::server

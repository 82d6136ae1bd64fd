#include "agent/server/nodes/heard_nodes.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "init/base/bytes.h"

namespace steppe::server {

size_t HeardNodes::place_of(const NodeId& node) const {
  // Over all bytes: ids that come from firmware are not random.
  const size_t mask = index_.size() - 1;
  size_t place = std::hash<std::string_view>()(as_text(node.bytes)) & mask;
  while (index_[place] != kNone && as_text(nodes_[index_[place]].bytes) != as_text(node.bytes))
    place = (place + 1) & mask;
  return place;
}

void HeardNodes::reindex() {
  index_.assign(std::bit_ceil(2 * nodes_.size() + 1), kNone);
  for (size_t i = 0; i < nodes_.size(); ++i) index_[place_of(nodes_[i])] = static_cast<uint32_t>(i);
}

void HeardNodes::note(const NodeId& node, MonoTime at) {
  uint32_t& number = index_[place_of(node)];
  if (number != kNone) {
    times_[number] = std::max(times_[number], at);
    return;
  }

  number = static_cast<uint32_t>(nodes_.size());
  nodes_.push_back(node);
  times_.push_back(at);
  came_ = true;
  if (2 * nodes_.size() > index_.size()) reindex();
}

bool HeardNodes::sweep(MonoTime since) {
  const size_t before = nodes_.size();
  for (size_t i = before; i-- > 0;) {
    if (times_[i] >= since) continue;
    nodes_[i] = nodes_.back();
    times_[i] = times_.back();
    nodes_.pop_back();
    times_.pop_back();
  }

  const bool went = nodes_.size() != before;
  if (went) reindex();
  return std::exchange(came_, false) || went;
}

void HeardNodes::excuse(Duration pause, MonoTime now) {
  for (MonoTime& time : times_) time = std::min(time + pause, now);
}

}  // namespace steppe::server

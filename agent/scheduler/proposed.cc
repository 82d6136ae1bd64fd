#include "agent/scheduler/proposed.h"

#include "agent/schema/alloc.pb.h"

namespace steppe::scheduler {

void Proposed::shift(uint32_t ordinal, const state::Usage& usage, int64_t sign) {
  Delta& delta = deltas_[ordinal];
  delta.cpu += sign * usage.cpu;
  delta.memory += sign * usage.memory;
  delta.disk += sign * usage.disk;
  delta.ledger.reset();
}

void Proposed::stop(const state::AllocView& alloc) {
  const auto ordinal = cluster_.columns().ordinal(alloc.node_id());
  // Ended allocs hold nothing that could become free.
  if (!ordinal || !stopped_.insert(alloc.id()).second || alloc.client_terminal()) return;
  shift(*ordinal, alloc.usage(), -1);
}

void Proposed::undo_stop(const state::AllocView& alloc) {
  const auto ordinal = cluster_.columns().ordinal(alloc.node_id());
  if (!ordinal || stopped_.erase(alloc.id()) == 0 || alloc.client_terminal()) return;
  shift(*ordinal, alloc.usage(), 1);
}

void Proposed::place(uint32_t ordinal, const schema::Allocation& alloc, const Cluster::Room& takes) {
  Delta& delta = deltas_[ordinal];
  delta.cpu += takes.cpu;
  delta.memory += takes.memory;
  delta.disk += takes.disk;
  delta.placed.push_back(&alloc);
  all_placed_.push_back(&alloc);
  if (delta.ledger == nullptr) return;
  delta.ledger->ports.hold(alloc.allocated_resources());
  delta.ledger->devices.hold(alloc.allocated_resources());
  delta.ledger->cores.hold(alloc.allocated_resources());
  ++delta.ledger->allocs;
}

void Proposed::undo_place(uint32_t ordinal, const schema::Allocation& alloc, const Cluster::Room& takes) {
  Delta& delta = deltas_[ordinal];
  delta.cpu -= takes.cpu;
  delta.memory -= takes.memory;
  delta.disk -= takes.disk;
  delta.ledger.reset();
  std::erase(delta.placed, &alloc);
  std::erase(all_placed_, &alloc);
}

Cluster::Room Proposed::used(uint32_t ordinal) const {
  Cluster::Room room = cluster_.used(ordinal);
  const auto it = deltas_.find(ordinal);
  if (it == deltas_.end()) return room;
  room.cpu += it->second.cpu;
  room.memory += it->second.memory;
  room.disk += it->second.disk;
  return room;
}

std::vector<state::AllocView> Proposed::live(uint32_t ordinal) const {
  std::vector<state::AllocView> out;
  for (const state::AllocView& alloc : cluster_.snapshot().allocs_by_node(cluster_.columns().id(ordinal))) {
    if (!alloc.client_terminal() && !stopped_.contains(alloc.id())) out.push_back(alloc);
  }
  return out;
}

const std::vector<const schema::Allocation*>& Proposed::placed(uint32_t ordinal) const {
  static const std::vector<const schema::Allocation*> kNothing;
  const auto it = deltas_.find(ordinal);
  return it == deltas_.end() ? kNothing : it->second.placed;
}

std::unique_ptr<NodeLedger> Proposed::build(uint32_t ordinal) {
  const schema::Node& node = cluster_.node(ordinal);
  auto ledger = std::make_unique<NodeLedger>(PortLedger(node), DeviceLedger(node), CoreLedger(node));
  for (const state::AllocView& alloc : cluster_.snapshot().allocs_by_node(cluster_.columns().id(ordinal))) {
    if (alloc.client_terminal()) continue;
    const schema::AllocatedResources resources = alloc.decode_resources();
    if (stopped_.contains(alloc.id())) {
      ledger->ports.cool(resources);
      continue;
    }
    ledger->ports.hold(resources);
    ledger->devices.hold(resources);
    ledger->cores.hold(resources);
    ++ledger->allocs;
  }
  return ledger;
}

NodeLedger& Proposed::ledger(uint32_t ordinal) {
  Delta& delta = deltas_[ordinal];
  if (delta.ledger == nullptr) {
    delta.ledger = build(ordinal);
    for (const schema::Allocation* alloc : delta.placed) {
      delta.ledger->ports.hold(alloc->allocated_resources());
      delta.ledger->devices.hold(alloc->allocated_resources());
      delta.ledger->cores.hold(alloc->allocated_resources());
      ++delta.ledger->allocs;
    }
  }
  return *delta.ledger;
}

}  // namespace steppe::scheduler

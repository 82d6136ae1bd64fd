#include "agent/server/nodes/device_events.h"

#include <algorithm>

#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::server {
namespace {

constexpr int kEventsOfNode = 10;  // that the state keeps
constexpr size_t kLongestDeviceEvent = 2048;

bool is_new_event(const schema::NodeEvent& event, const schema::Node& stored) {
  if (event.subsystem() != "Device" || event.ByteSizeLong() > kLongestDeviceEvent) return false;
  if (std::ranges::contains(stored.events(), event.timestamp(), &schema::NodeEvent::timestamp)) return false;
  // One that is older than all in a full list was there, and has been pushed out.
  return stored.events_size() < kEventsOfNode ||
         std::ranges::any_of(stored.events(), [&](const auto& kept) { return kept.timestamp() < event.timestamp(); });
}

}  // namespace

io::Task<void> keep_device_events(Core& core, NodeId id, const schema::Node& sent) {
  if (sent.events().empty() || sent.events_size() > kEventsOfNode) co_return;
  schema::LogNodeEvents command;
  {
    const state::Snapshot snapshot = core.store.snapshot();
    const auto view = snapshot.node(id);
    if (!view) co_return;
    const schema::Node stored = view->decode();
    for (const schema::NodeEvent& event : sent.events()) {
      if (is_new_event(event, stored)) *(*command.mutable_events())[id.text()].add_items() = event;
    }
  }
  if (!command.events().empty()) (void)co_await core.commands.request(schema::LOG_NODE_EVENTS, command);
}

}  // namespace steppe::server

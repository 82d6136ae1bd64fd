#include "agent/cluster/gossip/engine.h"

// The C interface of engine/src/lib.rs.
extern "C" {
struct SteppeView {
  const char* data;
  size_t len;
};
SteppeGossip* steppe_gossip_new(uint64_t seed, SteppeView name, SteppeView card);
void steppe_gossip_free(SteppeGossip*);
bool steppe_gossip_receive(SteppeGossip*, int64_t now, SteppeView packet);
bool steppe_gossip_merge(SteppeGossip*, int64_t now, SteppeView state);
void steppe_gossip_set_card(SteppeGossip*, int64_t now, SteppeView card);
void steppe_gossip_forget(SteppeGossip*, SteppeView name);
int64_t steppe_gossip_advance(SteppeGossip*, int64_t now);
void steppe_gossip_state(const SteppeGossip*, void* user, void (*take)(void*, SteppeView));
void steppe_gossip_members(const SteppeGossip*, void* user, void (*take)(void*, SteppeView, SteppeView, bool));
void steppe_gossip_drain(SteppeGossip*, void* user, void (*take)(void*, SteppeView, SteppeView));
}

namespace steppe::gossip {
namespace {

SteppeView view_of(std::string_view text) { return {text.data(), text.size()}; }
std::string copy_of(SteppeView view) { return {view.data, view.len}; }

}  // namespace

Engine::Engine(uint64_t seed, std::string_view name, std::string_view card)
    : swim_(steppe_gossip_new(seed, view_of(name), view_of(card)), steppe_gossip_free) {}

bool Engine::receive(MonoTime now, std::string_view packet) {
  return steppe_gossip_receive(swim_.get(), now.ns, view_of(packet));
}

bool Engine::merge(MonoTime now, std::string_view state) {
  return steppe_gossip_merge(swim_.get(), now.ns, view_of(state));
}

void Engine::set_card(MonoTime now, std::string_view card) {
  steppe_gossip_set_card(swim_.get(), now.ns, view_of(card));
}
void Engine::forget(std::string_view name) { steppe_gossip_forget(swim_.get(), view_of(name)); }
MonoTime Engine::advance(MonoTime now) { return {steppe_gossip_advance(swim_.get(), now.ns)}; }

std::string Engine::state() const {
  std::string out;
  steppe_gossip_state(swim_.get(), &out,
                      [](void* into, SteppeView state) { *static_cast<std::string*>(into) = copy_of(state); });
  return out;
}

std::vector<Engine::Known> Engine::others() const {
  std::vector<Known> out;
  steppe_gossip_members(swim_.get(), &out, [](void* into, SteppeView name, SteppeView card, bool alive) {
    static_cast<std::vector<Known>*>(into)->push_back({copy_of(name), copy_of(card), alive});
  });
  return out;
}

std::vector<Engine::Packet> Engine::take_packets() {
  std::vector<Packet> out;
  steppe_gossip_drain(swim_.get(), &out, [](void* into, SteppeView card, SteppeView bytes) {
    static_cast<std::vector<Packet>*>(into)->push_back({copy_of(card), copy_of(bytes)});
  });
  return out;
}

}  // namespace steppe::gossip

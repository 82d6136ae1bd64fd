#include "agent/client/groups/address_hook.h"

#include <algorithm>
#include <format>

#include "agent/client/containers/node_networks.h"
#include "agent/client/homes/start_gate.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/together.h"

namespace steppe::client {
namespace {

std::vector<model::BorrowedPort> borrowed_ports(const schema::Allocation& alloc) {
  std::vector<model::BorrowedPort> ports;
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr) return ports;

  for (const model::PortForward& forward : model::port_forwards_of(*group)) {
    if (auto port = model::borrowed_port(alloc.job(), *group, forward.label)) ports.push_back(*std::move(port));
  }
  return ports;
}

// Only the scheduler gives a job a port of the node, so the lender must have been placed here.
std::string awaited_lender(const HomeNode& node, const schema::Allocation& alloc) {
  for (const model::BorrowedPort& port : borrowed_ports(alloc)) {
    const auto lends = [&](const auto& entry) {
      const schema::Allocation& other = entry.second->alloc();
      return other.job_id() == alloc.job_id() && other.namespace_() == alloc.namespace_() &&
             !entry.second->finished() && exclusive_ports(other).contains(port.number);
    };
    if (std::ranges::none_of(node.allocs, lends))
      return std::format("group {}, which reserves port {}", port.lender, port.number);
  }
  return "";
}

class AddressHook final : public AllocHook {
 public:
  AddressHook(const AllocHookContext& context, StartGate& gate, NodeNetworks& networks)
      : context_(context), gate_(gate), networks_(networks) {}

  io::Task<Result<>> prepare(const AllocInput& input) override {
    const StartGate::Look look = [&] { return free_address(*input.alloc); };
    const StartGate::Report report = [this](const std::string& what) {
      if (std::exchange(reported_, what) != what)
        context_.alloc.emit_event("", event::with_message(event::kTaskSetup, "Waiting for " + what));
    };
    co_return co_await gate_.until_free(input.alloc->id(), look, report, context_.scope.token());
  }

 private:
  // Returns what it has to wait for.
  io::Task<Result<std::string>> free_address(const schema::Allocation& alloc) {
    const auto& allocs = gate_.node().allocs;
    if (allocs.at(alloc.id())->stopping() || networks_.has_group_network(alloc)) co_return std::string();
    if (std::string lender = awaited_lender(gate_.node(), alloc); !lender.empty()) co_return lender;

    const auto previous = allocs.find(alloc.previous_allocation());
    if (previous == allocs.end()) co_return std::string();
    if (!previous->second->finished()) co_return std::format("the previous allocation {:.8} to stop", previous->first);
    co_await networks_.release_networks(alloc.previous_allocation());
    co_return std::string();
  }

  const AllocHookContext context_;
  StartGate& gate_;
  NodeNetworks& networks_;
  std::string reported_;  // Each task waits by itself.
};

}  // namespace

std::unique_ptr<AllocHook> make_address_hook(const AllocHookContext& context, const AllocInput& input, StartGate& gate,
                                             NodeNetworks* networks) {
  if (networks == nullptr || !model::stays_together(input.alloc->job())) return nullptr;
  if (input.alloc->previous_allocation().empty() && borrowed_ports(*input.alloc).empty()) return nullptr;
  return std::make_unique<AddressHook>(context, gate, *networks);
}

}  // namespace steppe::client

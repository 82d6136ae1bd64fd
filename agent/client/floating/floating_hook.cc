#include "agent/client/floating/floating_hook.h"

#include <algorithm>

#include "agent/client/context/task_group.h"
#include "agent/client/floating/floating_addresses.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/groups/together.h"
#include "agent/model/overlap/overlap.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

// A replacement is placed when this allocation is stopped, so its first claim comes a moment later.
constexpr Duration kFirstClaimPatience = std::chrono::seconds(5);
constexpr Duration kHandoverLimit = std::chrono::minutes(2), kHandoverLook = std::chrono::milliseconds(100);
// If the two may not overlap, only a canary that already runs can take over.
constexpr Duration kCanaryHandoverLimit = std::chrono::seconds(3);
// Open requests get this long. The rest of the relay's time is for the tasks' own orderly end.
constexpr Duration kOpenRequestTime = std::chrono::seconds(2);

bool is_migrated(const schema::Allocation& alloc) {
  return alloc.desired_transition().migrate() || alloc.stop_cause() == schema::STOP_MIGRATED;
}

// One that is told to stop may come with a version of its job that lacks its group.
model::Overlap overlap_of_alloc(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  return group == nullptr ? model::Overlap() : model::overlap_of(alloc.job(), *group);
}

bool moves_with_job(const schema::Allocation& alloc) {
  return model::stays_together(alloc.job()) && overlap_of_alloc(alloc).on_another_node;
}

class FloatingHook final : public AllocHook {
 public:
  FloatingHook(io::Loop& loop, AllocInput input, FloatingAddresses& addresses, const AllocHook* checks)
      : loop_(loop), input_(std::move(input)), addresses_(addresses), checks_(checks) {}
  FloatingHook(const FloatingHook&) = delete;
  ~FloatingHook() override { addresses_.withdraw(input_.alloc->id()); }

  void watch(const AllocInput& input) override {
    input_ = input;
    if (address_.empty()) return;

    if (input.phase == AllocInput::Phase::kFinished) addresses_.withdraw(input.alloc->id());
    else addresses_.apply({address_, input.alloc, [this] { return progress(); }});
  }

  bool delays_stop(const AllocInput& input) const override {
    return std::ranges::any_of(handovers(*input.alloc), &FloatingAddresses::Handover::has_address);
  }

  io::Task<void> let_stop(const AllocInput& input, io::Deadline deadline) override {
    const schema::Allocation& alloc = *input.alloc;
    const model::Overlap overlap = overlap_of_alloc(alloc);
    const bool is_replaced = is_migrated(alloc) || !alloc.next_allocation().empty();

    // The tasks need time to end too.
    const MonoTime began = loop_.now();
    const Duration patience = overlap == model::Overlap() ? kCanaryHandoverLimit : kHandoverLimit;
    const MonoTime limit = began + std::min(patience, (deadline.at - began) / 2);

    for (MonoTime served_at = began; loop_.now() < limit && loop_.now() - served_at < kOpenRequestTime;) {
      const bool expects_claim = is_replaced && overlap.on_another_node && loop_.now() - began < kFirstClaimPatience;
      bool waits = false;
      for (const FloatingAddresses::Handover& one : handovers(alloc)) {
        const bool comes = one.has_successor_here ? overlap.on_its_node || one.successor_runs_here
                                                  : one.has_successor_elsewhere || expects_claim;
        if (!one.has_address || !comes) continue;

        waits = true;
        if (one.takes_connections) served_at = loop_.now();
      }
      if (!waits) co_return;

      const Result<> slept = co_await io::sleep_for(loop_, kHandoverLook, deadline.stop);
      if (!slept.ok()) co_return;
    }
  }

 private:
  // Groups that move together serve until all their addresses have moved, since one may call another.
  std::vector<FloatingAddresses::Handover> handovers(const schema::Allocation& alloc) const {
    if (!is_migrated(alloc) || !moves_with_job(alloc)) return {addresses_.handover_of(address_, alloc)};

    std::vector<FloatingAddresses::Handover> all;
    for (const std::string& address : model::floating_addresses_of(alloc.job()))
      all.push_back(addresses_.handover_of(address, alloc));
    return all;
  }

  floating::Progress progress() const {
    using enum floating::Progress;
    const schema::TaskGroup* group = group_of(*input_.alloc);
    // One that the servers have stopped takes no address, but may serve until its successor does.
    const bool is_stopped = input_.alloc->desired_status() != "run";
    if (group == nullptr || (input_.phase != AllocInput::Phase::kRunning && !is_stopped)) return kStarting;

    bool one_runs = false, one_starts = false;
    for (const schema::Task& task : group->tasks()) {
      const auto found = std::ranges::find(input_.tasks, task.name(), &TaskProgress::name);
      if (task.has_lifecycle() || found == input_.tasks.end()) continue;
      if (found->phase == TaskPhase::kRunning) one_runs = true;
      else if (found->phase != TaskPhase::kDead) one_starts = true;
    }

    if (!one_runs) return kStarting;
    return is_stopped || one_starts || (checks_ != nullptr && checks_->report(input_).unhealthy) ? kRunning : kServing;
  }

  io::Loop& loop_;
  AllocInput input_;
  FloatingAddresses& addresses_;
  const std::string address_ = model::floating_address_of(*group_of(*input_.alloc));  // may be empty
  const AllocHook* checks_;
};

}  // namespace

std::unique_ptr<AllocHook> make_floating_hook(const AllocHookContext& context, const AllocInput& input,
                                              FloatingAddresses* addresses, const AllocHook* checks) {
  const bool has_address = !model::floating_address_of(*group_of(*input.alloc)).empty();
  if (addresses == nullptr || (!has_address && !moves_with_job(*input.alloc))) return nullptr;
  return std::make_unique<FloatingHook>(context.loop, input, *addresses, checks);
}

}  // namespace steppe::client

#include "agent/client/floating/floating_hook.h"

#include <algorithm>

#include "agent/client/context/task_group.h"
#include "agent/client/floating/floating_addresses.h"
#include "agent/model/floating/floating_address.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

// A replacement is placed when this allocation is stopped, so its first claim comes a moment later.
constexpr Duration kFirstClaimPatience = std::chrono::seconds(3);
constexpr Duration kHandoverLimit = std::chrono::seconds(15), kHandoverLook = std::chrono::milliseconds(100);
// Open requests get this long. The rest of the relay's time is for the tasks' own orderly end.
constexpr Duration kOpenRequestTime = std::chrono::seconds(2);

class FloatingHook final : public AllocHook {
 public:
  FloatingHook(io::Loop& loop, AllocInput input, FloatingAddresses& addresses, std::string address,
               const AllocHook* checks)
      : loop_(loop), input_(std::move(input)), addresses_(addresses), address_(std::move(address)), checks_(checks) {}
  FloatingHook(const FloatingHook&) = delete;
  ~FloatingHook() override { addresses_.withdraw(input_.alloc->id()); }

  void watch(const AllocInput& input) override {
    input_ = input;
    if (input.phase == AllocInput::Phase::kFinished) addresses_.withdraw(input.alloc->id());
    else addresses_.apply({address_, input.alloc, [this] { return progress(); }});
  }

  bool delays_stop(const AllocInput&) const override {
    const floating::Contest* contest = addresses_.contest_for(address_);
    return contest != nullptr && contest->has_address();
  }

  io::Task<void> let_stop(const AllocInput& input, io::Deadline deadline) override {
    const MonoTime began = loop_.now();
    // The tasks need time to end too.
    const MonoTime limit = began + std::min(kHandoverLimit, (deadline.at - began) / 2);
    const bool is_replaced = input.alloc->desired_transition().migrate() || !input.alloc->next_allocation().empty();

    for (MonoTime held_at = began; delays_stop(input) && loop_.now() < limit;) {
      const floating::Contest& contest = *addresses_.contest_for(address_);
      const bool expects_claim = is_replaced && loop_.now() - began < kFirstClaimPatience;
      if (contest.holds()) held_at = loop_.now();
      if ((!contest.has_successor() && !expects_claim) || loop_.now() - held_at >= kOpenRequestTime) co_return;

      const Result<> slept = co_await io::sleep_for(loop_, kHandoverLook, deadline.stop);
      if (!slept.ok()) co_return;
    }
  }

 private:
  floating::Progress progress() const {
    using enum floating::Progress;
    const schema::TaskGroup* group = group_of(*input_.alloc);
    if (group == nullptr || input_.phase != AllocInput::Phase::kRunning) return kStarting;

    bool one_runs = false, one_starts = false;
    for (const schema::Task& task : group->tasks()) {
      const auto found = std::ranges::find(input_.tasks, task.name(), &TaskProgress::name);
      if (task.has_lifecycle() || found == input_.tasks.end()) continue;
      if (found->phase == TaskPhase::kRunning) one_runs = true;
      else if (found->phase != TaskPhase::kDead) one_starts = true;
    }

    if (!one_runs) return kStarting;
    return one_starts || (checks_ != nullptr && checks_->report(input_).unhealthy) ? kRunning : kServing;
  }

  io::Loop& loop_;
  AllocInput input_;
  FloatingAddresses& addresses_;
  const std::string address_;
  const AllocHook* checks_;
};

}  // namespace

std::unique_ptr<AllocHook> make_floating_hook(const AllocHookContext& context, const AllocInput& input,
                                              FloatingAddresses* addresses, const AllocHook* checks) {
  std::string address = model::floating_address_of(*group_of(*input.alloc));
  if (addresses == nullptr || address.empty()) return nullptr;
  return std::make_unique<FloatingHook>(context.loop, input, *addresses, std::move(address), checks);
}

}  // namespace steppe::client

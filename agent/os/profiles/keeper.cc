#include "agent/os/profiles/keeper.h"

#include <algorithm>

#include "agent/os/profiles/newcomers.h"
#include "agent/os/profiles/next_step.h"
#include "agent/os/profiles/profile_endpoint.h"
#include "agent/os/rollout/conductor.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/state/tables/tables.h"

namespace steppe::profiles {
namespace {

constexpr Duration kLookAnyway = std::chrono::seconds(30);  // Windows open and setbacks end without a write.

class Keeper final : public rollout::Driver {
 public:
  Keeper(server::Core& core, rollout::Conductor& conductor) : core_(core), conductor_(conductor) {
    core_.must_await_profiles = [this](const schema::Node& node) { return must_wait(core_.store.snapshot(), node); };
  }
  ~Keeper() override { core_.must_await_profiles = nullptr; }

  void add_methods(endpoint::Dispatcher& dispatcher) override { endpoint_.add_methods(dispatcher); }

  io::Task<void> run(std::stop_token stop) override {
    return core_.duties.run(server::Duty::kProfiles, std::bind_front(&Keeper::look, this), std::move(stop));
  }

 private:
  io::Task<endpoint::Outcome<>> look(server::DutyPass& pass) {
    const uint64_t index = survey_index(core_.store.snapshot());
    if (!pass.is_first && index == seen_index_ && core_.loop.now() - looked_at_ < kLookAnyway)
      co_return endpoint::Outcome<>();

    STEPPE_CO_TRY_VOID(co_await advance(pass.stop));
    seen_index_ = index;
    looked_at_ = core_.loop.now();
    co_return endpoint::Outcome<>();
  }

  io::Task<endpoint::Outcome<>> advance(std::stop_token stop) {
    STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held held, co_await changing_.take({.stop = stop}));
    const state::Snapshot snapshot = core_.store.snapshot();
    std::vector<schema::Profile> profiles = rollout::stored_profiles(snapshot);
    if (profiles.empty()) co_return endpoint::Outcome<>();

    auto decide = [&, now = core_.loop.wall()] { return next_step(Survey(snapshot, std::move(profiles), now)); };
    NextStep step = co_await io::run_blocking(core_.loop, decide);
    for (const NodeId& node : step.done_waiting)
      STEPPE_CO_TRY_VOID(co_await server::end_wait_for_profiles(core_, node));
    if (!step.changed.empty() || !step.expired.empty()) co_return co_await store(snapshot, step);

    if (!step.outdated.empty()) {
      const auto abort = [](rollout::Rules& rules, rollout::Rules::Now now) { return rules.supersede(now); };
      co_return co_await conductor_.tell(step.outdated, abort, {.stop = stop});
    }
    if (step.start) STEPPE_CO_TRY_VOID(co_await conductor_.start(*std::move(step.start), {.stop = stop}));
    co_return endpoint::Outcome<>();
  }

  io::Task<endpoint::Outcome<>> store(const state::Snapshot& snapshot, const NextStep& step) {
    const auto read_at = [&](const schema::Profile& one) { return tables::kProfiles.row_index(snapshot, one.name()); };

    for (const schema::Profile& profile : step.changed) {
      server::ItemBatch batch;
      batch.put(tables::kProfiles, profile.name(), profile).if_index(read_at(profile));
      STEPPE_CO_TRY_VOID(co_await batch.commit(core_));

      const schema::ProfileVersion& newest = *profile.versions().rbegin();
      core_.log.info("a profile's result is recorded",
                     {{"profile", profile.name()}, {"version", newest.version()}, {"status", newest.status()}});
    }

    for (const schema::Profile& profile : step.expired) {
      server::ItemBatch batch;
      batch.erase(tables::kProfiles, profile.name()).if_index(read_at(profile));
      for (const schema::ProfileVersion& one : profile.versions())
        batch.erase(tables::kProfileTexts, text_id(profile.name(), one.version()));
      STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
    }
    co_return endpoint::Outcome<>();
  }

  server::Core& core_;
  rollout::Conductor& conductor_;
  io::Permits changing_{core_.loop, 1};
  ProfileEndpoint endpoint_{core_, changing_};
  uint64_t seen_index_ = 0;
  MonoTime looked_at_;
};

}  // namespace

std::unique_ptr<rollout::Driver> make_keeper(server::Core& core, rollout::Conductor& conductor) {
  return std::make_unique<Keeper>(core, conductor);
}

}  // namespace steppe::profiles

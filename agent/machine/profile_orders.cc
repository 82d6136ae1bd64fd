// Has the LeaseFollower's part in profiles.
//
//   order     the lease's settings
//   fetch     are fetched and checked, and the report says whether they need a reboot
//   stage     count from the next start, on trial
//   apply     count now, on trial
//   revert    give way to the previous ones at the next start
//   restore   give way to them now
//
// A diskless machine would lose them by a reboot. It takes all of them by "apply", and its agent restarts if it must.
#include "agent/machine/lease_follower.h"
#include "agent/schema/profile.pb.h"
#include "init/io/wait.h"

namespace steppe::machine_api {

io::Task<void> LeaseFollower::look_at_profile() {
  const ProfileStore* store = parts_.machine.profiles();
  if (store == nullptr) co_return;

  schema::MachineProfileReport seen = co_await io::run_blocking(parts_.loop, [store] { return store->look(); });
  if (!own_.report().diskless() || !seen.stamp().empty() || !seen.failed_attempt().empty()) asked_at_start_ = true;
  // The servers leave the machine alone until it has what is stable.
  if (!asked_at_start_) seen.set_trial(true);
  *own_.mutable_report()->mutable_profile() = std::move(seen);
}

LeaseFollower::Done LeaseFollower::fetch_settings(Wanted wanted) {
  schema::ProfileFetchRequest request;
  request.set_node_id(who_.node_id);
  request.set_secret_id(std::string(who_.node_secret.reveal()));
  request.set_at_start(wanted == Wanted::kAtStart);
  const auto reply =
      co_await parts_.servers.call<endpoint::Method::kProfileFetch>(request, context(std::chrono::minutes(1)));
  // The servers may answer otherwise the next time.
  if (!reply.ok()) co_return endpoint::rpc_error("fetching the settings: " + reply.error().message());

  const std::string& text = (*reply)->settings();
  auto check = [&] { return parts_.machine.profiles()->check(text); };
  STEPPE_CO_TRY(ProfileStore::Needs needs, co_await io::run_blocking(parts_.loop, check));
  settings_ = {(*reply)->order(), text, std::move(needs)};
  co_return endpoint::Outcome<>();
}

LeaseFollower::Done LeaseFollower::fetch_leased_settings() {
  const schema::Lease& lease = told_.lease();
  if (!lease.has_profile()) settings_ = {};
  if (settings_.order.attempt() != lease.profile().attempt())
    STEPPE_CO_TRY_VOID(co_await fetch_settings(Wanted::kLeased));
  if (settings_.order.attempt() != lease.profile().attempt()) co_return endpoint::rpc_error("its lease has changed");

  own_.mutable_report()->set_needs_reboot(settings_.needs.reboot && !own_.report().diskless());
  co_return endpoint::Outcome<>();
}

LeaseFollower::Done LeaseFollower::put_settings(ProfileStore::When when) {
  auto put = [&, standard = parts_.machine.trial_standard()] {
    return parts_.machine.profiles()->put(settings_.order, settings_.text, when, standard);
  };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(parts_.loop, put));

  parts_.logger.info("the settings of profiles are on trial", {{"stamp", settings_.order.stamp()}});
  if (when == ProfileStore::When::kNextStart) co_return endpoint::Outcome<>();

  // `machine extension list` shows one that does not mount.
  if (settings_.needs.reboot) (void)co_await parts_.machine.mount_extensions(stop_);
  co_await parts_.machine.settings_changed();
  looked_ = false;
  co_return endpoint::Outcome<>();
}

// After a failure, the machine gets its settings by a rollout.
io::Task<void> LeaseFollower::take_settings_at_start() {
  endpoint::Outcome<> done = co_await fetch_settings(Wanted::kAtStart);
  if (done.ok()) done = co_await put_settings(ProfileStore::When::kNow);
  if (!done.ok()) parts_.logger.info("this machine starts without profiles", {{"why", done.error().message()}});
  asked_at_start_ = true;
}

io::Task<endpoint::Outcome<bool>> LeaseFollower::obey_settings() {
  const ProfileStore* store = parts_.machine.profiles();
  const schema::Lease& lease = told_.lease();
  const schema::MachineProfileReport& own = own_.report().profile();
  if (store == nullptr) co_return false;

  if (!lease.has_profile()) {
    const bool staged = own.next() != own.stamp();
    if (!staged && !(told_.forget_previous() && own.has_previous())) co_return false;

    auto tidy = [&] { return staged ? store->unstage() : store->forget_previous(); };
    STEPPE_CO_TRY_VOID(co_await io::run_blocking(parts_.loop, tidy));
    told_.clear_forget_previous();
    co_return false;
  }

  const std::string& order = lease.order();
  const bool now = order == "apply" || order == "restore", has_them = own.next() == lease.profile().stamp();
  const auto when = now ? ProfileStore::When::kNow : ProfileStore::When::kNextStart;
  if (!now && own_.report().diskless()) co_return false;

  if ((order == "revert" || order == "restore") && has_them) {
    STEPPE_CO_TRY_VOID(co_await io::run_blocking(parts_.loop, [&] { return store->take_back(when); }));
    if (now) co_await parts_.machine.settings_changed();
    looked_ = false;
    co_return true;
  }

  if ((order != "stage" && order != "apply") || has_them) co_return false;
  if (own.failed_attempt() == lease.profile().attempt()) {
    if (now) co_return false;
    co_return endpoint::bad_request("the settings failed their trial: " + own.failure());
  }

  STEPPE_CO_TRY_VOID(co_await fetch_leased_settings());
  STEPPE_CO_TRY_VOID(co_await put_settings(when));
  co_return true;
}

}  // namespace steppe::machine_api

#include "agent/machine/lease_follower.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::machine_api {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using endpoint::Outcome;

constexpr Duration kWaitForLease = 5min;
constexpr Duration kWaitDuringTrial = 3s;  // its end is reported
constexpr Duration kWaitAfterError = 5s;
constexpr Duration kLongestBackOff = 30s;
constexpr Duration kCallLimit = 1min;
constexpr Duration kLookAtLocks = 200ms;
constexpr Duration kLockedWithoutLooking = 2min;  // at the lease
constexpr size_t kLongestError = 1000;

bool will_stay(const endpoint::Failure& failure) {
  return failure.http_status() == 507 || (failure.http_status() < 500 && failure.http_status() != 409);
}

}  // namespace

LeaseFollower::LeaseFollower(Parts parts)
    : parts_(std::move(parts)),
      fetch_({.loop = parts_.loop,
              .network = parts_.network,
              .logger = parts_.logger,
              .machine = parts_.machine,
              .neighbours = parts_.neighbours,
              .told = told_,
              .own = own_,
              .stop = stop_,
              .ask_servers = std::bind_front(&LeaseFollower::read_from_servers, this),
              .ask_leader = std::bind_front(&LeaseFollower::ask_for_neighbour, this),
              .on_new_extension = std::bind_front(&LeaseFollower::note_extension, this),
              .on_metered_uplink = parts_.on_metered_uplink}) {}

endpoint::CallContext LeaseFollower::context(Duration limit) const {
  return {.home = &parts_.loop,
          .token = who_.node_secret,
          .peer = {.role = endpoint::CertificateRole::kClient},
          .deadline = io::Deadline::in(parts_.loop, limit, stop_)};
}

io::Task<Outcome<>> LeaseFollower::ask_for_lease(Duration wait) {
  schema::LeaseRequest request;
  request.set_node_id(who_.node_id);
  request.set_secret_id(std::string(who_.node_secret.reveal()));
  if (wait > Duration::zero()) {
    request.mutable_query()->set_min_query_index(told_.meta().index());
    request.mutable_query()->set_max_query_time_ns(wait.count());
  }
  asking_ = {};
  const std::stop_callback with_the_agent(stop_, [this] { asking_.request_stop(); });
  endpoint::CallContext asks = context(wait + kCallLimit);
  asks.deadline.stop = asking_.get_token();
  STEPPE_CO_TRY(const auto reply, co_await parts_.servers.call<Method::kRolloutLease>(request, asks));
  told_ = std::move(*reply);
  schema::MachineReport& own = *own_.mutable_report();
  if (own.lease() == told_.lease().id()) co_return Outcome<>();
  // Somebody may have changed the slots by hand since the last look.
  looked_ = looked_ && told_.lease().id().empty();
  own.set_lease(told_.lease().id());
  own.clear_fetched();
  own.clear_needs_reboot();
  own.clear_error();
  own.clear_gave_up();
  own.clear_awaits_uplink();
  own.clear_update_lock();
  own.clear_failed_start();
  fetch_.begin_lease();
  co_return Outcome<>();
}

void LeaseFollower::look_again() {
  changed_ = true;
  asking_.request_stop();
}

io::Task<Outcome<>> LeaseFollower::look() {
  looked_ = changed_ = false;
  schema::MachineReportRequest seen;
  STEPPE_CO_TRY_VOID(co_await parts_.machine.look(seen, stop_));
  const schema::MachineReport& before = own_.report();
  schema::MachineReport& now = *seen.mutable_report();
  now.set_lease(before.lease());
  now.set_fetched(before.fetched());
  now.set_needs_reboot(before.needs_reboot());
  now.set_error(before.error());
  now.set_gave_up(before.gave_up());
  now.set_awaits_uplink(before.awaits_uplink());
  now.set_update_lock(before.update_lock());
  const schema::Lease& lease = told_.lease();
  if (now.digest() != lease.digest() && std::ranges::contains(now.refused(), lease.digest())) {
    const std::string kept = co_await parts_.machine.failed_start();
    now.set_failed_start(to_utf8(kept));
  }
  own_ = std::move(seen);
  looked_ = true;
  co_return Outcome<>();
}

io::Task<Outcome<>> LeaseFollower::report() {
  co_await look_at_profile();
  own_.mutable_report()->set_server_id(who_.server_id);
  const io::Address address{.ip = who_.ip, .port = images::Neighbours::kPort};
  own_.mutable_report()->set_address(who_.ip.empty() ? "" : address.text());
  if (own_.report().SerializeAsString() == told_.report().SerializeAsString()) co_return Outcome<>();
  own_.set_node_id(who_.node_id);
  own_.set_secret_id(std::string(who_.node_secret.reveal()));
  STEPPE_CO_TRY_VOID(co_await parts_.servers.call<Method::kRolloutReport>(own_, context(kCallLimit)));
  *told_.mutable_report() = own_.report();
  co_return Outcome<>();
}

io::Task<Outcome<schema::ImageReadReply>> LeaseFollower::read_from_servers(schema::ImageReadRequest request) {
  request.set_node_id(who_.node_id);
  request.set_secret_id(std::string(who_.node_secret.reveal()));
  STEPPE_CO_TRY(const auto reply, co_await parts_.servers.call<Method::kImageFetch>(request, context(kCallLimit)));
  co_return std::move(*reply);
}

io::Task<Outcome<schema::ContentShareReply>> LeaseFollower::ask_for_neighbour(schema::ContentShareRequest request,
                                                                              io::Deadline deadline) {
  request.set_node_id(who_.node_id);
  request.set_secret_id(std::string(who_.node_secret.reveal()));
  endpoint::CallContext asks = context(kCallLimit);
  asks.deadline = std::move(deadline);
  STEPPE_CO_TRY(const auto reply, co_await parts_.servers.call<Method::kContentShare>(request, asks));
  co_return std::move(*reply);
}

void LeaseFollower::note_extension(const std::string& digest) {
  looked_ = false;
  if (parts_.on_kept_extension) parts_.on_kept_extension("sha256:" + digest, parts_.machine.extension_file(digest));
}

// Returns whether it has the locks. The servers hear of a holder before the wait for it begins.
io::Task<bool> LeaseFollower::await_update_locks() {
  if (!parts_.take_update_locks) co_return true;

  const MonoTime until = parts_.loop.now() + (own_.report().update_lock().empty() ? 0s : kLockedWithoutLooking);
  while (true) {
    Result<std::vector<kernel::Fd>> locks = co_await parts_.take_update_locks();
    own_.mutable_report()->set_update_lock(locks.ok() ? "" : to_utf8(locks.error().message().substr(0, kLongestError)));
    if (locks.ok()) {
      if (told_.lease().order() == "reboot") update_locks_ = *std::move(locks);
      co_return true;
    }

    if (parts_.loop.now() >= until || stop_.stop_requested()) co_return false;
    (void)co_await io::sleep_for(parts_.loop, kLookAtLocks, stop_);
  }
}

// Returns whether all that the lease needs is here.
io::Task<Outcome<bool>> LeaseFollower::fetch_all() {
  STEPPE_CO_TRY_VOID(co_await fetch_leased_settings());
  if (!told_.lease().keeps_slots()) co_return co_await fetch_.image(settings_.needs.extensions);

  const bool boots_another = told_.lease().version() != own_.report().version();
  if (boots_another || settings_.needs.extensions.empty()) co_return true;
  co_return co_await fetch_.extensions(settings_.needs.extensions);
}

// After a failure, the order "stage" writes the slot and reports what is wrong.
io::Task<void> LeaseFollower::write_ahead() {
  const schema::Lease& lease = told_.lease();
  const std::pair attempt(lease.id(), lease.is_proven());
  if (lease.keeps_slots() || std::exchange(written_ahead_, attempt) == attempt) co_return;

  const Outcome<> written = co_await parts_.machine.write_ahead(lease, stop_);
  if (!written.ok()) parts_.logger.info("the idle slot is not written ahead of the update", {{"why", written.error()}});
  if (lease.is_proven()) looked_ = false;
}

io::Task<Outcome<Duration>> LeaseFollower::obey() {
  update_locks_.clear();
  if (!asked_at_start_ && parts_.machine.profiles() != nullptr) {
    co_await take_settings_at_start();
    co_return Duration::zero();
  }

  const schema::Lease& lease = told_.lease();
  const schema::MachineReport& own = own_.report();
  const bool runs_it = own.digest() == lease.digest(), starts_it = own.next() == lease.digest();
  const bool stages = lease.order() == "stage" && !lease.keeps_slots() && !runs_it && !starts_it;
  if (stages || (lease.order() == "fetch" && !own.fetched())) {
    // Also before staging: a machine that keeps its data in memory has lost the file with its power.
    STEPPE_CO_TRY(const bool whole, co_await fetch_all());
    own_.mutable_report()->set_fetched(whole);
    if (whole && !stages) {
      // Before the report, with which the drain of a machine in its turn begins.
      const bool unlocked = co_await await_update_locks();
      if (unlocked) co_await write_ahead();
    }
    if (!whole || !stages) co_return Duration::zero();
    looked_ = false;
    STEPPE_CO_TRY_VOID(co_await parts_.machine.stage(lease, stop_));
    STEPPE_CO_TRY_VOID(co_await look());
    if (own_.report().next() == lease.digest()) co_return Duration::zero();
    co_return Error(Code::kUnavailable,
                    "the image is in a slot, but the loader would start another: see steppe machine slots");
  }
  if (lease.order() == "fetch" && own.update_lock().empty()) co_await write_ahead();
  if (lease.order() == "revert" && !lease.keeps_slots() && runs_it && starts_it) {
    looked_ = false;
    STEPPE_CO_TRY_VOID(co_await parts_.machine.revert(stop_));
    // The settings may have been the cause, and the next version of the profile may name this image again.
    if (lease.has_profile()) co_await parts_.machine.excuse(lease.digest());
    co_return Duration::zero();
  }

  STEPPE_CO_TRY(const bool changed_settings, co_await obey_settings());
  if (changed_settings) co_return kWaitDuringTrial;

  if (lease.order() == "reboot" && lease.boot_id() == own.boot_id()) {
    const bool unlocked = co_await await_update_locks();
    if (!unlocked) co_return Duration::zero();

    STEPPE_CO_TRY_VOID(co_await parts_.machine.reboot("for rollout " + lease.rollout_id().substr(0, 8)));
    co_return kLongestBackOff;
  }
  if (!own.update_lock().empty()) {
    (void)co_await await_update_locks();
    co_return Duration::zero();
  }

  Duration wait = own.profile().own_trial() ? kLongestBackOff : kWaitForLease;
  if (own.trial() || own.profile().trial()) wait = kWaitDuringTrial;
  if (told_.has_lease() && !(own.diskless() && lease.keeps_slots())) co_return wait;
  const Duration again = co_await fetch_.complete_running_image();
  co_return std::min(wait, again);
}

io::Task<Outcome<Duration>> LeaseFollower::round(Duration wait) {
  STEPPE_CO_TRY_VOID(co_await ask_for_lease(wait));
  co_await fetch_.follow_share(who_.ip);
  if (own_.report().trial() && looked_) {
    // The machine takes work again as soon as the servers know this, and a look at its slots takes a while.
    looked_ = co_await parts_.machine.on_trial();
    own_.mutable_report()->set_trial(looked_);
    if (!looked_) STEPPE_CO_TRY_VOID(co_await report());
  }
  if (!looked_ || changed_) STEPPE_CO_TRY_VOID(co_await look());
  STEPPE_CO_TRY_VOID(co_await report());
  if (own_.report().gave_up()) co_return kWaitForLease;
  const Outcome<Duration> obeyed = co_await obey();
  if (stop_.stop_requested()) co_return Duration::zero();
  schema::MachineReport& own = *own_.mutable_report();
  const std::string error = obeyed.ok() ? "" : to_utf8(obeyed.error().message().substr(0, kLongestError));
  if (!error.empty() && error != own.error()) {
    parts_.logger.warn("a rollout's order was not carried out", {{"order", told_.lease().order()}, {"error", error}});
  }
  own.set_error(error);
  own.set_gave_up(!obeyed.ok() && will_stay(obeyed.error()));
  own.set_awaits_uplink(fetch_.take_awaits_uplink() && !obeyed.ok());
  if (!looked_ || changed_) STEPPE_CO_TRY_VOID(co_await look());
  STEPPE_CO_TRY_VOID(co_await report());
  if (own_.report().awaits_uplink()) co_return kWaitForLease;  // A change of uplink ends the wait.
  co_return obeyed.ok() ? *obeyed : kWaitAfterError;
}

io::Task<void> LeaseFollower::run(std::stop_token stop) {
  stop_ = std::move(stop);
  Duration wait{}, back_off = 1s;
  while (!stop_.stop_requested()) {
    who_ = parts_.who();
    Outcome<Duration> next = Error(Code::kUnavailable, "the node is not registered");
    if (!who_.node_id.empty()) next = co_await round(wait);
    wait = next.ok() && !changed_ ? *next : Duration::zero();
    if (next.ok()) back_off = 1s;
    if (next.ok()) continue;
    fetch_.stall();
    update_locks_.clear();
    parts_.logger.debug("the servers were not told what this machine runs", {{"error", next.error()}});
    const Duration by_chance(static_cast<int64_t>(parts_.rng.below(static_cast<uint64_t>(back_off.count()))));
    (void)co_await io::sleep_for(parts_.loop, back_off / 2 + by_chance, stop_);
    if (!who_.node_id.empty()) back_off = std::min(2 * back_off, kLongestBackOff);
  }
  fetch_.close();
}

}  // namespace steppe::machine_api

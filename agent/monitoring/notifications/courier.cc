#include "agent/monitoring/notifications/courier.h"

#include "agent/monitoring/conditions/end_reason.h"
#include "agent/monitoring/notifications/presets.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"
#include "init/io/backoff.h"

namespace steppe::notifications {
namespace {

constexpr int kMostPerMessage = 500;
constexpr Duration kGatherNews = std::chrono::milliseconds(500);
constexpr Duration kTimeToFailAgain = std::chrono::minutes(2);
constexpr Duration kRefreshAlerts = std::chrono::minutes(1);

// The lasting rates are one message in 5 s at ntfy.sh, 20 a minute in a Telegram group, and one a second at Slack.
Duration time_between_messages(const std::string& type) {
  if (type == "ntfy") return std::chrono::seconds(5);
  return std::chrono::seconds(type == "telegram" || type == "discord" ? 3 : 1);
}

}  // namespace

io::Task<void> note_delivery(server::Core& core, std::string target, std::string error) {
  const bool was_failing = core.store.snapshot().item(tables::kFailingTargets, target).has_value();
  if (was_failing == !error.empty()) co_return;

  server::ItemBatch batch;
  if (was_failing) batch.erase(tables::kFailingTargets, target);
  else batch.put(tables::kFailingTargets, target, error);

  const auto stored = co_await batch.commit(core);
  if (!stored.ok()) core.log.debug("a target's state was not stored", {{"error", stored.error().message()}});
}

std::string reached_row(std::string_view target) { return "reached/" + std::string(target); }

// A stored row may be that of a deleted target of the same name.
bool was_reached(const state::Snapshot& snapshot, std::string_view target) {
  const auto item = snapshot.item(tables::kNotificationTargets, target);
  return item && tables::kClusterFacts.row_index(snapshot, reached_row(target)) >= item->create_index();
}

io::Task<void> note_reached(server::Core& core, std::string target, uint64_t index) {
  const state::Snapshot snapshot = core.store.snapshot();
  if (was_reached(snapshot, target) || tables::kNotificationTargets.row_index(snapshot, target) != index) co_return;

  const auto stored = co_await server::ItemBatch().put(tables::kClusterFacts, reached_row(target), "").commit(core);
  if (!stored.ok()) core.log.debug("a target's state was not stored", {{"error", stored.error().message()}});
}

Courier::Courier(server::Core& core, conditions::Monitor& monitor, const Sender& send,
                 schema::NotificationTarget target)
    : core_(core),
      monitor_(monitor),
      send_(send),
      target_(std::move(target)),
      epoch_(monitor.epoch()),
      index_(target_index()),
      announced_(conditions::load_set(core.store.snapshot(), announced_set(target_.name()))),
      repeat_at_(core.loop.now() + (target_.type() == kHeartbeat ? Duration::zero() : kRefreshAlerts)) {}

void Courier::describe(schema::NotificationTarget& out) const {
  out.set_last_success(last_success_.unix_ns);
  out.set_last_error(last_error_);
}

uint64_t Courier::target_index() const {
  return tables::kNotificationTargets.row_index(core_.store.snapshot(), target_.name());
}

bool Courier::is_current() const { return monitor_.ready() && monitor_.epoch() == epoch_ && target_index() == index_; }

// One that the last leader has announced but not stored is pending here.
bool Courier::has_ended(const schema::Condition& announced) {
  const std::string& id = announced.id();
  if (monitor_.tracker().active().contains(id) || monitor_.tracker().pending().contains(id)) {
    gone_since_.erase(id);
    return false;
  }

  // An agent that has restarted takes a while to learn that its receiver still refuses.
  if (announced.kind() != conditions::kLogsFailing.name) return true;
  const MonoTime now = core_.loop.now();
  return now - gone_since_.try_emplace(id, now).first->second >= kTimeToFailAgain;
}

schema::Notification Courier::pending_changes() {
  const conditions::ConditionMap& active = monitor_.tracker().active();
  schema::Notification out;
  // If the target gets a message, its own failure is over.
  const std::string own_failure = conditions::Findings().id_of(conditions::kNotificationFailing, target_.name());
  for (const auto& [id, condition] : active) {
    if (id == own_failure) continue;
    if (out.begun_size() < kMostPerMessage && !announced_.contains(id) && wants(target_, condition))
      *out.add_begun() = conditions::without_output(condition);
  }

  std::erase_if(gone_since_, [this](const auto& entry) { return !announced_.contains(entry.first); });
  for (const auto& [id, condition] : announced_) {
    if (!has_ended(condition) || out.ended_size() == kMostPerMessage) continue;

    schema::Condition& ended = *out.add_ended();
    ended = condition;
    ended.set_end_reason(conditions::end_reason(core_.store.snapshot(), monitor_.tracker(), condition).name);
  }
  return out;
}

io::Task<Result<>> Courier::deliver(schema::Notification message, std::stop_token stop) {
  message.set_region(core_.settings.region);
  STEPPE_CO_TRY(const Target target, open_target(core_, target_.name()));
  STEPPE_CO_TRY(Post post, compose(target, std::move(message), core_.loop.wall()));
  post.on_retry_after = [this](Duration pause) { asked_pause_ = pause; };
  STEPPE_CO_TRY_VOID(co_await send_(std::move(post), std::move(stop)));

  last_success_ = last_attempt_ = core_.loop.wall();
  last_error_.clear();
  co_await note_delivery(core_, target_.name(), "");
  co_await note_reached(core_, target_.name(), index_);
  co_return Result<>();
}

io::Task<Result<>> Courier::announce(std::stop_token stop) {
  while (target_.type() != kHeartbeat && announced_version_ != monitor_.tracker().version()) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kGatherNews, stop));
    if (!is_current()) break;

    const schema::Notification message = pending_changes();
    if (message.begun().empty() && message.ended().empty()) {
      const auto is_active = [&](const auto& entry) { return monitor_.tracker().active().contains(entry.first); };
      if (std::ranges::all_of(announced_, is_active)) announced_version_ = monitor_.tracker().version();
      break;
    }

    STEPPE_CO_TRY_VOID(co_await deliver(message, stop));
    for (const schema::Condition& begun : message.begun()) announced_[begun.id()] = begun;
    for (const schema::Condition& ended : message.ended()) announced_.erase(ended.id());
    if (target_index() == 0) break;

    stored_ = (co_await conditions::store_set(core_, announced_set(target_.name()), announced_)).ok();
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, time_between_messages(target_.type()) - kGatherNews, stop));
    STEPPE_CO_TRY_VOID(co_await repeat(stop));
  }
  co_return Result<>();
}

// Alertmanager keeps alerts in memory and expects them again. It does not pass the repeats on.
io::Task<Result<>> Courier::repeat(std::stop_token stop) {
  const MonoTime now = core_.loop.now();
  if (now < repeat_at_ || !is_current()) co_return Result<>();
  if (!stored_) stored_ = (co_await conditions::store_set(core_, announced_set(target_.name()), announced_)).ok();

  schema::Notification message;
  if (target_.type() == kAlertmanager) {
    for (const auto& [id, condition] : announced_) *message.add_begun() = condition;
  }
  if (target_.type() == kHeartbeat || !message.begun().empty())
    STEPPE_CO_TRY_VOID(co_await deliver(std::move(message), std::move(stop)));

  repeat_at_ = now + (target_.type() == kHeartbeat ? Duration(target_.interval()) : kRefreshAlerts);
  co_return Result<>();
}

io::Task<void> Courier::run(std::stop_token stop) {
  io::Backoff backoff(core_.loop, core_.rng, {std::chrono::seconds(1), std::chrono::minutes(1)});
  MonoTime retry_at = core_.loop.now();

  while (is_current() && !stop.stop_requested()) {
    if (core_.loop.now() >= retry_at) {
      Result<> done = co_await announce(stop);
      if (done.ok()) done = co_await repeat(stop);

      if (done.ok()) {
        backoff.reset();
      } else if (!stop.stop_requested()) {
        last_error_ = done.error().message();
        last_attempt_ = core_.loop.wall();
        retry_at = core_.loop.now() + std::max(backoff.next(), std::exchange(asked_pause_, {}));
        if (is_current()) co_await note_delivery(core_, target_.name(), last_error_);
        if (backoff.failures() == 1 || backoff.worth_logging())
          core_.log.warn("a notification was not delivered, and is tried again",
                         {{"target", target_.name()}, {"error", last_error_}});
      }
    }
    (void)co_await monitor_.examined().wait(io::Deadline::in(core_.loop, std::chrono::seconds(2), stop));
  }
}

}  // namespace steppe::notifications

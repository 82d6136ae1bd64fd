#include "agent/monitoring/notifications/notifier.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/edit_conflict.h"
#include "agent/monitoring/conditions/stored_set.h"
#include "agent/monitoring/notifications/presets.h"
#include "agent/schema/agent.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"

namespace steppe::notifications {
namespace {

using endpoint::Method;
using endpoint::Outcome;

constexpr size_t kMaxTargets = 32;

// A template must render for a beginning and for an end.
Outcome<> try_template(const Target& target, const std::string& region, WallTime now) {
  const schema::Notification begun = test_message(region, now);
  schema::Notification ended = begun;
  ended.mutable_ended()->Swap(ended.mutable_begun());

  for (const schema::Notification& message : {begun, ended}) {
    if (const Result<Post> post = compose(target, message, now); !post.ok())
      return endpoint::bad_request(post.error().message());
  }
  return {};
}

}  // namespace

void Notifier::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kNotificationList>(&Notifier::list);
  methods.add<Method::kNotificationApply>(&Notifier::apply);
  methods.add<Method::kNotificationDelete>(&Notifier::remove);
  methods.add<Method::kNotificationTest>(&Notifier::test);
}

void Notifier::describe_deliveries(const state::Snapshot& snapshot, schema::NotificationTarget& target) const {
  const uint64_t index = tables::kNotificationTargets.row_index(snapshot, target.name());
  WallTime last_attempt;
  const auto courier = couriers_.find(target.name());
  if (courier != couriers_.end() && courier->second->index() == index) {
    courier->second->describe(target);
    last_attempt = courier->second->last_attempt();
  }

  const auto test = tests_.find(target.name());
  if (test == tests_.end() || test->second.target_index != index) return;
  if (test->second.at >= last_attempt) target.set_last_error(test->second.error);
  if (test->second.error.empty()) target.set_last_success(std::max(target.last_success(), test->second.at.unix_ns));
}

Notifier::Done Notifier::list(const schema::EmptyRequest&, const endpoint::Call&,
                              schema::NotificationListReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  server::set_meta(core_, snapshot.index(), reply.mutable_meta());

  for (schema::NotificationTarget& target : stored_targets(snapshot)) {
    describe_deliveries(snapshot, target);
    *reply.add_targets() = std::move(target);
  }
  co_return Outcome<>();
}

Notifier::Done Notifier::apply(const schema::NotificationRequest& request, const endpoint::Call&,
                               schema::GenericReply& reply) {
  if (request.has_cas() &&
      request.cas() != tables::kNotificationTargets.row_index(core_.store.snapshot(), request.name()))
    co_return endpoint::edit_conflict("target", request.cas());

  schema::NotificationRequest whole = request;
  if (const Result<Target> before = open_target(core_, request.name()); before.ok()) keep_secrets(*before, whole);
  STEPPE_CO_TRY(const Target target, checked_target(whole));
  STEPPE_CO_TRY_VOID(try_template(target, core_.settings.region, core_.loop.wall()));

  const state::Snapshot snapshot = core_.store.snapshot();
  if (!snapshot.item(tables::kNotificationTargets, request.name())) {
    if (stored_targets(snapshot).size() >= kMaxTargets)
      co_return endpoint::bad_request(std::format("a cluster has at most {} targets: delete one", kMaxTargets));

    // A leader may have died while it deleted an earlier target of this name.
    const conditions::ConditionMap nothing;
    STEPPE_CO_TRY_VOID(co_await conditions::store_set(core_, announced_set(request.name()), nothing));
  }

  STEPPE_CO_TRY(schema::ItemWrite write,
                core_.keyring->seal_item(tables::kNotificationTargets, request.name(),
                                         target.settings.SerializeAsString(), target.secrets.SerializeAsString()));
  server::ItemBatch batch;
  batch.add(std::move(write));
  if (request.has_cas()) batch.if_index(request.cas());
  batch.erase(tables::kFailingTargets, request.name()).erase(tables::kClusterFacts, reached_row(request.name()));

  const Outcome<> stored = co_await batch.commit(core_, *reply.mutable_meta());
  if (!stored.ok() && stored.error().code() == Code::kExists)
    co_return endpoint::edit_conflict("target", request.cas());
  co_return stored;
}

Notifier::Done Notifier::remove(const schema::NotificationRequest& request, const endpoint::Call&,
                                schema::GenericReply& reply) {
  if (!core_.store.snapshot().item(tables::kNotificationTargets, request.name()))
    co_return endpoint::not_found("notification target");

  STEPPE_CO_TRY_VOID(co_await server::ItemBatch()
                         .erase(tables::kNotificationTargets, request.name())
                         .erase(tables::kClusterFacts, reached_row(request.name()))
                         .commit(core_, *reply.mutable_meta()));

  tests_.erase(request.name());
  co_await note_delivery(core_, request.name(), "");

  const conditions::ConditionMap nothing;
  co_return co_await conditions::store_set(core_, announced_set(request.name()), nothing);
}

Notifier::Done Notifier::test(const schema::NotificationRequest& request, const endpoint::Call& call,
                              schema::GenericReply&) {
  const WallTime now = core_.loop.wall();
  STEPPE_CO_TRY(const Target target, open_target(core_, request.name()));
  const uint64_t index = tables::kNotificationTargets.row_index(core_.store.snapshot(), request.name());
  STEPPE_CO_TRY(Post post, compose(target, test_message(core_.settings.region, now), now));

  const Result<> sent = co_await send_(std::move(post), call.deadline().stop);
  if (tables::kNotificationTargets.row_index(core_.store.snapshot(), request.name()) == index)
    tests_[request.name()] = {index, core_.loop.wall(), sent.ok() ? "" : sent.error().message()};
  if (!sent.ok())
    co_return endpoint::Failure(500, Code::kIo, "the message was not delivered: " + sent.error().message());

  co_await note_delivery(core_, request.name(), "");
  co_await note_reached(core_, request.name(), index);
  co_return Outcome<>();
}

io::Task<void> Notifier::serve_target(std::string name, std::stop_token stop) {
  const uint64_t restored = core_.store.snapshot().restored_index();
  Courier& courier = *couriers_.at(name);
  co_await courier.run(std::move(stop));

  told_[name] = {courier.announced(), restored, core_.loop.now() + std::chrono::minutes(1)};
  couriers_.erase(name);
}

Notifier::Done Notifier::start_couriers(server::DutyPass& pass) {
  if (pass.changes.is_full) tests_.clear();
  if (!monitor_.ready()) co_return Outcome<>();

  for (const schema::NotificationTarget& target : stored_targets(core_.store.snapshot())) {
    if (couriers_.contains(target.name())) continue;
    couriers_[target.name()] = std::make_unique<Courier>(core_, monitor_, send_, target);
    auto told = told_.extract(target.name());
    if (told && told.mapped().restored_index != core_.store.snapshot().restored_index() &&
        core_.loop.now() < told.mapped().until)
      couriers_[target.name()]->remember(std::move(told.mapped().conditions));
    pass.tasks.spawn(serve_target(target.name(), pass.stop));
  }
  told_.clear();
  co_return Outcome<>();
}

io::Task<void> Notifier::run(std::stop_token stop) {
  return core_.duties.run(server::Duty::kNotifications, std::bind_front(&Notifier::start_couriers, this),
                          std::move(stop));
}

}  // namespace steppe::notifications

#include "agent/client/standby/standby_orders.h"

#include <filesystem>

#include "agent/client/standby/copy_files.h"
#include "agent/volumes/archive/checksums.h"
#include "agent/volumes/moment/disk_encryption.h"
#include "agent/volumes/standby.h"
#include "init/base/text.h"
#include "init/sys/bulk/priority.h"

namespace steppe::client {
namespace {

namespace verbs = volumes::standby_order;
namespace faults = volumes::standby_fault;

constexpr Duration kAnswerPatience = std::chrono::seconds(10);
constexpr Duration kErrandLifetime = std::chrono::minutes(10), kErrandSweepPeriod = std::chrono::minutes(1);

const char* fault_of(const std::string& verb, const Error& error) {
  if (error.code() == Code::kExhausted) return faults::kNoRoom;
  if (error.code() == Code::kUnavailable || error.code() == Code::kCancelled) return faults::kInterrupted;
  if (verb != verbs::kTake) return faults::kFailed;

  switch (error.code()) {
    case Code::kTimeout: return faults::kPauseTooLong;
    case Code::kDenied: return error.sys_errno() == 0 ? faults::kTooLarge : faults::kFailed;
    case Code::kNotFound: return faults::kSourceUnfit;
    case Code::kUnsupported: return faults::kUnsupported;
    default: return faults::kFailed;
  }
}

// (blocks) Returns the room that the copy must leave free.
Result<uint64_t> check_standby_disk(const std::string& directory, bool must_be_encrypted) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  if (must_be_encrypted && !volumes::is_on_encrypted_disk(tree))
    return Error(Code::kDenied, "its disk is not encrypted, and that of the job's data is");

  STEPPE_TRY(const volumes::CloneLimits limits, copy_files::limits_for_copy(directory, {}));
  return limits.keep_free;
}

}  // namespace

void StandbyOrders::serve(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kClientStandby>(
      node_.loop,
      [this](const auto& order, const endpoint::Call& call, auto& answer) { return obey(order, call, answer); });
  dispatcher.add<endpoint::Method::kClientStandbyConfirm>(
      node_.loop, [this](const auto& question, const endpoint::Call& call, auto&) { return confirm(question, call); });
}

io::Task<endpoint::Outcome<>> StandbyOrders::confirm(const schema::CopyQuestion& question, const endpoint::Call& call) {
  if (!started_) co_return Error(Code::kUnavailable, "the node is starting");
  const bool is_unused = co_await copies_.has_unused_copy(question.copy(), question.home(), call.deadline().stop);
  if (!is_unused) co_return endpoint::not_found("copy");
  co_return endpoint::Outcome<>();
}

io::Task<void> StandbyOrders::start() {
  co_await copies_.load();
  node_.client->spawn(copies_.run(node_.client->stop));
  node_.client->spawn(end_abandoned(node_.client->stop));
  started_ = true;
}

void StandbyOrders::describe(schema::Node& node) const {
  // UPGRADE-FROM(0.3.0): its servers make whole standby copies only on nodes with these two.
  (*node.mutable_attributes())[volumes::kTakesStandbyAttribute] = "true";
  (*node.mutable_attributes())[volumes::kKeepsGenerationsAttribute] = "true";
  if (copies_.complete_copies().empty()) node.mutable_attributes()->erase(volumes::kHasStandbyAttribute);
  else (*node.mutable_attributes())[volumes::kHasStandbyAttribute] = "true";
}

// The errand lets go of its directories when the last call that uses it has returned.
void StandbyOrders::end_errand(const std::string& key) {
  const auto found = errands_.find(key);
  if (found == errands_.end()) return;

  const std::shared_ptr<Errand> errand = found->second;
  errands_.erase(found);
  errand->stop.request_stop();
}

std::shared_ptr<StandbyOrders::Errand> StandbyOrders::errand_for(const schema::StandbyOrder& order) {
  const std::string key = volumes::instance_key(order.instance());
  if (errands_.contains(key) && errands_.at(key)->id != order.id()) end_errand(key);

  std::shared_ptr<Errand>& errand = errands_[key];
  if (!errand) errand = std::make_shared<Errand>(node_.loop);
  errand->id = order.id();
  errand->used = node_.loop.now();
  has_errands_.set();
  return errand;
}

io::Task<void> StandbyOrders::end_abandoned(std::stop_token stop) {
  while ((co_await has_errands_.wait({.stop = stop})).ok()) {
    if (!(co_await io::sleep_for(node_.loop, kErrandSweepPeriod, stop)).ok()) break;

    for (const auto& [key, errand] : std::map(errands_)) {
      if (node_.loop.now() - errand->used > kErrandLifetime) end_errand(key);
    }
    if (errands_.empty()) has_errands_.reset();
  }
  while (!errands_.empty()) end_errand(std::string(errands_.begin()->first));
}

StandbyOrders::Done StandbyOrders::receive(Errand& errand, const schema::StandbyOrder& order) {
  const std::stop_token stop = errand.stop.get_token();
  STEPPE_CO_TRY(HomeCopies::Filling filling,
                co_await copies_.begin_fill(order.instance(), HomeCopies::Base::kCompleteCopy, stop));

  auto check = std::bind_front(check_standby_disk, filling.directory, order.moment().encrypted());
  STEPPE_CO_TRY(errand.keep_free, co_await copies_.disk_of(order.instance()).run(std::move(check), {.stop = stop}));
  errand.filling = std::move(filling);
  co_return Result<>();
}

StandbyOrders::Done StandbyOrders::step_pass(Errand& errand, const schema::StandbyOrder& order,
                                             schema::StandbyAnswer& answer) {
  if (!errand.moment && !errand.filling) co_return Error(Code::kUnavailable, "the copy was interrupted");

  schema::MoveOrder step = order.pass();
  step.set_disk_bytes(step.disk_bytes() + errand.keep_free);
  const std::string& path = errand.moment ? errand.moment->directory : errand.filling->directory;
  if (step.verb() == volumes::order::kBeginPass || !errand.pass)
    errand.pass = std::make_shared<MoveOrders::Pass>(step.pass_id(), copies_.digests_of(path));

  const auto state = errand.moment ? volumes::CopyState::kFrozen : volumes::CopyState::kIncoming;
  auto work = [pass = errand.pass, step = std::move(step), path, state]() -> Result<schema::MoveAnswer> {
    STEPPE_TRY(schema::MoveAnswer done, pass->step(step, path, state));
    if (step.verb() == volumes::order::kCompare) {
      const std::string checksums = std::filesystem::path(path).replace_filename(copy_files::kNextChecksums);
      STEPPE_TRY_VOID(volumes::append_checksums(checksums, step.batch()));
    }
    return done;
  };
  STEPPE_CO_TRY(*answer.mutable_pass(),
                co_await copies_.disk_of(order.instance())
                    .run(bulk::at_low_priority(std::move(work)), {.stop = errand.stop.get_token()}));
  co_return Result<>();
}

StandbyOrders::Done StandbyOrders::work(Errand& errand, const schema::StandbyOrder& order,
                                        schema::StandbyAnswer& answer) {
  const std::stop_token stop = errand.stop.get_token();
  const std::string& verb = order.verb();
  if (verb == verbs::kPass) co_return co_await step_pass(errand, order, answer);
  if (verb == verbs::kReceive) co_return co_await receive(errand, order);
  if (verb == verbs::kDiscard) co_return co_await copies_.discard(order, stop);
  if (verb == verbs::kNote)
    co_return co_await holders_.note(copies_.directory_of(order.instance()), order.holder(), stop);

  if (verb == verbs::kTake) {
    STEPPE_CO_TRY(errand.moment, co_await copies_.take(order.take(), stop));
    *answer.add_moments() = errand.moment->manifest;
    answer.set_paused(errand.moment->paused.count());
  } else if (verb == verbs::kInspect) {
    STEPPE_CO_TRY(*answer.add_moments(), co_await copies_.inspect(order, stop));
  } else if (verb == verbs::kComplete) {
    if (!errand.filling) co_return Error(Code::kUnavailable, "the copy was interrupted");
    HomeCopies::Filling filling = *std::exchange(errand.filling, std::nullopt);
    STEPPE_CO_TRY(*answer.add_moments(), co_await copies_.complete_fill(std::move(filling), stop));
  } else if (verb == verbs::kInstall) {
    STEPPE_CO_TRY(const HomeCopies::Installed installed, co_await copies_.install(order, stop));
    answer.mutable_installed()->Add(installed.places.begin(), installed.places.end());
    answer.mutable_notes()->Add(installed.notes.begin(), installed.notes.end());
  } else {
    co_return Error(Code::kUnsupported, "the agent does not know the order " + verb);
  }
  co_return Result<>();
}

io::Task<void> StandbyOrders::carry_out(std::shared_ptr<Errand> errand, schema::StandbyOrder order) {
  schema::StandbyAnswer answer;
  const Result<> done = co_await work(*errand, order, answer);
  if (!done.ok()) {
    answer.Clear();
    answer.set_fault(fault_of(order.verb(), done.error()));
    answer.set_error(to_utf8(done.error().message()));
  }

  if (order.verb() != verbs::kPass) copies_.describe(order.instance(), answer);
  errand->answers[order.verb()] = std::move(answer);
  errand->answered.pulse();
}

io::Task<endpoint::Outcome<>> StandbyOrders::obey(const schema::StandbyOrder& order, const endpoint::Call& call,
                                                  schema::StandbyAnswer& answer) {
  if (!started_ || node_.client->stop.stop_requested())
    co_return Error(Code::kNotHere, "the node is starting or stopping");

  if (order.verb() == verbs::kList) {
    for (const auto& [key, manifest] : copies_.complete_copies()) *answer.add_moments() = manifest;
    co_return endpoint::Outcome<>();
  }
  if (order.verb() == verbs::kRelease) {
    const std::string key = volumes::instance_key(order.instance());
    if (errands_.contains(key) && errands_.at(key)->id == order.id()) end_errand(key);
    co_return endpoint::Outcome<>();
  }

  const std::shared_ptr<Errand> errand = errand_for(order);
  if (errand->answers.try_emplace(order.verb()).second) node_.client->spawn(carry_out(errand, order));

  const io::Deadline patience = io::Deadline::in(node_.loop, kAnswerPatience, call.deadline().stop);
  const auto result = [&] { return errand->answers.find(order.verb()); };
  while (result() != errand->answers.end() && !result()->second) {
    if ((co_await errand->answered.wait(patience)).ok()) continue;
    answer.set_pending(true);
    co_return endpoint::Outcome<>();
  }
  if (result() == errand->answers.end()) co_return Error(Code::kUnavailable, "another call has taken the answer");

  answer = *std::move(result()->second);
  errand->answers.erase(result());
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::client

#include "agent/server/standby/refresh.h"

#include <algorithm>
#include <format>

#include "agent/schema/node.pb.h"
#include "agent/server/volumes/mirror_pass.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

namespace standby_verbs = volumes::standby_order;
namespace standby_faults = volumes::standby_fault;
using endpoint::Outcome;

// A failover may come long after the last refresh.
constexpr Duration kKeepDownloads = std::chrono::hours(72);

schema::Standby row_of(const StandbyLink& link) {
  return tables::kStandbys.find_or_new(link.context.core.store.snapshot(), volumes::instance_key(link.instance)).row;
}

// Replaces what the row says of that node's generations.
void note_generations(schema::Standby& row, const std::string& node_id, const schema::StandbyAnswer& answer) {
  auto& all = *row.mutable_generations();
  const auto is_its = [&](const schema::Generation& one) { return one.node_id() == node_id; };
  all.erase(std::remove_if(all.begin(), all.end(), is_its), all.end());
  for (const schema::Generation& one : answer.generations()) {
    if (is_its(one)) *all.Add() = one;
  }
}

// An instance that may overlap starts without asking, and so does one whose holder was removed.
schema::CopyHolder copy_holder(const state::Snapshot& snapshot, const volumes::DataSet& set,
                               const std::string& node_id) {
  schema::CopyHolder holder;
  const auto view = volumes::find_node(snapshot, node_id);
  if (!view || set.policy.overlaps || node_id == set.node_id()) return holder;

  const schema::Node node = view->decode();
  holder.set_node_name(node.name());
  holder.set_url((node.tls_enabled() ? "https://" : "http://") + node.http_addr());
  for (const schema::Home& home : set.homes) {
    if (!home.job_id().empty()) *holder.add_instances() = volumes::instance_of(home);
  }
  return holder;
}

// A node that was removed has nothing to delete. One that is down, is below the floor or keeps a generation is asked again
// later.
StandbyLink::Done discard_on(const StandbyLink& link, std::string node_id, schema::StandbyOrder details) {
  schema::StandbyAnswer answer;
  if (volumes::find_node(link.context.core.store.snapshot(), node_id)) {
    if (!node_is_up(link.context.core.store.snapshot(), node_id)) co_return Error(Code::kUnavailable, "a node is down");
    STEPPE_CO_TRY_VOID(state::check_floor(link.context.core.store.snapshot(), node_id));

    // The row stops naming the copy before it goes.
    STEPPE_CO_TRY_VOID(co_await link.change_row([&](schema::Standby& row) {
      if (row.node_id() == node_id) forget_complete_copy(row);
    }));
    StandbyLink own = link;
    own.id = Uuid::random(link.context.core.rng).text();
    const Outcome<> discarded = co_await own.order(node_id, standby_verbs::kDiscard, answer, std::move(details));
    co_await own.release(node_id);
    STEPPE_CO_TRY_VOID(discarded);
  }
  co_return co_await link.change_row([&](schema::Standby& row) {
    note_generations(row, node_id, answer);
    if (answer.generations().empty()) drop_holder(row, node_id);
  });
}

class Refresh {
 public:
  Refresh(const StandbyLink& link, const StandbyPlan& plan)
      : link_(link), plan_(plan), core_(link.context.core), source_(plan.set.node_id()) {}

  StandbyLink::Done run() {
    const schema::Standby before = row_of(link_);
    const WallTime began = core_.loop.wall();
    const Outcome<> copied = co_await copy(before);
    co_await name_holder(copied.ok() ? target_ : before.node_id());

    STEPPE_CO_TRY_VOID(co_await link_.change_row([&](schema::Standby& row) {
      row.set_served_requests(std::max(row.served_requests(), before.requests()));
      row.set_fault(copied.ok() ? "" : fault_);
      row.set_error(copied.ok() ? "" : to_utf8(copied.error().message()));
      if (!damage_.empty()) row.set_damage(damage_);
      if (copied.ok()) record_copy(row, began);
    }));
    STEPPE_CO_TRY_VOID(copied);

    co_await download_ahead();
    co_await discard_others(before);
    if (before.node_id() == source_) co_await name_holder(target_);  // Its record has gone with its copy.
    co_return Outcome<>();
  }

 private:
  const schema::MomentManifest& moment() const { return taken_.moments(0); }

  void record_copy(schema::Standby& row, WallTime began) const {
    row.set_node_id(target_);
    row.set_node_name(name_of_node(core_.store.snapshot(), target_));
    row.set_unchanged(row.moment().id() == moment().id());
    *row.mutable_moment() = stored_.moments(0);
    row.set_copied_at(began.unix_ns);
    row.set_paused(taken_.paused());
    row.set_sent_bytes(sent_bytes_);
    if (row.failover().status() == volumes::kFailoverFailed) row.clear_failover();

    if (!row.damage().empty()) row.set_repaired_at(began.unix_ns);
    row.clear_damage();
    note_generations(row, source_, taken_);
    note_generations(row, target_, stored_);
  }

  StandbyLink::Done order(std::string node_id, const char* verb, schema::StandbyAnswer& answer,
                          schema::StandbyOrder details = {}) {
    Outcome<> done = co_await link_.order(node_id, verb, answer, std::move(details));
    if (!answer.damage().empty() && node_id == plan_.set.standby.node_id()) damage_ = answer.damage();
    if (!done.ok()) fault_ = answer.fault().empty() ? standby_faults::kInterrupted : answer.fault();
    co_return done;
  }

  // Ends the home's part of the refresh. If it does not hear this, the next refresh tells it.
  io::Task<void> name_holder(std::string node_id) {
    schema::StandbyOrder details;
    *details.mutable_holder() = copy_holder(core_.store.snapshot(), plan_.set, node_id);

    const auto note_files = [&](schema::Standby& row) { add_holder(row, source_); };
    Outcome<> listed;
    if (!details.holder().instances().empty()) listed = co_await link_.change_row(note_files);

    schema::StandbyAnswer unused;
    if (listed.ok() && fault_ != standby_faults::kInterrupted)
      (void)co_await link_.order(source_, standby_verbs::kNote, unused, std::move(details));
    co_await link_.release(source_);
  }

  StandbyLink::Done copy(const schema::Standby& before) {
    const std::vector<std::string> candidates = standby_candidates(core_.store.snapshot(), plan_, before);
    if (candidates.empty()) {
      fault_ = standby_faults::kNoNode;
      co_return Error(Code::kUnavailable, "no other node of its pool could run the instance");
    }

    STEPPE_CO_TRY_VOID(co_await link_.change_row([&](schema::Standby& row) { add_holder(row, source_); }));
    schema::StandbyOrder take;
    *take.mutable_take() = plan_.request;

    // UPGRADE-FROM(0.3.0): without these, its nodes refuse a moment with an emptied or unreadable volume.
    take.mutable_take()->set_allow_emptied(true);
    take.mutable_take()->set_allow_partial(true);
    STEPPE_CO_TRY_VOID(co_await order(source_, standby_verbs::kTake, taken_, std::move(take)));
    if (taken_.moments_size() != 1) co_return Error(Code::kCorrupt, "the home's node has answered without a moment");

    Outcome<> sent;
    for (const std::string& candidate : candidates) {
      target_ = candidate;
      sent = co_await send(before);
      co_await link_.release(target_);
      if (sent.ok() || fault_ == standby_faults::kInterrupted) break;
    }
    co_return sent;
  }

  StandbyLink::Done send(const schema::Standby& before) {
    schema::StandbyOrder details;
    *details.mutable_moment() = moment();
    const auto has_the_moment = [&] { return stored_.moments_size() == 1 && stored_.moments(0).id() == moment().id(); };
    if (before.node_id() == target_ && before.moment().id() == moment().id()) {
      (void)co_await link_.order(target_, standby_verbs::kInspect, stored_, details);  // A bad copy is made anew.
      if (has_the_moment()) co_return Outcome<>();
    }

    STEPPE_CO_TRY_VOID(co_await link_.change_row([&](schema::Standby& row) { add_holder(row, target_); }));
    STEPPE_CO_TRY_VOID(co_await order(target_, standby_verbs::kReceive, stored_, std::move(details)));

    MoveLink mover = link_between();
    mover.deliver = std::bind_front(&Refresh::deliver_step, this);
    MirrorPass pass(mover);
    STEPPE_CO_TRY_VOID(co_await pass.run("copying"));
    sent_bytes_ = pass.sent_bytes();

    STEPPE_CO_TRY_VOID(co_await order(target_, standby_verbs::kComplete, stored_));
    if (!has_the_moment()) co_return Error(Code::kCorrupt, "the standby's node has completed another moment");
    co_return Outcome<>();
  }

  // Nothing writes to a moment, so the pass is that of a move whose job has stopped: it verifies all that it writes.
  MoveLink link_between() const {
    schema::VolumeMove move;
    move.set_source_node_id(source_);
    move.set_target_node_id(target_);
    move.set_stopping(true);
    return {link_.context, std::move(move), link_.stop, [](const char*, uint64_t, uint64_t) {}};
  }

  StandbyLink::Done deliver_step(std::string node_id, schema::MoveOrder step, schema::MoveAnswer& into) {
    schema::StandbyOrder details;
    *details.mutable_pass() = std::move(step);
    schema::StandbyAnswer answer;
    STEPPE_CO_TRY_VOID(co_await order(std::move(node_id), standby_verbs::kPass, answer, std::move(details)));
    into = std::move(*answer.mutable_pass());
    co_return Outcome<>();
  }

  // The copy counts without the images, which a failover then pulls itself.
  io::Task<void> download_ahead() {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto alloc = volumes::find_alloc(snapshot, plan_.set.homes.front().copies(0).alloc_id());
    if (!alloc) co_return;

    schema::MoveOrder details;
    details.add_allocs(alloc->decode(state::WithJob::kYes).SerializeAsString());
    for (const state::AllocView& other : volumes::allocs_of(snapshot, plan_.set)) {
      if (!other.terminal() && other.name() != alloc->name())
        details.add_allocs(other.decode(state::WithJob::kYes).SerializeAsString());
    }
    details.set_keep_ms(std::chrono::duration_cast<std::chrono::milliseconds>(kKeepDownloads).count());
    const MoveLink mover = link_between();
    schema::MoveAnswer answer;
    const Outcome<> asked =
        co_await mover.order(MoveLink::End::kTarget, volumes::order::kDownload, answer, std::move(details));
    if (asked.ok()) co_return;
    core_.log.warn("a standby's node lacks the job's images",
                   {{"instance", link_.instance.name()}, {"error", asked.error()}});
  }

  // After a move to the standby's node, the home has a complete copy of itself.
  io::Task<void> discard_others(const schema::Standby& before) {
    const schema::Standby row = row_of(link_);
    schema::StandbyOrder details;
    *details.mutable_moment() = stored_.moments(0);
    for (const std::string& node_id : row.node_ids()) {
      if (node_id == target_ || (node_id == source_ && before.node_id() != source_)) continue;
      (void)co_await discard_on(link_, node_id, details);  // The next refresh tries again.
    }
  }

  const StandbyLink& link_;
  const StandbyPlan& plan_;
  Core& core_;
  const std::string source_;
  std::string target_, damage_, fault_ = standby_faults::kFailed;
  schema::StandbyAnswer taken_, stored_;  // by the source and the target
  uint64_t sent_bytes_ = 0;
};

}  // namespace

StandbyLink::Done refresh_standby(const StandbyLink& link, const StandbyPlan& plan) {
  Refresh refresh(link, plan);
  co_return co_await refresh.run();
}

StandbyLink::Done delete_standby(const StandbyLink& link) {
  const schema::Standby row = row_of(link);
  schema::StandbyOrder details;
  details.set_with_generations(true);
  Outcome<> all;
  for (const std::string& node_id : row.node_ids()) {
    Outcome<> discarded = co_await discard_on(link, node_id, details);
    if (!discarded.ok()) all = std::move(discarded);
  }
  STEPPE_CO_TRY_VOID(std::move(all));

  const std::string key = volumes::instance_key(link.instance);
  const auto stored = tables::kStandbys.find_or_new(link.context.core.store.snapshot(), key);
  if (stored.index == 0 || stored.row.failover().status() == volumes::kFailoverRunning) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await link.context.commit(tables::kStandbys.erase(key, stored.index)));
  co_return Outcome<>();
}

}  // namespace steppe::server

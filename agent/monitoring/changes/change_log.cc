#include "agent/monitoring/changes/change_log.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/changes/description.h"
#include "agent/changes/journal/search.h"
#include "agent/changes/journal/writer.h"
#include "agent/logs/search.h"
#include "agent/logs/span.h"
#include "agent/monitoring/changes/condition_history.h"
#include "agent/monitoring/changes/mirror.h"
#include "agent/monitoring/changes/names.h"
#include "agent/monitoring/changes/visibility.h"
#include "agent/server/nodes/node_endpoint.h"
#include "init/base/text.h"

namespace steppe::changes {
namespace {

using endpoint::Method;
using endpoint::Outcome;

constexpr Duration kSettleLimit = std::chrono::seconds(1), kOpenLimit = std::chrono::seconds(30);
// A token that makes more changes is a program's, whose flood must not displace what people did.
constexpr int kMostOfPersonInHour = 1000;
constexpr int kMostDraftsOfNode = 100;
constexpr Duration kLateReport = std::chrono::seconds(10);
constexpr std::string_view kKindsOfCalls[] = {"change", "shell", "secret", "refusal"};

Result<Question> question_of(const schema::ChangeListRequest& request, WallTime now) {
  if (request.limit() < 0 || request.limit() > logs::kMostLines)
    return Error(Code::kInvalid, std::format("the number of records must be from 1 to {}", logs::kMostLines));
  const std::string& kind = request.kind();
  if (!kind.empty() && kind != "condition" && !std::ranges::contains(kKindsOfCalls, kind))
    return Error(Code::kInvalid, "kind must be change, shell, secret, refusal or condition");

  STEPPE_TRY(const logs::Span span, logs::parse_span(request.since(), request.until(), now));
  return Question{.since = span.since,
                  .until = span.until == 0 ? INT64_MAX : span.until,
                  .actor = lower(trim(request.actor())),
                  .object = lower(trim(request.object())),
                  .kind = kind,
                  .limit = static_cast<size_t>(request.limit() == 0 ? logs::kDefaultLines : request.limit())};
}

// A node is believed only in what it says of itself, and the record names it.
schema::ChangeDraft bounded_draft(const schema::ChangeDraft& sent, const state::NodeView& node) {
  schema::ChangeDraft draft = sent;
  const schema::Change& told = sent.change();
  schema::Change& change = *draft.mutable_change();
  change.Clear();
  change.set_kind(std::ranges::contains(kKindsOfCalls, told.kind()) ? told.kind() : "refusal");
  change.set_actor(clipped(told.actor()));
  change.set_address(clipped(told.address()));
  change.set_via("node " + clipped(node.name()));
  change.set_action(clipped(told.action()));
  change.set_namespace_(clipped(told.namespace_()));
  change.set_object(clipped(told.object()));
  change.set_detail(clipped(told.detail()));
  change.set_result(clipped(told.result()));
  change.set_count(told.count());

  const auto age = std::chrono::floor<std::chrono::seconds>(Duration(sent.age()));
  if (age >= kLateReport) add_word(*change.mutable_detail(), std::format("({} earlier)", format_duration(age)));
  draft.clear_node_ids();
  if (draft.alloc_id().empty()) draft.add_node_ids(node.id().text());
  return draft;
}

class ServerLog final : public ChangeLog {
 public:
  ServerLog(Parts parts, endpoint::Dispatcher& dispatcher) : parts_(std::move(parts)) {
    dispatcher.add<Method::kChangesList>(core_.loop, std::bind_front(&ServerLog::list, this));
    dispatcher.add<Method::kChangesReport>(core_.loop, std::bind_front(&ServerLog::take_report, this));
    dispatcher.add<Method::kChangesCopy>(core_.loop, [this](const auto& request, const auto& call, auto& reply) {
      return mirror_.answer(request, call.deadline(), reply);
    });
  }

  void name(schema::ChangeDraft& draft) override { names_.fill_in(core_.store.snapshot(), draft); }
  void add(schema::ChangeDraft& draft) override { keep(shelf_of(draft), *draft.mutable_change()); }
  bool settles_at_once() const override { return writer_.writes_at_once(); }
  io::Task<void> settle() override { return writer_.settle(io::Deadline::in(core_.loop, kSettleLimit)); }

  io::Task<void> run(std::stop_token stop) override {
    io::Scope beside(core_.loop);
    beside.spawn(writer_.run(stop));
    const auto add_condition = [this](schema::Change change) { keep(Shelf::kConditions, change); };
    beside.spawn(record_conditions(core_, parts_.monitor, add_condition, stop));

    while (!writer_.is_open() && !stop.stop_requested())
      (void)co_await io::sleep_for(core_.loop, Writer::kWritePeriod, stop);
    co_await mirror_.run(stop);
    co_await beside.join();
  }

 private:
  Shelf shelf_of(const schema::ChangeDraft& draft) {
    const schema::Change& change = draft.change();
    if (change.kind() == "refusal") return Shelf::kRefusals;
    if (draft.by_task()) return Shelf::kPrograms;

    if (core_.loop.now() >= hour_ends_at_) {
      made_in_hour_.clear();
      hour_ends_at_ = core_.loop.now() + std::chrono::hours(1);
    }
    if (++made_in_hour_[change.token()] > kMostOfPersonInHour) return Shelf::kPrograms;
    return change.kind() == "secret" ? Shelf::kSecrets : Shelf::kPeople;
  }

  void keep(Shelf shelf, schema::Change& change) {
    change.set_server(core_.settings.name);
    const std::string_view line = writer_.add(shelf, change);
    if (parts_.forward) parts_.forward({change.time()}, line, shelf == Shelf::kRefusals);
  }

  io::Task<Outcome<>> take_report(const schema::ChangeReport& report, const endpoint::Call& call,
                                  schema::GenericReply&) {
    if (report.drafts_size() > kMostDraftsOfNode) co_return endpoint::too_large("too many records in one report");

    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node, server::node_of_request(snapshot, report.node_id(), report.secret_id()));
    for (const schema::ChangeDraft& sent : report.drafts()) {
      schema::ChangeDraft draft = bounded_draft(sent, node);
      names_.fill_in(snapshot, draft);
      keep(draft.change().kind() == "refusal" ? Shelf::kRefusals : Shelf::kNodes, *draft.mutable_change());
    }

    co_await writer_.settle(call.deadline());
    co_return Outcome<>();
  }

  io::Task<Outcome<>> list(const schema::ChangeListRequest& request, const endpoint::Call& call,
                           schema::ChangeListReply& reply) {
    STEPPE_CO_TRY(Question question, question_of(request, core_.loop.wall()));
    const size_t limit = question.limit++;
    question.shows = [&call, snapshot = core_.store.snapshot()](schema::Change& change) {
      return show_to(snapshot, call.identity(), call.space(), change);
    };

    co_await writer_.settle(io::Deadline::in(core_.loop, kOpenLimit, call.deadline().stop));
    STEPPE_CO_TRY(const io::Permits::Held turn, co_await searches_.take(call.deadline()));
    STEPPE_CO_TRY(std::vector<schema::Change> found,
                  co_await search_journal(core_.loop, journal_, std::move(question), call.deadline().stop));
    reply.set_truncated(found.size() > limit);
    for (size_t i = reply.truncated() ? 1 : 0; i < found.size(); ++i) *reply.add_changes() = std::move(found[i]);

    for (std::string& gap : mirror_.gaps()) reply.add_gaps(std::move(gap));
    if (!writer_.trouble().empty())
      reply.add_gaps(std::format("The server {} cannot write its records: {}", core_.settings.name, writer_.trouble()));
    co_return Outcome<>();
  }

  const Parts parts_;
  server::Core& core_ = parts_.core;
  Names names_;
  Journal journal_{core_.loop, parts_.directory, core_.rng};
  Writer writer_{core_.loop, journal_};
  Mirror mirror_{core_, parts_.pool, journal_};
  io::Permits searches_{core_.loop, 1};  // of the pool's threads
  std::map<std::string, int> made_in_hour_;  // by token
  MonoTime hour_ends_at_;
};

}  // namespace

std::unique_ptr<ChangeLog> serve_changes(ChangeLog::Parts parts, endpoint::Dispatcher& dispatcher) {
  return std::make_unique<ServerLog>(std::move(parts), dispatcher);
}

}  // namespace steppe::changes

#include "agent/changes/recorder.h"

#include <format>
#include <optional>

#include "agent/changes/description.h"
#include "agent/changes/fields.h"
#include "agent/changes/repeats.h"
#include "agent/changes/treatment.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/distant_stream.h"

namespace steppe::changes {
namespace {

using endpoint::CallContext;
using endpoint::Outcome;

constexpr Duration kRepeatPeriod = std::chrono::minutes(1);

std::string host_of(std::string_view address) { return clipped(address.substr(0, address.rfind(':'))); }

const char* kind_of(Treatment treatment) {
  if (treatment == Treatment::kChange) return "change";
  return treatment == Treatment::kShell ? "shell" : "secret";
}

bool may_have_been_done(const endpoint::Failure& failure) {
  return failure.code() == Code::kUncertain || failure.code() == Code::kTimeout || failure.code() == Code::kCancelled;
}

std::string result_of(const endpoint::Failure& failure) {
  if (failure.http_status() == 403) return "denied";
  if (!failure.harms().empty()) return "not confirmed";
  if (may_have_been_done(failure)) return "unknown";
  return failure.http_status() == 409 ? "conflict" : std::format("failed ({})", failure.http_status());
}

// These calls bring their proof in the request.
std::optional<std::string_view> tokenless_actor(endpoint::Method method) {
  switch (method) {
    case endpoint::Method::kClusterEnroll: return "a joining agent";
    case endpoint::Method::kClusterAdminToken:
    case endpoint::Method::kClusterLeave: return "a member's host";
    case endpoint::Method::kACLLogin:
    case endpoint::Method::kACLOIDCCompleteAuth:
    case endpoint::Method::kACLExchangeOneTimeToken: return "a login";
    default: return std::nullopt;
  }
}

// Tasks read their secrets all the time, and nodes those of their tasks.
bool is_by_task_or_node(const endpoint::Resolver& resolver, const endpoint::Asking& asking) {
  const CallContext& context = asking.context;
  if (endpoint::is_jwt(context.token.reveal())) return true;
  if (context.hops == 0 || !context.origin.empty()) return false;

  const auto who = resolver.known(asking).value_or(nullptr);
  return who != nullptr && who->accessor().empty();
}

}  // namespace

// A call whose record is not made yet.
struct Recorder::Pending {
  const endpoint::Row& row;
  Treatment treatment;
  std::unique_ptr<schema::ChangeDraft> draft = {};  // A read gets one only when it is refused.
  std::shared_ptr<const endpoint::Identity> identity = {};

  bool is_allowed() const {
    return identity != nullptr && endpoint::authorised(row, *identity, draft->change().namespace_());
  }
};

// A stream's handler may refuse after the stream has opened.
class Recorder::RecordingStream final : public endpoint::Stream {
 public:
  RecordingStream(Recorder& recorder, Pending pending, std::unique_ptr<endpoint::Stream> inner)
      : recorder_(recorder), pending_(std::move(pending)), inner_(std::move(inner)) {}

  io::Task<Outcome<std::unique_ptr<schema::StreamReply>>> receive(io::Deadline deadline) override {
    auto next = co_await inner_->receive(std::move(deadline));
    if (has_ended_ || (next.ok() ? *next != nullptr : may_have_been_done(next.error()))) co_return next;

    has_ended_ = true;
    if (!next.ok()) {
      recorder_.note_failure(pending_, next.error());
    } else if (pending_.treatment == Treatment::kChange) {
      pending_.draft->mutable_change()->set_result("done");
      recorder_.note(*pending_.draft);
    }
    co_return next;
  }

  io::Task<Outcome<>> send(std::unique_ptr<schema::StreamReply> message, io::Deadline deadline) override {
    return inner_->send(std::move(message), std::move(deadline));
  }

  void finish() override { inner_->finish(); }

 private:
  Recorder& recorder_;
  Pending pending_;
  std::unique_ptr<endpoint::Stream> inner_;
  bool has_ended_ = false;
};

class Recorder::RecordingCaller final : public endpoint::Caller {
 public:
  enum class When : uint8_t { kServing, kAlways };
  using Reply = io::Task<Outcome<std::unique_ptr<endpoint::Message>>>;
  using Opened = io::Task<Outcome<std::unique_ptr<endpoint::Stream>>>;

  RecordingCaller(Recorder& recorder, endpoint::Caller& inner, When when)
      : recorder_(recorder), inner_(inner), when_(when) {}

  // No coroutine: the long polls of nodes hold no frame here.
  Reply call(endpoint::Method method, const endpoint::Message& request, CallContext context) override {
    if (needs_no_record(method, context)) return inner_.call(method, request, std::move(context));
    if (context.home != &recorder_.loop_)
      return endpoint::call_on(recorder_.loop_, *this, method, request, std::move(context));
    if (!is_in_charge()) return inner_.call(method, request, std::move(context));
    return record_call(method, request, std::move(context));
  }

  Opened open(endpoint::Method method, const endpoint::Message& request, CallContext context) override {
    if (needs_no_record(method, context)) return inner_.open(method, request, std::move(context));
    if (context.home != &recorder_.loop_)
      return endpoint::open_on(recorder_.loop_, *this, method, request, std::move(context));
    if (!is_in_charge()) return inner_.open(method, request, std::move(context));
    return record_stream(method, request, std::move(context));
  }

  io::Task<Outcome<>> judge(endpoint::Method method, const endpoint::Message& request, CallContext context,
                            std::string space) override {
    return inner_.judge(method, request, std::move(context), std::move(space));
  }

  bool has(endpoint::Method method) const override { return inner_.has(method); }

 private:
  // Marks the agent's own calls, so that the server behind this one records none of them.
  static bool needs_no_record(endpoint::Method method, CallContext& context) {
    if (context.hops == 0 && context.peer.address.empty()) context.recorded = true;
    return context.recorded || treatment_of(method) == Treatment::kNone;
  }

  bool is_in_charge() const { return when_ == When::kAlways || recorder_.serves_(); }

  Reply record_call(endpoint::Method method, const endpoint::Message& request, CallContext context) {
    Pending pending = recorder_.begin(method, request, context);
    context.recorded = true;
    auto reply = co_await inner_.call(method, request, context);

    const bool is_denied = !reply.ok() && reply.error().http_status() == 403;
    const endpoint::Asking asking{pending.row, request, context};
    if (pending.draft == nullptr && !is_denied) co_return reply;
    if (pending.draft == nullptr) recorder_.describe(pending, asking);
    else if (pending.identity == nullptr) co_await learn_caller(pending, asking, is_denied);

    const bool waits =
        reply.ok() ? recorder_.note_reply(pending, **reply) : recorder_.note_failure(pending, reply.error());
    if (waits) co_await recorder_.ledger_().settle();
    co_return reply;
  }

  Opened record_stream(endpoint::Method method, const endpoint::Message& request, CallContext context) {
    Pending pending = recorder_.begin(method, request, context);
    context.recorded = true;
    auto stream = co_await inner_.open(method, request, context);

    const endpoint::Asking asking{pending.row, request, context};
    if (pending.draft == nullptr) recorder_.describe(pending, asking);
    if (pending.identity == nullptr) co_await learn_caller(pending, asking, !stream.ok());
    if (!stream.ok()) {
      recorder_.note_failure(pending, stream.error());
      co_return stream;
    }

    if (pending.treatment != Treatment::kRefusalOnly && pending.is_allowed()) {
      pending.draft->mutable_change()->set_result("begun");
      if (recorder_.note(*pending.draft)) co_await recorder_.ledger_().settle();
    }
    co_return std::make_unique<RecordingStream>(recorder_, std::move(pending), *std::move(stream));
  }

  // This agent did not know the token before the call. It asks no server about one that was refused.
  io::Task<void> learn_caller(Pending& pending, const endpoint::Asking& asking, bool is_denied) {
    if (!is_denied) (void)co_await recorder_.resolver_.find(asking);
    recorder_.identify(pending, asking);
    recorder_.ledger_().name(*pending.draft);
  }

  Recorder& recorder_;
  endpoint::Caller& inner_;
  const When when_;
};

Recorder::Recorder(io::Loop& loop, const endpoint::Resolver& resolver, std::function<bool()> serves,
                   std::function<Ledger&()> ledger)
    : loop_(loop),
      resolver_(resolver),
      serves_(std::move(serves)),
      ledger_(std::move(ledger)),
      repeats_(std::make_unique<Repeats>()) {}

Recorder::~Recorder() = default;

std::unique_ptr<endpoint::Caller> Recorder::at_entrance(endpoint::Caller& router) {
  return std::make_unique<RecordingCaller>(*this, router, RecordingCaller::When::kServing);
}

std::unique_ptr<endpoint::Caller> Recorder::at_handlers(endpoint::Caller& dispatcher) {
  return std::make_unique<RecordingCaller>(*this, dispatcher, RecordingCaller::When::kAlways);
}

Recorder::Pending Recorder::begin(endpoint::Method method, const endpoint::Message& request,
                                  const CallContext& context) {
  Pending pending{endpoint::row(method), treatment_of(method, request, context.peer)};
  const endpoint::Asking asking{pending.row, request, context};
  if (pending.treatment == Treatment::kSecret && is_by_task_or_node(resolver_, asking))
    pending.treatment = Treatment::kRefusalOnly;

  if (pending.treatment != Treatment::kRefusalOnly) describe(pending, asking);
  return pending;
}

void Recorder::describe(Pending& pending, const endpoint::Asking& asking) {
  pending.draft = std::make_unique<schema::ChangeDraft>();
  schema::Change& change = *pending.draft->mutable_change();
  change.set_kind(kind_of(pending.treatment));
  describe_request(pending.row, asking.request, *pending.draft);

  const CallContext& context = asking.context;
  const bool is_told = context.hops > 0 && !context.origin.empty();
  change.set_address(host_of(is_told ? context.origin : context.peer.address));
  if (is_told) change.set_via(host_of(context.peer.address));

  identify(pending, asking);
  ledger_().name(*pending.draft);
}

void Recorder::identify(Pending& pending, const endpoint::Asking& asking) {
  schema::Change& change = *pending.draft->mutable_change();
  const auto known = resolver_.known(asking);
  pending.identity = known.value_or(nullptr);
  if (pending.identity == nullptr) {
    change.set_actor(!known.ok() && known.error().message().contains("expired") ? "expired token" : "unknown token");
  } else if (const endpoint::Workload* task = pending.identity->workload()) {
    change.set_actor(clipped(std::format("job {}/{}", task->space, task->job_id)));
    pending.draft->set_by_task(true);
  } else if (!pending.identity->accessor().empty()) {
    change.clear_actor();
    pending.draft->set_accessor_id(std::string(pending.identity->accessor()));
  } else {
    change.set_actor(std::string(tokenless_actor(pending.row.method).value_or(pending.identity->name())));
  }
}

bool Recorder::note_reply(Pending& pending, const endpoint::Message& reply) {
  if (pending.row.method == endpoint::Method::kVariablesRead && !is_given(reply, "variable")) return false;
  if (pending.row.method == endpoint::Method::kKvRead && !is_given(reply, "pairs")) return false;

  schema::ChangeDraft& draft = *pending.draft;
  const bool is_done = describe_reply(reply, draft);
  if (!is_done) draft.mutable_change()->set_kind("refusal");

  if (pending.row.method == endpoint::Method::kFolderApply) {
    for (schema::ChangeDraft& of_job : drafts_of_folder(reply, draft)) note(of_job);
  }
  if (pending.row.method == endpoint::Method::kBackupSetup && is_given(reply, "secret")) {
    schema::ChangeDraft of_secret = draft;
    of_secret.mutable_change()->set_kind("secret");
    of_secret.mutable_change()->set_object("the backups' secret");
    note(of_secret);
  }
  return note(draft);
}

bool Recorder::note_failure(Pending& pending, const endpoint::Failure& failure) {
  const bool is_write = pending.treatment == Treatment::kChange || pending.treatment == Treatment::kShell;
  if (!is_write && failure.http_status() != 403) return false;

  schema::Change& change = *pending.draft->mutable_change();
  change.set_result(result_of(failure));
  // Anybody can hang up in the middle of a call, which must not let a stranger fill the shelf of changes.
  const bool is_known = !resolver_.enforces() || !pending.draft->accessor_id().empty() || pending.draft->by_task();
  if (!may_have_been_done(failure) || !is_known || !pending.is_allowed()) change.set_kind("refusal");
  return note(*pending.draft);
}

bool Recorder::note(schema::ChangeDraft& draft) {
  const bool is_refusal = draft.change().kind() == "refusal";
  if (is_refusal || draft.change().kind() == "secret") {
    repeating_.set();
    if (!repeats_->is_first(draft)) return false;
  }

  Ledger& ledger = ledger_();
  const bool waits = !is_refusal && ledger.settles_at_once();
  ledger.add(draft);
  return waits;
}

io::Task<void> Recorder::run(std::stop_token stop) {
  while (!stop.stop_requested()) {
    (void)co_await repeating_.wait({.stop = stop});
    (void)co_await io::sleep_for(loop_, kRepeatPeriod, stop);

    repeating_.reset();
    for (schema::ChangeDraft& draft : repeats_->take()) ledger_().add(draft);
  }
}

}  // namespace steppe::changes

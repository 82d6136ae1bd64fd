#include "agent/changes/node_ledger.h"

#include <algorithm>
#include <ranges>

namespace steppe::changes {
namespace {

constexpr size_t kMostInReport = 100;
constexpr Duration kReportLimit = std::chrono::seconds(30), kReportWait = std::chrono::seconds(1);
constexpr Duration kFirstRetry = std::chrono::seconds(1), kLongestRetry = std::chrono::minutes(2);

}  // namespace

void NodeLedger::add(schema::ChangeDraft& draft) {
  const size_t room = draft.change().kind() == "refusal" ? kMostWaiting / 2 : kMostWaiting;
  if (waiting_.size() >= room) {
    ++dropped_;
    return;
  }

  waiting_.push_back({draft, loop_.now()});
  added_.set();
}

io::Task<void> NodeLedger::settle() {
  const io::Deadline deadline = io::Deadline::in(loop_, kReportWait);
  while (!waiting_.empty() && !is_failing_) {
    if (!(co_await reported_.wait(deadline)).ok()) co_return;
  }
}

// A report whose answer is lost is made again, so a record may be there twice.
io::Task<Result<>> NodeLedger::report(std::stop_token stop) {
  const Node node = node_();
  if (node.id.empty()) co_return Error(Code::kUnavailable, "this agent has no node yet");

  schema::ChangeReport request;
  request.set_node_id(node.id);
  request.set_secret_id(node.secret.reveal());
  for (const Waiting& one : waiting_ | std::views::take(kMostInReport)) {
    schema::ChangeDraft& draft = *request.add_drafts() = one.draft;
    draft.set_age((loop_.now() - one.since).count());
  }

  const endpoint::CallContext context{.home = &loop_,
                                      .peer = {.role = endpoint::CertificateRole::kClient},
                                      .deadline = io::Deadline::in(loop_, kReportLimit, std::move(stop))};
  STEPPE_CO_TRY_VOID(co_await servers_.call<endpoint::Method::kChangesReport>(request, context));
  waiting_.erase(waiting_.begin(), waiting_.begin() + request.drafts_size());
  co_return Result<>();
}

io::Task<void> NodeLedger::run(std::stop_token stop) {
  Duration pause = kFirstRetry;
  while (!stop.stop_requested() && (co_await added_.wait({.stop = stop})).ok()) {
    const Result<> sent = co_await report(stop);
    is_failing_ = !sent.ok();
    if (waiting_.empty()) added_.reset();
    reported_.pulse();

    if (is_failing_) {
      logger_.debug("records of changes wait for a server", {{"error", sent.error()}});
      (void)co_await io::sleep_for(loop_, pause, stop);
    } else if (dropped_ > 0) {
      logger_.warn("records of changes were dropped while no server took them",
                   {{"records", std::to_string(std::exchange(dropped_, 0))}});
    }
    pause = is_failing_ ? std::min(pause * 2, kLongestRetry) : kFirstRetry;
  }
}

}  // namespace steppe::changes

#include "agent/client/task_sources/vault_secrets.h"

#include <algorithm>
#include <format>

#include "agent/client/hooks/due_time.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr const char* kLeasesFile = "secrets/.vault_leases";
constexpr Duration kWithoutLease = std::chrono::minutes(5), kShortestLease = std::chrono::seconds(1);

using Leases = std::map<VaultRequest, VaultSecrets::Leased>;

// A line for each: "1 TARGET BODY JSON LEASE_ID RENEWABLE TERM_NS END_NS", the four texts in base64.
std::string leases_text(const Leases& leases) {
  std::string text;
  for (const auto& [request, held] : leases) {
    text += std::format("1 {} {} {} {} {:d} {} {}\n", base64(as_bytes(request.target)), base64(as_bytes(request.body)),
                        base64(as_bytes(held.json)), base64(as_bytes(held.lease.id)), held.lease.renewable,
                        held.lease.term.count(), held.end.ns);
  }
  return text;
}

Result<int64_t> lease_nanoseconds(std::string_view word) {
  STEPPE_TRY(const int64_t count, parse_int(word));
  return std::clamp<int64_t>(count, 0, INT64_MAX / 4);
}

Result<Leases::value_type> parse_lease(std::string_view line) {
  const std::vector<std::string_view> words = split(line, ' ');
  if (words.size() != 8 || words[0] != "1") return {Code::kCorrupt, "expected version 1, with eight words"};

  VaultRequest request;
  VaultSecrets::Leased leased{.lease = {.renewable = words[5] == "1"}};
  STEPPE_TRY(request.target, unbase64(words[1]));
  STEPPE_TRY(request.body, unbase64(words[2]));
  STEPPE_TRY(leased.json, unbase64(words[3]));
  STEPPE_TRY(leased.lease.id, unbase64(words[4]));
  STEPPE_TRY(const int64_t term, lease_nanoseconds(words[6]));
  STEPPE_TRY(leased.end.ns, lease_nanoseconds(words[7]));
  leased.lease.term = Duration(term);
  return Leases::value_type(std::move(request), std::move(leased));
}

}  // namespace

void VaultSecrets::set_session(providers::Vault::Session session) {
  const bool replaces = !session_.token.empty();
  session_ = std::move(session);
  if (!replaces) return;

  held_.clear();
  recalled_.clear();
  if (on_new_token && !session_.token.empty()) on_new_token();
}

io::Task<void> VaultSecrets::recall_leases() {
  const Result<std::string> text =
      co_await context_.files.read({context_.task.input().name(), kLeasesFile}, Bytes::mib(4));
  if (!text.ok()) co_return;

  for (const std::string_view line : split(*text, '\n')) {
    if (line.empty()) continue;
    Result<Leases::value_type> lease = parse_lease(line);
    if (lease.ok()) recalled_.insert(*std::move(lease));
    else context_.logger.warn("a Vault lease is not taken over; its secret is read again", {{"error", lease.error()}});
  }
}

io::Task<Result<VaultSecrets::Leased>> VaultSecrets::read(VaultRequest request, std::stop_token stop) {
  if (vault_ == nullptr || session_.token.empty())
    co_return Error(Code::kDenied, "the task has no Vault token: give it a vault block");
  if (auto recalled = recalled_.extract(request)) co_return std::move(recalled.mapped());

  STEPPE_CO_TRY(providers::Vault::Found found, co_await vault_->secret(session_, request.target, request.body, stop));
  co_return Leased{std::move(found.json), found.lease, context_.loop.now() + found.lease.term};
}

// Until the lease cannot be renewed, or has reached its longest term.
io::Task<void> VaultSecrets::renew(const VaultRequest& request, Leased& leased, std::stop_token stop) {
  io::Loop& loop = context_.loop;
  const Duration first = leased.lease.term;
  while (leased.lease.renewable && leased.end - loop.now() > first / 8) {
    const DueTime end = DueTime::in(loop, leased.end - loop.now());
    const Result<> slept =
        co_await sleep_until_due(loop, DueTime::in(loop, std::max(kShortestLease, end.left(loop) / 2)), stop);
    leased.end = loop.now() + end.left(loop);
    if (!slept.ok()) co_return;

    providers::Vault::Found held{leased.json, leased.lease};
    const Result<providers::VaultLease> renewed = co_await vault_->renew_lease(session_, std::move(held), stop);
    if (!renewed.ok() && !stop.stop_requested())
      context_.logger.warn("a Vault lease was not renewed", {{"error", renewed.error()}});
    if (!renewed.ok() && renewed.error().code() == Code::kUnavailable) continue;
    if (!renewed.ok() || stop.stop_requested()) co_return;

    leased.end = loop.now() + renewed->term;
    note_lease(request, leased);
    if (renewed->term < first / 2) co_return;
  }
}

io::Task<void> VaultSecrets::hold(VaultRequest request, Leased leased, std::stop_token stop) {
  const bool has_lease = leased.lease.term != Duration::zero();
  if (has_lease && !stop.stop_requested()) note_lease(request, leased);
  co_await renew(request, leased, stop);

  // Tasks that began together do not all restart together.
  const Duration left = has_lease ? leased.end - context_.loop.now() : kWithoutLease;
  const Duration pause = left / 100 * static_cast<int64_t>(80 + context_.rng.below(10));
  (void)co_await sleep_until_due(context_.loop, DueTime::in(context_.loop, std::max(kShortestLease, pause)), stop);
}

void VaultSecrets::note_lease(const VaultRequest& request, const Leased& leased) {
  held_[request] = leased;
  std::erase_if(held_, [now = context_.loop.now()](const auto& entry) { return entry.second.end < now; });

  // Those that nothing has asked for yet must not be lost if this agent ends too.
  Leases all = held_;
  all.insert(recalled_.begin(), recalled_.end());
  context_.scope.spawn(keep_leases(Secret(leases_text(all))));
}

io::Task<void> VaultSecrets::keep_leases(Secret text) {
  TaskFile file{context_.task.input().name(), kLeasesFile};
  const Result<bool> kept = co_await context_.files.write(std::move(file), std::move(text), {.mode = 0600});
  if (!kept.ok()) context_.logger.warn("the next agent will ask Vault for new secrets", {{"error", kept.error()}});
}

}  // namespace steppe::client

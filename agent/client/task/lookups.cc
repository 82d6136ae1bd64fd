#include "agent/client/task/lookups.h"

#include <algorithm>
#include <format>

#include "agent/client/services/service_host.h"
#include "agent/client/templates/template_lookups.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr Duration kBetweenLookups = std::chrono::milliseconds(10), kWithoutIndex = std::chrono::seconds(15);
constexpr Duration kWithoutLease = std::chrono::minutes(5), kShortestLease = std::chrono::seconds(1);
constexpr Duration kFirstLookupPause = std::chrono::milliseconds(250);

}  // namespace

Lookups::Lookups(ServiceHost& host, io::Scope& scope, Rng& rng, Credentials credentials)
    : host_(host), scope_(scope), rng_(rng), credentials_(std::move(credentials)), changed_(host.loop()) {}

void Lookups::want(const std::set<VariableKey>& keys) {
  std::erase_if(followed_, [&](const auto& entry) {
    return !keys.contains(entry.first) && (entry.second->stop.request_stop(), true);
  });
  for (const VariableKey& key : keys) {
    if (!followed_.contains(key)) scope_.spawn(follow(key, followed_[key] = std::make_shared<Followed>()));
  }
}

void Lookups::vault_token_changed() {
  recalled_.clear();
  for (auto& [key, followed] : followed_) {
    if (key.source != VariableKey::Source::kVault) continue;
    followed->stop.request_stop();
    followed = std::make_shared<Followed>();
    scope_.spawn(follow(key, followed));
  }
}

Result<> Lookups::take_answer(Followed& followed, std::string_view json, std::string error) {
  KnownVariable next{.version = std::format("{:x} {}", std::hash<std::string_view>()(json), error),
                     .error = std::move(error)};
  followed.trouble.clear();
  if (next.version == followed.last.version) return {};
  STEPPE_TRY(next.value, value_of_answer(json.empty() ? "{}" : json));
  followed.last = std::move(next);
  changed_.pulse();
  return {};
}

io::Task<Result<>> Lookups::ask_catalog(const VariableKey& key, Followed& followed, uint64_t& index) {
  const std::stop_token stop = followed.stop.get_token();
  auto asking = key.source == VariableKey::Source::kNomad
                    ? host_.ask_nomad(key.path, index, stop)
                    : host_.ask_consul(key.path, index, credentials_.identity(), stop);
  STEPPE_CO_TRY(const http::Response answer, co_await std::move(asking));
  const bool answered = answer.status == 200 || answer.status == 404;
  const std::string why = answered ? ""
                                   : std::format("{}: {} {}", key.path.substr(0, key.path.find('?')), answer.status,
                                                 to_utf8(answer.body.substr(0, 200)));
  if (answer.status == 400 || answer.status == 403) STEPPE_CO_TRY_VOID(take_answer(followed, "null", why));
  const std::string* header = http::find_header(answer.headers, "X-Consul-Index");
  const uint64_t next = header == nullptr || !answered ? 0 : parse_uint(*header).value_or(0);
  index = next < index ? 0 : next;
  if (!answered) co_return Error(Code::kUnavailable, why);
  STEPPE_CO_TRY_VOID(take_answer(followed, answer.status == 200 ? std::string_view(answer.body) : "null", ""));
  co_return co_await io::sleep_for(host_.loop(), header == nullptr ? kWithoutIndex : kBetweenLookups, stop);
}

// A line for each lease. The file is in memory, so its times are of this boot.
void Lookups::note_lease(Followed& followed, const Leased& leased) {
  if (leased.lease.term == Duration::zero() || followed.stop.stop_requested()) return;
  followed.leased = leased;
  std::string text;
  for (const auto& [key, one] : followed_) {
    const std::optional<Leased>& held = one->leased;
    if (!held) continue;
    text += std::format("1 {} {} {} {} {:d} {} {}\n", base64(as_bytes(key.path)), base64(as_bytes(key.space)),
                        base64(as_bytes(held->json)), base64(as_bytes(held->lease.id)), held->lease.renewable,
                        held->lease.term.count(), held->end.ns);
  }
  credentials_.keep_leases(Secret(std::move(text)));
}

void Lookups::recall_leases(std::string_view text) {
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> words = split(line, ' ');
    if (words.size() != 8 || words[0] != "1") continue;
    const auto decoded = [&](size_t at) { return unbase64(words[at]).value_or(""); };
    const auto nanoseconds = [&](size_t at) {
      return std::clamp<int64_t>(parse_int(words[at]).value_or(0), 0, INT64_MAX / 4);
    };
    recalled_[{.space = decoded(2), .path = decoded(1), .source = VariableKey::Source::kVault}] = {
        decoded(3), {decoded(4), Duration(nanoseconds(6)), words[5] == "1"}, MonoTime{nanoseconds(7)}};
  }
}

// Returns when it is time for a new secret: the lease cannot be renewed, or has reached its longest term.
io::Task<void> Lookups::hold_lease(Leased leased, Followed& followed) {
  const std::stop_token stop = followed.stop.get_token();
  io::Loop& loop = host_.loop();
  const Duration first = leased.lease.term;
  note_lease(followed, leased);
  for (bool extends = leased.lease.renewable; extends && leased.end - loop.now() > first / 8;) {
    const Result<> slept = co_await io::sleep_for(loop, std::max(kShortestLease, (leased.end - loop.now()) / 2), stop);
    if (!slept.ok()) co_return;
    const auto renewed = co_await host_.vault()->renew_lease(credentials_.vault(), leased.lease, stop);
    if (!renewed.ok() && renewed.error().code() != Code::kUnavailable) break;
    if (!renewed.ok()) continue;
    extends = renewed->term >= first / 2;
    leased.end = loop.now() + renewed->term;
    note_lease(followed, leased);
  }
  // Tasks that began together do not all restart together.
  const Duration left = first == Duration::zero() ? kWithoutLease : leased.end - loop.now();
  (void)co_await io::sleep_for(loop, std::max(kShortestLease, left / 100 * static_cast<int64_t>(80 + rng_.below(10))),
                               stop);
}

io::Task<Result<>> Lookups::ask_vault(const VariableKey& key, Followed& followed) {
  const std::stop_token stop = followed.stop.get_token();
  if (host_.vault() == nullptr || credentials_.vault().token.empty()) {
    STEPPE_CO_TRY_VOID(take_answer(followed, "null", "the task has no Vault token: give it a vault block"));
    co_return Error(Code::kUnavailable, followed.last.error);
  }
  if (auto recalled = recalled_.extract(key)) {
    STEPPE_CO_TRY_VOID(take_answer(followed, recalled.mapped().json, ""));
    co_await hold_lease(std::move(recalled.mapped()), followed);
    co_return Result<>();
  }
  auto found = co_await host_.vault()->secret(credentials_.vault(), key.path, key.space, stop);
  if (!found.ok() && found.error().code() != Code::kUnavailable) {
    STEPPE_CO_TRY_VOID(
        take_answer(followed, "null", found.error().code() == Code::kNotFound ? "" : found.error().message()));
  }
  if (!found.ok()) co_return found.error();
  STEPPE_CO_TRY_VOID(take_answer(followed, found->json, ""));
  Leased leased{found->json, found->lease, host_.loop().now() + found->lease.term};
  co_await hold_lease(std::move(leased), followed);
  co_return Result<>();
}

io::Task<void> Lookups::follow(VariableKey key, std::shared_ptr<Followed> followed) {
  const std::stop_token stop = followed->stop.get_token();
  const std::stop_callback relay(scope_.token(), [&followed] { followed->stop.request_stop(); });
  uint64_t index = 0;
  for (int failures = 0; !stop.stop_requested();) {
    auto asking =
        key.source == VariableKey::Source::kVault ? ask_vault(key, *followed) : ask_catalog(key, *followed, index);
    const Result<> done = co_await std::move(asking);
    failures = done.ok() ? 0 : failures + 1;
    if (done.ok()) continue;
    followed->trouble = done.error().message();
    (void)co_await io::sleep_for(host_.loop(), kFirstLookupPause * (1 << std::min(failures - 1, 5)), stop);
  }
}

io::Task<Result<>> Lookups::wait_known(io::Deadline deadline) {
  for (bool waited = true;; waited = (co_await changed_.wait(deadline)).ok()) {
    const auto unknown =
        std::ranges::find_if(followed_, [](const auto& entry) { return entry.second->last.version.empty(); });
    if (unknown == followed_.end()) co_return Result<>();
    const std::string& trouble = unknown->second->trouble;
    if (!waited)
      co_return Error(Code::kUnavailable, trouble.empty() ? "no answer yet for " + unknown->first.path : trouble);
  }
}

io::Task<Result<>> Lookups::wait_changed(std::shared_ptr<const KnownVariables> known, io::Deadline deadline) {
  const auto differs = [&](const auto& entry) {
    const auto had = known->by_key.find(entry.first);
    const std::string& version = entry.second->last.version;
    return !version.empty() && (had == known->by_key.end() || had->second.version != version);
  };
  while (std::ranges::none_of(followed_, differs)) STEPPE_CO_TRY_VOID(co_await changed_.wait(deadline));
  co_return Result<>();
}

void Lookups::copy_to(KnownVariables& known) const {
  for (const auto& [key, followed] : followed_) {
    if (!followed->last.version.empty()) known.by_key[key] = followed->last;
  }
}

}  // namespace steppe::client

#include "agent/client/task_sources/lookups.h"

#include <algorithm>
#include <format>

#include "agent/client/task_sources/kept_values.h"
#include "agent/client/templates/template_lookups.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kBetweenLookups = std::chrono::milliseconds(10), kWithoutIndex = std::chrono::seconds(15);
constexpr io::Backoff::Steps kLookupBackoff{std::chrono::milliseconds(250), std::chrono::seconds(8)};

}  // namespace

Lookups::Lookups(const TaskHookContext& context, CatalogReader* catalog, TaskIdentities& identities,
                 VaultSecrets& vault)
    : context_(context), catalog_(catalog), identities_(identities), vault_(vault), changed_(context.loop) {
  vault_.on_new_token = [this] { read_vault_again(); };
}

void Lookups::begin(const Dependency& dependency) {
  const auto followed = std::make_shared<Followed>();
  followed->is_kept = std::holds_alternative<KeyRead>(dependency) || stores_values(context_.task.input());
  followed_[dependency] = followed;
  context_.scope.spawn(follow(dependency, followed));
}

void Lookups::want(const std::set<Dependency>& dependencies) {
  const auto unwanted = [&](const auto& entry) { return !dependencies.contains(entry.first); };
  for (const auto& entry : followed_) {
    if (unwanted(entry)) entry.second->stop.request_stop();
  }
  std::erase_if(followed_, unwanted);

  for (const Dependency& dependency : dependencies) {
    if (!followed_.contains(dependency)) begin(dependency);
  }
}

void Lookups::read_vault_again() {
  for (const auto& [dependency, followed] : followed_) {
    if (!std::holds_alternative<VaultRequest>(dependency)) continue;
    followed->stop.request_stop();
    begin(dependency);
  }
}

Result<> Lookups::take_answer(Followed& followed, std::string_view json, std::string refusal, bool recalled) {
  KnownVariable next{.version = std::format("{:x} {} {}", std::hash<std::string_view>()(json), refusal, recalled),
                     .error = std::move(refusal),
                     .recalled = recalled};
  followed.trouble.clear();
  if (next.version == followed.last.version) return {};

  STEPPE_TRY(next.value, value_of_answer(json.empty() ? "{}" : json));
  if (followed.is_kept) next.encoded = Secret(std::string(json.empty() ? "{}" : json));
  followed.last = std::move(next);
  changed_.pulse();
  return {};
}

io::Task<Result<CatalogAnswer>> Lookups::read_catalog(const Dependency& dependency, const Followed& followed) {
  const std::stop_token stop = followed.stop.get_token();
  if (catalog_ == nullptr) co_return Error(Code::kInvalid, "this client has no service catalogue");
  if (const auto* query = std::get_if<CatalogQuery>(&dependency)) {
    CatalogQuery own = *query;
    own.asker = context_.task.input().alloc->namespace_();
    co_return co_await catalog_->read_catalog(std::move(own), followed.index, stop);
  }
  if (const auto* query = std::get_if<NomadServiceQuery>(&dependency))
    co_return co_await catalog_->read_services(*query, followed.index, stop);

  Result<Secret> identity = Secret();
  if (catalog_->takes_identities()) identity = co_await identities_.own(stop);
  if (!identity.ok()) co_return Error(Code::kUnavailable, identity.error().message());
  co_return co_await catalog_->read_keys(std::get<KeyRead>(dependency), *identity, followed.index, stop);
}

io::Task<Result<>> Lookups::ask_catalog(const Dependency& dependency, Followed& followed) {
  const Result<CatalogAnswer> answer = co_await read_catalog(dependency, followed);
  // An index that falls is of other servers.
  followed.index = answer.ok() && answer->index >= followed.index ? answer->index : 0;

  if (!answer.ok()) {
    const Error error = answer.error().wrap(describe(dependency));
    if (error.code() == Code::kDenied || error.code() == Code::kInvalid) {
      STEPPE_CO_TRY_VOID(take_answer(followed, "null", error.message()));
      followed.last.denied = error.code() == Code::kDenied;
    }
    co_return error;
  }

  STEPPE_CO_TRY_VOID(take_answer(followed, answer->json, "", answer->recalled));
  const Duration pause = answer->index == 0 ? kWithoutIndex : kBetweenLookups;
  co_return co_await io::sleep_for(context_.loop, pause, followed.stop.get_token());
}

io::Task<Result<>> Lookups::ask_vault(const VaultRequest& request, Followed& followed) {
  const std::stop_token stop = followed.stop.get_token();
  Result<VaultSecrets::Leased> found = co_await vault_.read(request, stop);
  if (!found.ok()) {
    const Error& error = found.error();
    if (error.code() != Code::kUnavailable)
      STEPPE_CO_TRY_VOID(take_answer(followed, "null", error.code() == Code::kNotFound ? "" : error.message()));
    co_return error;
  }

  STEPPE_CO_TRY_VOID(take_answer(followed, found->json));
  co_await vault_.hold(request, *std::move(found), stop);
  co_return Result<>();
}

io::Task<void> Lookups::follow(Dependency dependency, std::shared_ptr<Followed> followed) {
  const std::stop_token stop = followed->stop.get_token();
  const std::stop_callback relay(context_.scope.token(), [&followed] { followed->stop.request_stop(); });
  const auto* request = std::get_if<VaultRequest>(&dependency);

  io::Backoff backoff(context_.loop, context_.rng, kLookupBackoff);
  while (!stop.stop_requested()) {
    io::Task<Result<>> asking =
        request != nullptr ? ask_vault(*request, *followed) : ask_catalog(dependency, *followed);
    const Result<> done = co_await std::move(asking);
    if (done.ok()) {
      backoff.reset();
      continue;
    }

    followed->trouble = done.error().message();
    if (backoff.worth_logging() && !stop.stop_requested())
      context_.logger.warn("a lookup of the task keeps failing", {{"error", done.error()}});
    (void)co_await backoff.wait(stop);
  }
}

io::Task<Result<>> Lookups::wait_known(io::Deadline deadline) {
  const auto is_unknown = [](const auto& entry) { return entry.second->last.version.empty(); };
  Result<> waited;
  while (waited.ok() && std::ranges::any_of(followed_, is_unknown)) waited = co_await changed_.wait(deadline);

  const auto unknown = std::ranges::find_if(followed_, is_unknown);
  if (unknown == followed_.end()) co_return Result<>();

  const std::string& trouble = unknown->second->trouble;
  co_return Error(Code::kUnavailable, trouble.empty() ? "no answer yet for " + describe(unknown->first) : trouble);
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
  for (const auto& [dependency, followed] : followed_) {
    if (!followed->last.version.empty()) known.by_key[dependency] = followed->last;
  }
}

}  // namespace steppe::client

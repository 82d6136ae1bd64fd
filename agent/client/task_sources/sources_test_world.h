#pragma once

#include <format>

#include "agent/client/hooks/hook_test_world.h"
#include "agent/client/task_sources/task_sources.h"
#include "agent/schema/tenancy.pb.h"

// The servers, the catalogue and Vault, in memory.
namespace steppe::client::test {

class FakeServers final : public WorkloadLink {
 public:
  explicit FakeServers(io::Loop& loop) : changed_(loop) {}

  void put(const std::string& path, const std::string& value, const std::string& item = "value") {
    schema::VariablesFound& found = variables_[path] = {};
    schema::Variable& variable = *found.add_variables();
    variable.set_path(path);
    variable.set_modify_time(static_cast<int64_t>(++index_));
    (*variable.mutable_items())[item] = value;
    changed_.pulse();
  }

  void deny(const std::string& path) {
    (variables_[path] = {}).set_denied(true);
    ++index_;
    changed_.pulse();
  }

  io::Task<Result<std::vector<Secret>>> sign_identities(Signing what, io::Deadline) override {
    if (!answer.ok()) co_return answer.error();
    std::vector<Secret> tokens;
    tokens.reserve(what.names.size());
    for (const std::string& name : what.names) tokens.emplace_back(std::format("{}-{}", name, ++signed_count));
    co_return tokens;
  }

  io::Task<Result<KnownVariables>> watch_variables(Secret, std::vector<VariableRead> keys, uint64_t min_index,
                                                   io::Deadline deadline) override {
    while (index_ <= min_index) STEPPE_CO_TRY_VOID(co_await changed_.wait(deadline));
    if (!answer.ok()) co_return answer.error();

    KnownVariables known{.index = index_};
    for (const VariableRead& key : keys) known.by_key[key] = KnownVariable::of(key, variables_[key.path]);
    co_return known;
  }

  Result<> answer;
  int signed_count = 0;

 private:
  std::map<std::string, schema::VariablesFound> variables_;
  uint64_t index_ = 1;
  io::Event changed_;
};

// Has one key, whatever its name.
class FakeCatalog final : public CatalogReader {
 public:
  explicit FakeCatalog(io::Loop& loop) : changed_(loop) {}

  void put(const std::string& value) {
    json_ = std::format(R"([{{"Key":"port","Value":"{}"}}])", base64(as_bytes(value)));
    ++index_;
    changed_.pulse();
  }

  io::Task<Result<CatalogAnswer>> read_keys(KeyRead, Secret, uint64_t seen, std::stop_token stop) override {
    ++readers;
    Result<> waited;
    while (waited.ok() && index_ <= seen) waited = co_await changed_.wait({.stop = stop});
    --readers;

    if (!waited.ok()) co_return waited.error();
    co_return CatalogAnswer{json_, index_};
  }

  io::Task<Result<CatalogAnswer>> read_catalog(CatalogQuery, uint64_t, std::stop_token) override {
    co_return Error(Code::kUnavailable, "the catalogue is away");
  }
  io::Task<Result<CatalogAnswer>> read_services(NomadServiceQuery, uint64_t, std::stop_token) override {
    co_return Error(Code::kUnavailable, "the catalogue is away");
  }
  bool takes_identities() const override { return acls; }
  uint16_t consul_port() const override { return 8500; }

  bool acls = false;
  int readers = 0;  // that wait now

 private:
  std::string json_ = "null";
  uint64_t index_ = 1;
  io::Event changed_;
};

// Its tokens and leases expire unless they are renewed. Each read of a secret makes new credentials.
class FakeVault final : public providers::Vault {
 public:
  static constexpr Duration kTerm = 60s;

  explicit FakeVault(io::Loop& loop) : loop_(loop) {}

  bool is_valid(const std::string& token_or_lease) const {
    const auto found = ends_.find(token_or_lease);
    return found != ends_.end() && loop_.now() < found->second;
  }
  void expire(const std::string& token_or_lease) { ends_.erase(token_or_lease); }

  const std::string& default_namespace() const override { return namespace_; }
  io::Task<Result<std::string>> version(std::stop_token) override { co_return std::string("1.0.0"); }

  io::Task<Result<Login>> login(Secret, std::string, std::string space, std::stop_token) override {
    if (!answer.ok()) co_return answer.error();
    const std::string token = std::format("token-{}", ++logins);
    co_return Login{{Secret(token), std::move(space)}, grant(token)};
  }

  io::Task<Result<providers::VaultLease>> renew_token(Session session, std::stop_token) override {
    co_return extend(session.token.reveal());
  }

  io::Task<Result<>> revoke_token(Session session, std::stop_token) override {
    expire(session.token.reveal());
    co_return Result<>();
  }

  io::Task<Result<Found>> secret(Session session, std::string, std::string, std::stop_token) override {
    if (!is_valid(session.token.reveal())) co_return Error(Code::kDenied, "permission denied");
    ++reads;
    co_return Found{std::format(R"({{"data":{{"user":"user-{}"}}}})", reads), grant(std::format("lease-{}", reads))};
  }

  io::Task<Result<providers::VaultLease>> renew_lease(Session, Found held, std::stop_token) override {
    co_return extend(held.lease.id);
  }

  Result<> answer;
  bool renewable = true;
  int logins = 0, reads = 0;

 private:
  providers::VaultLease grant(const std::string& id) {
    ends_[id] = loop_.now() + kTerm;
    return {id, kTerm, renewable};
  }

  Result<providers::VaultLease> extend(const std::string& id) {
    if (!answer.ok()) return answer.error();
    if (!renewable) return Error(Code::kInvalid, "it cannot be renewed");
    if (!is_valid(id)) return Error(Code::kDenied, "permission denied");
    return grant(id);
  }

  io::Loop& loop_;
  std::string namespace_;
  std::map<std::string, MonoTime> ends_;
};

class SourcesWorld : public TaskHookWorld {
 protected:
  std::shared_ptr<TaskSources> new_sources(const TaskHookContext& context) {
    return std::make_shared<TaskSources>(context, TaskSources::Providers{&servers_, &catalog_, &vault_});
  }

  FakeServers servers_{loop_};
  FakeCatalog catalog_{loop_};
  FakeVault vault_{loop_};
  const Error away_{Code::kUnavailable, "connection refused"};
};

}  // namespace steppe::client::test

#include "agent/server/services/key_operations.h"
#include "agent/endpoint/denial.h"

#include <algorithm>
#include <cctype>
#include <format>

namespace steppe::server {
namespace {

using endpoint::Outcome;
using endpoint::VariableAccess;
using schema::KvOperation;
using schema::KvPair;

constexpr size_t kLongestKey = 1024, kLargestValue = 512 << 10, kMostKeysRead = 100'000;
constexpr int kMostOperations = 128;

class KeyTransaction {
 public:
  KeyTransaction(const schema::KvTransactRequest& request, const KeyRules& rules, KeyDraft& draft,
                 schema::KvTransactReply& reply)
      : request_(request), rules_(rules), draft_(draft), reply_(reply) {}

  Outcome<> run() {
    for (; position_ < request_.operations_size(); ++position_) STEPPE_TRY_VOID(step(request_.operations(position_)));
    return {};
  }

 private:
  struct Verb {
    std::string_view name;
    VariableAccess access;
    Outcome<> (KeyTransaction::*run)(const KvOperation&);
  };

  Outcome<> step(const KvOperation& op) {
    static constexpr Verb kVerbs[] = {{"set", VariableAccess::kWrite, &KeyTransaction::set},
                                      {"cas", VariableAccess::kWrite, &KeyTransaction::compare_and_set},
                                      {"lock", VariableAccess::kWrite, &KeyTransaction::lock},
                                      {"unlock", VariableAccess::kWrite, &KeyTransaction::unlock},
                                      {"get", VariableAccess::kRead, &KeyTransaction::get},
                                      {"get-or-empty", VariableAccess::kRead, &KeyTransaction::get_or_empty},
                                      {"get-tree", VariableAccess::kRead, &KeyTransaction::get_tree},
                                      {"check-index", VariableAccess::kRead, &KeyTransaction::check_index},
                                      {"check-session", VariableAccess::kRead, &KeyTransaction::check_session},
                                      {"check-not-exists", VariableAccess::kRead, &KeyTransaction::check_absent},
                                      {"delete", VariableAccess::kDestroy, &KeyTransaction::erase},
                                      {"delete-cas", VariableAccess::kDestroy, &KeyTransaction::compare_and_erase},
                                      {"delete-tree", VariableAccess::kDestroy, &KeyTransaction::erase_tree}};
    const auto* verb = std::ranges::find(kVerbs, op.verb(), &Verb::name);
    if (verb == std::end(kVerbs)) return refuse(std::format("unknown KV verb \"{}\"", op.verb()));

    if (!demand_key(rules_.who, verb->access, op.key()))
      return endpoint::denied(rules_.who, endpoint::lack_of_key(verb->access, op.key()));
    if (op.key().empty() && !verb->name.ends_with("-tree")) return endpoint::bad_request("Missing key name");
    if (op.key().size() > kLongestKey || op.key().contains('\0'))
      return endpoint::bad_request("a key has at most 1024 bytes, and no zero byte");
    if (op.value().size() > kLargestValue) return endpoint::too_large("Value exceeds 524288 byte limit");

    STEPPE_TRY_VOID((this->*verb->run)(op));
    if (draft_.changed_keys() <= KeyDraft::kMostKeys) return {};
    return endpoint::too_large("a transaction changes at most 1750 keys: use DELETE /v1/kv/PREFIX?recurse");
  }

  Outcome<> refuse(std::string what) {
    schema::TxnError& error = *reply_.add_errors();
    error.set_op_index(position_);
    error.set_what(std::move(what));
    return {};
  }

  Outcome<> show(KvPair pair) {
    shown_bytes_ += pair.ByteSizeLong();
    if (shown_bytes_ > kLargestKvReply) return endpoint::too_large("a transaction reads at most 7 MiB");
    *reply_.add_results()->mutable_kv() = std::move(pair);
    return {};
  }

  Outcome<> show_with_value(const std::string& key) {
    STEPPE_TRY(KvPair pair, draft_.open(key));
    return show(std::move(pair));
  }

  // The indexes of a key that does not exist are 0.
  KvPair current(const KvOperation& op) {
    KvPair pair = draft_.describe(op.key()).value_or(KvPair());
    pair.set_key(op.key());
    return pair;
  }

  Outcome<> store(const KvOperation& op, KvPair pair) {
    pair.set_flags(op.flags());
    pair.set_value(op.value());
    draft_.put(std::move(pair));
    return show(current(op));
  }

  // Locks are advisory: a write leaves the holder as it is.
  Outcome<> set(const KvOperation& op) { return store(op, current(op)); }

  Outcome<> compare_and_set(const KvOperation& op) {
    if (current(op).modify_index() == op.index()) return set(op);
    return refuse(std::format("failed to set key \"{}\", index is stale", op.key()));
  }

  Outcome<> lock(const KvOperation& op) {
    if (!live_session(draft_.rows(), op.session())) {
      std::string what = std::format("invalid session \"{}\"", op.session());
      if (request_.from_url()) return endpoint::rpc_error(std::move(what));
      return refuse(std::move(what));
    }

    KvPair pair = current(op);
    if (pair.session() == op.session()) return set(op);
    if (!pair.session().empty())
      return refuse(std::format("failed to lock key \"{}\", lock is already held", op.key()));
    if (rules_.in_lock_delay(op.key()))
      return refuse(std::format("failed to lock key \"{}\" due to lock delay", op.key()));

    pair.set_session(op.session());
    pair.set_lock_index(pair.lock_index() + 1);
    return store(op, std::move(pair));
  }

  Outcome<> unlock(const KvOperation& op) {
    KvPair pair = current(op);
    if (op.session().empty() || pair.session() != op.session()) {
      return refuse(
          std::format("failed to unlock key \"{}\", lock isn't held, or is held by another session", op.key()));
    }

    pair.clear_session();
    return store(op, std::move(pair));
  }

  Outcome<> get(const KvOperation& op) {
    if (draft_.describe(op.key())) return show_with_value(op.key());
    return refuse(std::format("key \"{}\" doesn't exist", op.key()));
  }

  Outcome<> get_or_empty(const KvOperation& op) {
    return draft_.describe(op.key()) ? show_with_value(op.key()) : show(current(op));
  }

  Outcome<> get_tree(const KvOperation& op) {
    for (const std::string& key : draft_.keys_below(op.key(), kMostKeysRead + 1)) {
      if (++keys_read_ > kMostKeysRead) return endpoint::too_large("a transaction reads at most 100000 keys");
      if (allows_key(rules_.who, VariableAccess::kRead, key)) STEPPE_TRY_VOID(show_with_value(key));
      else note_hidden_key(rules_.who, VariableAccess::kRead, op.key(), key);
    }
    return {};
  }

  Outcome<> check_index(const KvOperation& op) {
    const std::optional<KvPair> pair = draft_.describe(op.key());
    if (!pair) return refuse(std::format("failed to check index, key \"{}\" doesn't exist", op.key()));
    if (pair->modify_index() == op.index()) return show(*pair);
    return refuse(std::format("failed index check for key \"{}\", current modify index {} != {}", op.key(),
                              pair->modify_index(), op.index()));
  }

  Outcome<> check_session(const KvOperation& op) {
    const std::optional<KvPair> pair = draft_.describe(op.key());
    if (!pair) return refuse(std::format("failed to check session, key \"{}\" doesn't exist", op.key()));
    if (pair->session() == op.session()) return show(*pair);
    return refuse(std::format(R"(failed session check for key "{}", current session "{}" != "{}")", op.key(),
                              pair->session(), op.session()));
  }

  Outcome<> check_absent(const KvOperation& op) {
    if (draft_.describe(op.key())) return refuse(std::format("key \"{}\" exists", op.key()));
    return {};
  }

  Outcome<> erase(const KvOperation& op) {
    draft_.erase(op.key());
    return {};
  }

  Outcome<> compare_and_erase(const KvOperation& op) {
    const std::optional<KvPair> pair = draft_.describe(op.key());
    if (!pair || pair->modify_index() == op.index()) return erase(op);
    return refuse(std::format("failed to delete key \"{}\", index is stale", op.key()));
  }

  Outcome<> erase_tree(const KvOperation& op) {
    for (const std::string& key : draft_.keys_below(op.key(), KeyDraft::kMostKeys + 1)) {
      if (!allows_key(rules_.who, VariableAccess::kDestroy, key))
        return endpoint::denied(rules_.who, endpoint::lack_of_key(VariableAccess::kDestroy, op.key() + "*"));
      draft_.erase(key);
    }
    return {};
  }

  const schema::KvTransactRequest& request_;
  const KeyRules& rules_;
  KeyDraft& draft_;
  schema::KvTransactReply& reply_;
  int position_ = 0;
  size_t shown_bytes_ = 0, keys_read_ = 0;
};

}  // namespace

bool allows_key(const endpoint::Identity& who, VariableAccess access, std::string_view key) {
  return who.allows_variable(access, "default", std::format("kv:{}", key));
}

bool demand_key(const endpoint::Identity& who, VariableAccess access, std::string_view key) {
  return who.demand_variable(access, "default", std::format("kv:{}", key));
}

// "site" means the folder, although it also matches "site2/name". A prefix such as "site-" is meant as it is.
void note_hidden_key(const endpoint::Identity& who, VariableAccess access, const std::string& prefix,
                     std::string_view hidden) {
  if (who.workload() == nullptr) return;

  const bool names_folder = !prefix.empty() && std::isalnum(static_cast<unsigned char>(prefix.back())) != 0;
  const std::string meant = names_folder ? prefix + "/" : prefix;
  if (hidden.starts_with(meant)) who.note_denied({endpoint::Right::Kind::kPrefix, "default", "kv:" + meant, access});
}

Outcome<> run_operations(const schema::KvTransactRequest& request, const KeyRules& rules, KeyDraft& draft,
                         schema::KvTransactReply& reply) {
  if (request.operations_size() > kMostOperations) {
    return endpoint::too_large(
        std::format("Transaction contains too many operations ({} > {})", request.operations_size(), kMostOperations));
  }

  reply.Clear();
  STEPPE_TRY_VOID(KeyTransaction(request, rules, draft, reply).run());
  if (reply.errors().empty()) return {};

  reply.clear_results();
  draft.discard();
  return {};
}

}  // namespace steppe::server

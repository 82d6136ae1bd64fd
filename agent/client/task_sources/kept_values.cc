#include "agent/client/task_sources/kept_values.h"

#include <algorithm>

#include "agent/client/templates/template_lookups.h"
#include "agent/model/edge.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "init/frame/frame.h"

namespace steppe::client {
namespace {

constexpr uint16_t kValuesVersion = 1;
constexpr Bytes kLargestValuesFile = Bytes::mib(4);
constexpr uint64_t kShareOfSecrets = 8;  // the file takes at most one part in so many of the free room

// A template with `once`, or one that has not been rendered yet, needs values that nobody follows at the moment.
constexpr size_t kMostUnwantedValues = 256;

// The fields that a frame has say what was read. A variable's answer is a VariablesFound, and all others are JSON.
enum ValueField : uint16_t {
  kValueNamespace = 1,
  kValuePath,
  kValueIsList,
  kValueAnswer,
  kValueVaultBody,
  kValueSubject,
  kValueTag,
  kValueDatacenter,
  kValueServiceNamespace,
  kValueChoiceCount,
  kValueChoiceKey,
};

void add_dependency(const Dependency& dependency, frame::Builder& frame) {
  if (const auto* key = std::get_if<KeyRead>(&dependency)) {
    frame.text(kValuePath, key->key).integer(kValueIsList, key->recurse ? 1 : 0);
  } else if (const auto* variable = std::get_if<VariableRead>(&dependency)) {
    frame.text(kValueNamespace, variable->namespace_name);
    frame.text(kValuePath, variable->path).integer(kValueIsList, variable->list ? 1 : 0);
  } else if (const auto* request = std::get_if<VaultRequest>(&dependency)) {
    frame.text(kValuePath, request->target).text(kValueVaultBody, request->body);
  } else if (const auto* query = std::get_if<CatalogQuery>(&dependency)) {
    frame.text(kValuePath, query->name).integer(kValueSubject, static_cast<int64_t>(query->subject));
    frame.text(kValueTag, query->tag).text(kValueDatacenter, query->datacenter);
  } else {
    const auto& service = std::get<NomadServiceQuery>(dependency);
    frame.text(kValuePath, service.name).text(kValueServiceNamespace, service.namespace_name);
    if (!service.choice) return;
    frame.integer(kValueChoiceCount, static_cast<int64_t>(service.choice->count));
    frame.text(kValueChoiceKey, service.choice->key);
  }
}

Dependency dependency_in(const frame::Message& frame) {
  const auto text = [&](ValueField field) { return std::string(frame.text(field)); };
  const bool is_list = frame.integer(kValueIsList) != 0;

  if (frame.has(kValueNamespace)) return VariableRead{text(kValueNamespace), text(kValuePath), is_list};
  if (frame.has(kValueVaultBody)) return VaultRequest{text(kValuePath), text(kValueVaultBody)};
  if (frame.has(kValueSubject)) {
    const auto subject = static_cast<CatalogQuery::Subject>(frame.integer(kValueSubject));
    return CatalogQuery{subject, text(kValuePath), text(kValueTag), text(kValueDatacenter)};
  }
  if (!frame.has(kValueServiceNamespace)) return KeyRead{text(kValuePath), is_list};

  NomadServiceQuery service{text(kValueServiceNamespace), text(kValuePath)};
  if (frame.has(kValueChoiceCount))
    service.choice =
        NomadServiceQuery::Choice{static_cast<uint64_t>(frame.integer(kValueChoiceCount)), text(kValueChoiceKey)};
  return service;
}

Result<ValuesByKey::value_type> value_in(const frame::Message& frame) {
  const Dependency dependency = dependency_in(frame);
  const std::string answer(frame.text(kValueAnswer));
  const auto* variable = std::get_if<VariableRead>(&dependency);
  if (variable == nullptr) {
    KnownVariable other{.encoded = Secret(answer)};
    STEPPE_TRY(other.value, value_of_answer(answer));
    return ValuesByKey::value_type(dependency, std::move(other));
  }

  schema::VariablesFound found;
  if (!found.ParseFromString(answer)) return {Code::kCorrupt, "a variable cannot be read"};
  return ValuesByKey::value_type(dependency, KnownVariable::of(*variable, found));
}

bool is_of_node(const ValuesByKey::value_type& one) {
  const auto* variable = std::get_if<VariableRead>(&one.first);
  return variable != nullptr && !variable->list && variable->path.starts_with("nomad/nodes/") && !one.second.denied;
}

NodeValues::key_type key_of_task(const TaskInput& input) {
  return {input.alloc->namespace_(), input.alloc->job_id(), input.name()};
}

bool is_unset_of_node(const ValuesByKey::value_type& one) { return is_of_node(one) && one.second.value.is_nil(); }

}  // namespace

bool stores_values(const TaskInput& input) {
  const schema::Job& job = input.alloc->job();
  const schema::TaskGroup* group = model::find_group(job, input.alloc->task_group());
  const bool is_asked_for = group != nullptr && job_settings::kOffline.of(job, *group).is_on();
  return (is_asked_for || model::is_edge(*input.node)) && (job.type() == "service" || job.type() == "system");
}

std::string encode_values(const ValuesByKey& values) {
  std::string bytes;
  for (const auto& [dependency, value] : values) {
    const bool has_answer = !value.encoded.empty() || std::holds_alternative<VariableRead>(dependency);
    if (!has_answer || value.denied || !value.error.empty()) continue;

    frame::Builder frame(frame::kTemplateValue, kValuesVersion);
    add_dependency(dependency, frame);
    bytes += frame.text(kValueAnswer, value.encoded.reveal()).finish();
  }
  return bytes;
}

Result<ValuesByKey> decode_values(std::string_view bytes) {
  ValuesByKey values;
  while (!bytes.empty()) {
    STEPPE_TRY(const frame::Message frame,
               frame::decode(as_bytes(bytes), frame::kTemplateValue, kValuesVersion, kLargestValuesFile.count));
    STEPPE_TRY(ValuesByKey::value_type value, value_in(frame));
    value.second.version = "recalled";
    value.second.recalled = true;

    values.insert(std::move(value));
    bytes.remove_prefix(frame.size());
  }
  return values;
}

io::Task<ValuesByKey> KeptValues::read(const char* name, size_t& hash) {
  const TaskFile file{context_.task.input().name(), name};
  const Result<std::string> bytes = co_await context_.files.read(file, kLargestValuesFile);
  if (!bytes.ok()) co_return ValuesByKey();
  hash = std::hash<std::string>()(*bytes);

  Result<ValuesByKey> values = decode_values(*bytes);
  if (!values.ok()) context_.logger.warn("the kept keys and variables are not used", {{"error", values.error()}});
  co_return values.ok() ? *std::move(values) : ValuesByKey();
}

io::Task<void> KeptValues::load() {
  const Result<io::Permits::Held> turn = co_await loading_.take();
  if (std::exchange(loaded_, true)) co_return;

  on_disk_ = stores_values(context_.task.input());
  stored_ = co_await read(kStoredFile, stored_hash_);
  if (on_disk_ && of_node_ != nullptr) {
    ValuesByKey& shared = (*of_node_)[key_of_task(context_.task.input())];
    std::ranges::copy_if(stored_, std::inserter(shared, shared.end()), is_of_node);
    stored_.insert(shared.begin(), shared.end());
  }
  if (on_disk_) co_return;

  std::erase_if(stored_, [](const auto& one) { return !is_unset_of_node(one); });
  recalled_ = co_await read(kFile, saved_hash_);
  has_saved_ = saved_hash_ != std::hash<std::string>()("");
}

bool KeptValues::fill_in(KnownVariables& known, const std::set<Dependency>& wanted) {
  bool complete = true, recalls = false;
  for (const Dependency& dependency : wanted) {
    if (const auto kept = recalled_.find(dependency); kept != recalled_.end()) {
      const bool unconfirmed = known.by_key.insert(*kept).first->second.recalled;
      if (unconfirmed) recalls = true;
      else recalled_.erase(kept);
    }
    if (const auto stored = stored_.find(dependency); stored != stored_.end()) known.by_key.insert(*stored);
    complete = complete && known.by_key.contains(dependency);
  }
  return complete && recalls;
}

bool KeptValues::fall_back(KnownVariables& known, const std::set<Dependency>& wanted) const {
  known.by_key.insert(stored_.begin(), stored_.end());
  const auto is_there = [&](const Dependency& one) {
    return on_disk_ ? known.by_key.contains(one) : stored_.contains(one);
  };
  return (on_disk_ || !stored_.empty()) && std::ranges::all_of(wanted, is_there);
}

void KeptValues::share_stored() {
  if (!on_disk_ || of_node_ == nullptr) return;
  for (const auto& one : stored_) {
    if (is_of_node(one) && !one.second.recalled)
      (*of_node_)[key_of_task(context_.task.input())].insert_or_assign(one.first, one.second);
  }
}

io::Task<void> KeptValues::store(const KnownVariables& known, const std::set<Dependency>& wanted) {
  for (const auto& [dependency, value] : known.by_key) {
    if (wanted.contains(dependency)) stored_[dependency] = value;
  }

  share_stored();

  std::string bytes = encode_values(stored_);
  if (stored_.size() > wanted.size() + kMostUnwantedValues || bytes.size() > kLargestValuesFile.count) {
    std::erase_if(stored_, [&](const auto& value) { return !wanted.contains(value.first); });
    bytes = encode_values(stored_);
  }
  const size_t hash = std::hash<std::string>()(bytes);
  if (std::exchange(stored_hash_, hash) == hash) co_return;

  if (bytes.size() > kLargestValuesFile.count) {
    context_.task.emit_event(setup_message("The task reads more than 4 MiB of values, so it cannot start offline"));
    bytes.clear();
  }
  const TaskFile file{context_.task.input().name(), kStoredFile};
  const Result<> written = co_await context_.files.store(file, Secret(std::move(bytes)));
  if (written.ok()) co_return;

  stored_hash_ = 0;
  context_.logger.warn("values are not stored for a start without servers", {{"error", written.error()}});
}

io::Task<void> KeptValues::store_unset(const KnownVariables& known, const std::set<Dependency>& wanted) {
  KnownVariables unset;
  for (const auto& one : known.by_key) {
    if (is_unset_of_node(one)) unset.by_key.insert(one);
    else stored_.erase(one.first);
  }
  co_await store(unset, wanted);
}

io::Task<void> KeptValues::save(std::shared_ptr<const KnownVariables> known, std::set<Dependency> wanted) {
  if (on_disk_) co_return co_await store(*known, wanted);
  co_await store_unset(*known, wanted);

  ValuesByKey values = recalled_;  // a template that has not been rendered yet may want them
  for (const auto& value : known->by_key) {
    if (wanted.contains(value.first)) values.insert(value);
  }
  std::string bytes = encode_values(values);
  const size_t hash = std::hash<std::string>()(bytes);
  if (std::exchange(saved_hash_, hash) == hash) co_return;

  const TaskFile secrets{context_.task.input().name(), "secrets"}, file{secrets.directory, kFile};
  const uint64_t room = co_await context_.files.room_in_memory(secrets);
  if (bytes.size() > std::min(room / kShareOfSecrets, kLargestValuesFile.count)) bytes.clear();
  if (!std::exchange(has_saved_, !bytes.empty()) && bytes.empty()) co_return;

  const Result<bool> written = co_await context_.files.write(file, Secret(std::move(bytes)), {.mode = 0600});
  if (!written.ok()) context_.logger.warn("keys and variables are not kept", {{"error", written.error()}});
}

}  // namespace steppe::client

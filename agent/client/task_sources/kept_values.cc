#include "agent/client/task_sources/kept_values.h"

#include "agent/client/templates/template_lookups.h"
#include "agent/schema/tenancy.pb.h"
#include "init/frame/frame.h"

namespace steppe::client {
namespace {

constexpr uint16_t kValuesVersion = 1;
constexpr Bytes kLargestValuesFile = Bytes::mib(4);
constexpr uint64_t kShareOfSecrets = 8;  // the file takes at most one part in so many of the free room

// A variable has a namespace, and its answer is a VariablesFound. A key's answer is JSON.
enum ValueField : uint16_t { kValueNamespace = 1, kValuePath, kValueIsList, kValueAnswer };

Result<ValuesByKey::value_type> value_in(const frame::Message& frame) {
  const std::string path(frame.text(kValuePath)), answer(frame.text(kValueAnswer));
  const bool is_list = frame.integer(kValueIsList) != 0;
  if (!frame.has(kValueNamespace)) {
    KnownVariable key{.encoded = Secret(answer)};
    STEPPE_TRY(key.value, value_of_answer(answer));
    return ValuesByKey::value_type(KeyRead{path, is_list}, std::move(key));
  }

  schema::VariablesFound found;
  if (!found.ParseFromString(answer)) return {Code::kCorrupt, "a variable cannot be read"};
  const VariableRead read{std::string(frame.text(kValueNamespace)), path, is_list};
  return ValuesByKey::value_type(read, KnownVariable::of(read, found));
}

}  // namespace

std::string encode_values(const ValuesByKey& values) {
  std::string bytes;
  for (const auto& [dependency, value] : values) {
    const auto* key = std::get_if<KeyRead>(&dependency);
    const auto* variable = std::get_if<VariableRead>(&dependency);
    if ((key == nullptr && variable == nullptr) || value.denied || !value.error.empty()) continue;

    frame::Builder frame(frame::kTemplateValue, kValuesVersion);
    if (key != nullptr) {
      frame.text(kValuePath, key->key).integer(kValueIsList, key->recurse ? 1 : 0);
    } else {
      frame.text(kValueNamespace, variable->namespace_name);
      frame.text(kValuePath, variable->path).integer(kValueIsList, variable->list ? 1 : 0);
    }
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

io::Task<void> KeptValues::load() {
  if (std::exchange(loaded_, true)) co_return;

  const TaskFile file{context_.task.input().name(), kFile};
  const Result<std::string> bytes = co_await context_.files.read(file, kLargestValuesFile);
  if (!bytes.ok()) co_return;
  saved_hash_ = std::hash<std::string>()(*bytes);
  saved_size_ = bytes->size();

  Result<ValuesByKey> values = decode_values(*bytes);
  if (values.ok()) recalled_ = *std::move(values);
  else context_.logger.warn("the kept keys and variables are not used", {{"error", values.error()}});
}

bool KeptValues::fill_in(KnownVariables& known, const std::set<Dependency>& wanted) {
  bool complete = true, recalls = false;
  for (const Dependency& dependency : wanted) {
    if (const auto kept = recalled_.find(dependency); kept != recalled_.end()) {
      const bool unconfirmed = known.by_key.insert(*kept).first->second.recalled;
      if (unconfirmed) recalls = true;
      else recalled_.erase(kept);
    }
    complete = complete && known.by_key.contains(dependency);
  }
  return complete && recalls;
}

io::Task<void> KeptValues::save(std::shared_ptr<const KnownVariables> known, std::set<Dependency> wanted) {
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
  if (std::exchange(saved_size_, bytes.size()) == 0 && bytes.empty()) co_return;

  const Result<bool> written = co_await context_.files.write(file, Secret(std::move(bytes)), {.mode = 0600});
  if (!written.ok()) context_.logger.warn("keys and variables are not kept", {{"error", written.error()}});
}

}  // namespace steppe::client

#include "agent/client/templates/template_lookups.h"

#include <algorithm>
#include <format>

#include "agent/lib/gotemplate/format.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/json/reader.h"
#include "init/json/writer.h"

namespace steppe::client {
namespace {

using gotemplate::List;
using gotemplate::Record;
using gotemplate::Value;
using Subject = CatalogQuery::Subject;
using Words = std::vector<std::string>;

// Vault's client keeps the numbers in a secret's "data" as they are written. No other answer has that member.
enum class Numbers : uint8_t { kParsed, kAsWritten };

Result<Value> read_answer(json::Reader& reader, json::Kind kind, Numbers numbers = Numbers::kParsed) {
  if (kind == json::Kind::kNumber && numbers == Numbers::kAsWritten) return Value::json_number(reader.text());
  if (kind == json::Kind::kString) return Value(reader.text());
  if (kind == json::Kind::kNumber) return reader.integer() ? Value(*reader.integer()) : Value(reader.number());
  if (kind == json::Kind::kTrue || kind == json::Kind::kFalse) return Value(kind == json::Kind::kTrue);
  if (kind == json::Kind::kNull) return Value();
  if (kind != json::Kind::kObject && kind != json::Kind::kArray) return {Code::kInvalid, "the answer is not JSON"};
  List items;
  gotemplate::Map members{.shared = true};
  for (json::Kind next = reader.next(); next != json::Kind::kArrayEnd && next != json::Kind::kObjectEnd;
       next = reader.next()) {
    Value& into = next == json::Kind::kKey ? members.entries[std::string(reader.text())] : items.emplace_back();
    const bool of_secret = next == json::Kind::kKey && reader.depth() == 1 && reader.text() == "data";
    STEPPE_TRY(into, read_answer(reader, next == json::Kind::kKey ? reader.next() : next,
                                 of_secret ? Numbers::kAsWritten : numbers));
  }
  return kind == json::Kind::kArray ? Value(std::move(items)) : Value(std::move(members));
}

Value at(const Value& object, std::string_view name) {
  if (const Record* record = object.record()) return record->find(name) == nullptr ? Value() : *record->find(name);
  if (object.map() == nullptr) return {};
  const auto found = object.map()->entries.find(name);
  return found == object.map()->entries.end() ? Value() : found->second;
}

std::string text_at(const Value& object, std::string_view name) {
  const Value found = at(object, name);
  return found.text() == nullptr ? "" : *found.text();
}

List items_in(const Value& value) { return value.list() == nullptr ? List() : *value.list(); }

// A map[string]string: what it lacks is "".
Value texts_by_name(const Value& value) {
  gotemplate::Map out{.zero = ""};
  if (value.map() != nullptr) out.entries = value.map()->entries;
  return out;
}

Value sorted_texts(const Value& value) {
  List texts = items_in(value);
  std::ranges::sort(texts, {}, [](const Value& text) { return gotemplate::show(text); });
  return texts;
}

// "TAG.NAME@DATACENTER~NEAR|FILTER", of which each function has some parts.
struct Wording {
  std::string name, datacenter, filter;
  explicit Wording(std::string_view text) {
    const auto cut = [&text](char mark) {
      const size_t found = std::min(text.rfind(mark), text.size());
      std::string part(text.substr(std::min(found + 1, text.size())));
      text = text.substr(0, found);
      return part;
    };
    filter = cut('|');
    (void)cut('~');  // there are no coordinates to sort by
    datacenter = cut('@');
    name = trim(text);
  }
  std::string take_tag() {
    const size_t dot = name.rfind('.');
    if (dot == std::string::npos) return "";
    std::string tag = name.substr(0, dot);
    name.erase(0, dot + 1);
    return tag;
  }
};

// Absent while it is unknown.
Result<std::optional<Value>> look_up(const VariableScope& scope, const Dependency& key) {
  const auto found = scope.known.by_key.find(key);
  const bool known = found != scope.known.by_key.end();
  scope.reads.versions.try_emplace(key, known ? found->second.version : "");
  if (!known) return std::optional<Value>();
  if (found->second.denied) scope.reads.note_denied(key);
  if (!found->second.error.empty()) return {Code::kDenied, found->second.error};
  return std::optional(found->second.value);
}

Result<Value> look_up_or_nil(const VariableScope& scope, const Dependency& dependency) {
  STEPPE_TRY(const std::optional<Value> found, look_up(scope, dependency));
  return found.value_or(Value());
}

void wait_for(const VariableScope& scope, const Dependency& dependency) {
  if (scope.reads.missing.empty()) scope.reads.cause = missing_cause(dependency);
  std::string what = describe(dependency);
  if (!std::ranges::contains(scope.reads.missing, what)) scope.reads.missing.push_back(std::move(what));
}

// ---- Keys ----

// "PATH" or "PATH@DATACENTER".
KeyRead key_named(std::string_view text) {
  text = text.substr(0, text.rfind('@'));
  return {std::string(text.substr(std::min(text.find_first_not_of('/'), text.size())))};
}

Value value_of_pair(const Value& pair) { return unbase64(text_at(pair, "Value")).value_or(""); }

enum class KeyUse : uint8_t { kNeeded, kExists, kOrDefault };

Result<Value> one_key(const VariableScope& scope, const Words& words, KeyUse use) {
  if (words.size() != (use == KeyUse::kOrDefault ? 2 : 1)) return {Code::kInvalid, "wrong number of args"};
  const KeyRead key = key_named(words[0]);
  std::optional<Value> found;
  if (!key.key.empty()) {
    STEPPE_TRY(found, look_up(scope, key));
  }
  const List pairs = items_in(found.value_or(Value()));
  if (use == KeyUse::kExists) return Value(!pairs.empty());
  if (use == KeyUse::kNeeded && found && pairs.empty()) wait_for(scope, key);
  const Value value = pairs.empty() ? Value("") : value_of_pair(pairs[0]);
  return use == KeyUse::kOrDefault && !value.truth() ? Value(words[1]) : value;
}

Result<Value> keys_below(const VariableScope& scope, const Words& words, bool deep, bool needed) {
  if (words.size() != 1) return {Code::kInvalid, "wrong number of args"};
  const KeyRead prefix{.key = key_named(words[0]).key, .recurse = true};
  STEPPE_TRY(const std::optional<Value> found, look_up(scope, prefix));

  List out;
  for (const Value& pair : items_in(found.value_or(Value()))) {
    const std::string path = text_at(pair, "Key");
    std::string key = path.substr(std::min(prefix.key.size(), path.size()));
    key.erase(0, key.find_first_not_of('/'));
    if (key.empty() || (deep ? key.ends_with('/') : key.contains('/'))) continue;
    out.emplace_back(Record{"dependency.KeyPair",
                            {{"Path", path},
                             {"Key", key},
                             {"Value", value_of_pair(pair)},
                             {"CreateIndex", at(pair, "CreateIndex")},
                             {"ModifyIndex", at(pair, "ModifyIndex")},
                             {"LockIndex", at(pair, "LockIndex")},
                             {"Flags", at(pair, "Flags")},
                             {"Session", text_at(pair, "Session")}}});
  }
  if (needed && found && out.empty()) wait_for(scope, prefix);
  return Value(std::move(out));
}

// ---- The catalogue ----

std::string worst_status(const Value& checks) {
  std::string worst = "passing";
  for (const Value& check : items_in(checks)) {
    if (text_at(check, "CheckID").contains("_maintenance")) return "maintenance";
    if (text_at(check, "Status") != "passing" && worst != "critical") worst = text_at(check, "Status");
  }
  return worst;
}

Value healthy_service(const Value& entry) {
  const Value node = at(entry, "Node"), service = at(entry, "Service");
  const std::string address = text_at(service, "Address");
  return Record{"dependency.HealthService",
                {{"Node", text_at(node, "Node")},
                 {"NodeID", text_at(node, "ID")},
                 {"NodeAddress", text_at(node, "Address")},
                 {"NodeTaggedAddresses", texts_by_name(at(node, "TaggedAddresses"))},
                 {"NodeMeta", texts_by_name(at(node, "Meta"))},
                 {"ServiceMeta", texts_by_name(at(service, "Meta"))},
                 {"Address", address.empty() ? text_at(node, "Address") : address},
                 {"ServiceTaggedAddresses", at(service, "TaggedAddresses")},
                 {"ID", text_at(service, "ID")},
                 {"Name", text_at(service, "Service")},
                 {"Tags", sorted_texts(at(service, "Tags"))},
                 {"Checks", items_in(at(entry, "Checks"))},
                 {"Status", worst_status(at(entry, "Checks"))},
                 {"Port", at(service, "Port")},
                 {"Weights", at(service, "Weights")}}};
}

Result<Value> consul_service(const VariableScope& scope, const Words& words) {
  Wording asked(join(words, "|"));
  const std::string tag = asked.take_tag();
  if (asked.name.empty()) return Value(List());
  std::vector<std::string_view> wanted;
  for (const std::string_view word : split(asked.filter.empty() ? std::string_view("passing") : asked.filter, ','))
    wanted.push_back(trim(word));
  for (const std::string_view word : wanted) {
    if (word != "any" && word != "passing" && word != "warning" && word != "critical" && word != "maintenance") {
      return {Code::kInvalid, std::format("invalid filter: \"{}\"", word)};
    }
  }

  const CatalogQuery query{Subject::kService, asked.name, tag, asked.datacenter};
  STEPPE_TRY(const Value entries, look_up_or_nil(scope, query));
  List out;
  for (const Value& entry : items_in(entries)) {
    if (std::ranges::contains(wanted, "any") || std::ranges::contains(wanted, worst_status(at(entry, "Checks"))))
      out.push_back(healthy_service(entry));
  }
  std::ranges::sort(out, {}, [](const Value& one) { return std::pair(text_at(one, "Node"), text_at(one, "ID")); });
  return Value(std::move(out));
}

Result<Value> consul_services(const VariableScope& scope, const Words& words) {
  const CatalogQuery query{.subject = Subject::kServices, .datacenter = Wording(join(words, "")).datacenter};
  STEPPE_TRY(const Value found, look_up_or_nil(scope, query));

  List out;
  if (found.map() == nullptr) return Value(out);
  for (const auto& [name, tags] : found.map()->entries) {
    out.emplace_back(Record{"dependency.CatalogSnippet", {{"Name", name}, {"Tags", sorted_texts(tags)}}});
  }
  return Value(std::move(out));
}

Value node_record(const Value& node) {
  return Record{"dependency.Node",
                {{"ID", text_at(node, "ID")},
                 {"Node", text_at(node, "Node")},
                 {"Address", text_at(node, "Address")},
                 {"Datacenter", text_at(node, "Datacenter")},
                 {"TaggedAddresses", texts_by_name(at(node, "TaggedAddresses"))},
                 {"Meta", texts_by_name(at(node, "Meta"))}}};
}

Result<Value> consul_nodes(const VariableScope& scope, const Words& words) {
  const CatalogQuery query{.subject = Subject::kNodes, .datacenter = Wording(join(words, "")).datacenter};
  STEPPE_TRY(const Value found, look_up_or_nil(scope, query));

  List out;
  for (const Value& node : items_in(found)) out.push_back(node_record(node));
  std::ranges::sort(out, {}, [](const Value& node) { return text_at(node, "Node"); });
  return Value(std::move(out));
}

Result<Value> consul_node(const VariableScope& scope, const Words& words) {
  const Wording asked(join(words, ""));
  const std::string name = asked.name.empty() ? scope.node : asked.name;
  const CatalogQuery query{.subject = Subject::kNode, .name = name, .datacenter = asked.datacenter};
  STEPPE_TRY(const Value found, look_up_or_nil(scope, query));

  const Value by_id = texts_by_name(at(found, "Services"));
  List services;
  for (const auto& [id, one] : by_id.map()->entries) {
    services.emplace_back(Record{"dependency.CatalogNodeService",
                                 {{"ID", id},
                                  {"Service", text_at(one, "Service")},
                                  {"Tags", sorted_texts(at(one, "Tags"))},
                                  {"Meta", texts_by_name(at(one, "Meta"))},
                                  {"Port", at(one, "Port")},
                                  {"Address", text_at(one, "Address")}}});
  }
  if (found.is_nil()) return Value();
  return Value(Record{"dependency.CatalogNode", {{"Node", node_record(at(found, "Node"))}, {"Services", services}}});
}

// "[TAG.]NAME", or COUNT KEY NAME.
Result<Value> nomad_service(const VariableScope& scope, const Words& words) {
  if ((words.size() != 1 && words.size() != 3) || (words.size() == 3 && !parse_uint(words[0]).ok())) {
    return {Code::kInvalid, "takes a name, or a count, a key and a name"};
  }
  Wording asked(words.back());
  const std::string tag = asked.take_tag();
  if (asked.name.empty()) return Value(List());

  NomadServiceQuery query{scope.namespace_name, asked.name};
  if (words.size() == 3) query.choice = NomadServiceQuery::Choice{*parse_uint(words[0]), words[1]};
  STEPPE_TRY(const Value found, look_up_or_nil(scope, query));
  if (at(found, "OtherProvider").truth() && scope.reads.missing_item.empty()) {
    scope.reads.missing_item =
        std::format("nomadService finds no \"{}\", because that service has the provider consul", asked.name);
    scope.reads.item_cause = {schema::TaskCause::Kind::kOtherProvider, asked.name};
  }

  List out;
  for (const Value& one : items_in(at(found, "Services"))) {
    const auto is_tag = [&](const Value& have) { return gotemplate::show(have) == tag; };
    if (!tag.empty() && std::ranges::none_of(items_in(at(one, "Tags")), is_tag)) continue;
    out.emplace_back(Record{"dependency.NomadService",
                            {{"ID", at(one, "ID")},
                             {"Name", at(one, "ServiceName")},
                             {"Node", at(one, "NodeID")},
                             {"Address", at(one, "Address")},
                             {"Port", at(one, "Port")},
                             {"Datacenter", at(one, "Datacenter")},
                             {"Tags", sorted_texts(at(one, "Tags"))},
                             {"JobID", at(one, "JobID")},
                             {"AllocID", at(one, "AllocID")}}});
  }
  return Value(std::move(out));
}

Result<Value> nomad_services(const VariableScope& scope, const Words&) {
  STEPPE_TRY(const Value found, look_up_or_nil(scope, NomadServiceQuery{scope.namespace_name}));
  List out;
  for (const Value& one : items_in(at(found, "Services"))) {
    out.emplace_back(Record{"dependency.NomadServicesSnippet",
                            {{"Name", at(one, "ServiceName")}, {"Tags", items_in(at(one, "Tags"))}}});
  }
  return Value(std::move(out));
}

// ---- Vault ----

// A path, and for a write its "KEY=value" pairs. Nil while it is unknown or missing.
Result<Value> vault_answer(const VariableScope& scope, const Words& words, std::string_view query = "") {
  if (words.empty() || words[0].find_first_not_of("/ ") == std::string::npos) return Value();

  VaultRequest request{std::string(trim(words[0]))};
  request.target.erase(0, request.target.find_first_not_of('/'));
  request.target.erase(request.target.find_last_not_of('/') + 1);
  request.target += query;
  if (words.size() > 1) {
    // In one order, so that two templates share one answer: a certificate and its key.
    std::map<std::string_view, std::string_view> pairs;
    for (const std::string_view pair : std::span(words).subspan(1)) {
      if (pair.empty()) continue;
      if (!pair.contains('=')) return {Code::kInvalid, "what follows the path must be KEY=value"};
      pairs[trim(pair.substr(0, pair.find('=')))] = trim(pair.substr(pair.find('=') + 1));
    }

    json::Writer body(&request.body);
    body.begin_object();
    for (const auto& [key, value] : pairs) {
      body.key(key);
      body.text(value);
    }
    body.end_object();
  }

  STEPPE_TRY(const std::optional<Value> found, look_up(scope, request));
  if (found && found->is_nil() && query.empty()) wait_for(scope, request);
  return found.value_or(Value());
}

Result<Value> vault_secret(const VariableScope& scope, const Words& words) {
  STEPPE_TRY(const Value answer, vault_answer(scope, words));
  if (answer.is_nil()) return Value();
  const Value auth = at(answer, "auth"), wrap = at(answer, "wrap_info");
  const Record login{"dependency.SecretAuth",
                     {{"ClientToken", at(auth, "client_token")},
                      {"Accessor", at(auth, "accessor")},
                      {"Policies", at(auth, "policies")},
                      {"Metadata", at(auth, "metadata")},
                      {"LeaseDuration", at(auth, "lease_duration")},
                      {"Renewable", at(auth, "renewable")}}};
  const Record wrapped{"dependency.SecretWrapInfo", {{"Token", at(wrap, "token")}, {"TTL", at(wrap, "ttl")}}};
  return Value(Record{"dependency.Secret",
                      {{"RequestID", text_at(answer, "request_id")},
                       {"LeaseID", text_at(answer, "lease_id")},
                       {"LeaseDuration", at(answer, "lease_duration")},
                       {"Renewable", at(answer, "renewable")},
                       {"Data", at(answer, "data")},
                       {"Warnings", items_in(at(answer, "warnings"))},
                       {"Auth", auth.is_nil() ? Value() : Value(login)},
                       {"WrapInfo", wrap.is_nil() ? Value() : Value(wrapped)}}});
}

Result<Value> vault_secrets(const VariableScope& scope, const Words& words) {
  if (words.size() != 1) return {Code::kInvalid, "wrong number of args"};
  STEPPE_TRY(const Value answer, vault_answer(scope, words, "?list=true"));
  return sorted_texts(at(at(answer, "data"), "keys"));
}

Result<Value> pki_certificate(const VariableScope& scope, const Words& words) {
  STEPPE_TRY(const Value answer, vault_answer(scope, words));
  if (answer.is_nil()) return Value();
  const Value data = at(answer, "data");
  const auto pem = [&](const char* name) { return text_at(data, name).empty() ? "" : text_at(data, name) + "\n"; };
  Record out{"dependency.PemEncoded",
             {{"Cert", pem("certificate")},
              {"Key", pem("private_key")},
              {"CA", pem("issuing_ca")},
              {"CAChain", items_in(at(data, "ca_chain"))}}};
  out.fields.emplace_back("Data", Value(out));
  return Value(std::move(out));
}

}  // namespace

Result<Value> value_of_answer(std::string_view json) {
  json::Reader reader(json);
  return read_answer(reader, reader.next());
}

Value secret_items_of(const Dependency& source, const KnownVariable& known) {
  if (std::holds_alternative<VariableRead>(source)) return known.value;
  if (!std::holds_alternative<VaultRequest>(source)) return {};

  const Value data = at(known.value, "data");
  return at(data, "metadata").map() != nullptr && at(data, "data").map() != nullptr ? at(data, "data") : data;
}

std::vector<std::string> secret_texts_of(const Dependency& source, const KnownVariable& known) {
  std::vector<std::string> texts;
  if (std::holds_alternative<KeyRead>(source)) {
    for (const Value& pair : items_in(known.value)) texts.push_back(gotemplate::show(value_of_pair(pair)));
  } else if (const Value items = secret_items_of(source, known); items.map() != nullptr) {
    for (const auto& [name, item] : items.map()->entries) texts.push_back(gotemplate::show(item));
  }
  return texts;
}

void add_lookup_functions(gotemplate::Functions& out, const VariableScope& scope) {
  using Lookup = Result<Value> (*)(const VariableScope&, const Words&);
  using Scope = const VariableScope&;
  static constexpr std::pair<const char*, Lookup> kLookups[] = {
      {"key", [](Scope s, const Words& w) { return one_key(s, w, KeyUse::kNeeded); }},
      {"keyExists", [](Scope s, const Words& w) { return one_key(s, w, KeyUse::kExists); }},
      {"keyOrDefault", [](Scope s, const Words& w) { return one_key(s, w, KeyUse::kOrDefault); }},
      {"ls", [](Scope s, const Words& w) { return keys_below(s, w, false, false); }},
      {"safeLs", [](Scope s, const Words& w) { return keys_below(s, w, false, true); }},
      {"tree", [](Scope s, const Words& w) { return keys_below(s, w, true, false); }},
      {"safeTree", [](Scope s, const Words& w) { return keys_below(s, w, true, true); }},
      {"datacenters", [](Scope s, const Words&) { return look_up_or_nil(s, CatalogQuery{Subject::kDatacenters}); }},
      {"service", consul_service},
      {"services", consul_services},
      {"nodes", consul_nodes},
      {"node", consul_node},
      {"nomadService", nomad_service},
      {"nomadServices", nomad_services},
      {"secret", vault_secret},
      {"secrets", vault_secrets},
      {"pkiCert", pki_certificate}};
  for (const auto& [name, lookup] : kLookups) {
    out[name] = [&scope, lookup](std::span<const Value> arguments) {
      Words words;
      for (const Value& argument : arguments) words.push_back(gotemplate::show(argument));
      return lookup(scope, words);
    };
  }
}

}  // namespace steppe::client

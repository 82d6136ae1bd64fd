#include "agent/cli/core/api_data.h"

#include <algorithm>
#include <format>
#include <functional>
#include <map>
#include <vector>

#include "agent/cli/core/api_types.h"
#include "agent/jobspec/template_library/library.h"
#include "agent/lib/gotemplate/render.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/json/reader.h"
#include "init/json/writer.h"

namespace steppe::cli {

namespace {

using gotemplate::List;
using gotemplate::Map;
using gotemplate::Record;
using gotemplate::Value;

struct ApiField {
  std::string_view name, kind;
  bool optional = false;  // left out when it is empty
};
using ApiFields = std::vector<ApiField>;

std::map<std::string_view, ApiFields> parse_types() {
  std::map<std::string_view, ApiFields> types;
  ApiFields* fields = nullptr;
  for (const std::string_view line : split(kApiTypes, '\n')) {
    for (std::string_view word : split(line, ' ')) {
      if (word.empty()) continue;
      if (word.ends_with(':')) {
        fields = &types[word.substr(0, word.size() - 1)];
        continue;
      }
      const size_t equals = word.find('=');
      ApiField field{word.substr(0, equals), word.substr(equals + 1)};
      field.optional = field.name.ends_with('?');
      if (field.optional) field.name.remove_suffix(1);
      fields->push_back(field);
    }
  }
  return types;
}

// Null for a kind that is no type of the table.
const ApiFields* fields_of(std::string_view kind) {
  static const std::map<std::string_view, ApiFields> types = parse_types();
  const auto found = types.find(kind);
  return found == types.end() ? nullptr : &found->second;
}

uint64_t created_at(const Value& item) {
  const Value* index = item.record() == nullptr ? nullptr : item.record()->find("CreateIndex");
  return index == nullptr || index->integer() == nullptr ? 0 : static_cast<uint64_t>(*index->integer());
}

std::string id_of(const Value& item) {
  const Value* id = item.record() == nullptr ? nullptr : item.record()->find("ID");
  return id == nullptr || id->text() == nullptr ? "" : *id->text();
}

Value in_order(Value data, std::string_view kind) {
  static constexpr std::string_view kNewestFirst[] = {"[*AllocationListStub", "[*Allocation",   "[*Evaluation",
                                                      "[*Deployment",         "[*NodeListStub", "[*Namespace"};
  const bool by_id = kind == "[*JobListStub";
  if (data.list() == nullptr || (!by_id && !std::ranges::contains(kNewestFirst, kind))) return data;
  List items = *data.list();
  if (by_id) std::ranges::stable_sort(items, {}, id_of);
  else std::ranges::stable_sort(items, std::greater(), created_at);
  return items;
}

class DataReader {
 public:
  DataReader(std::string_view json, DataUse use) : reader_(json, {.max_bytes = size_t{256} << 20}), use_(use) {}

  Result<Value> read(std::string_view kind) {
    Value value = this->value(kind, reader_.next());
    if (!reader_.failed()) reader_.next();
    if (reader_.failed()) return reader_.error();
    return value;
  }

 private:
  // The value whose first token, of `found`, was read.
  Value value(std::string_view kind, json::Kind found) {
    if (found == json::Kind::kNull) return zero(kind);
    while (kind.starts_with('*')) kind.remove_prefix(1);
    if (found == json::Kind::kObject) return object(kind);
    if (found == json::Kind::kArray) return list(kind.starts_with('[') ? kind.substr(1) : kind);
    if (found == json::Kind::kString) return time_or_text(kind);
    if (found == json::Kind::kNumber) return number(kind);
    if (found == json::Kind::kTrue) return true;
    if (found == json::Kind::kFalse) return false;
    return {};
  }

  Value time_or_text(std::string_view kind) const {
    const bool unset = kind == "t" && reader_.text().starts_with("0001-01-01T00:00:00");
    if (unset) return zero(kind);
    return kind == "t" && use_ == DataUse::kTemplate ? go_time(reader_.text()) : std::string(reader_.text());
  }

  Value number(std::string_view kind) const {
    const bool real = kind == "f" || kind == "a";
    if (!real) {
      if (const auto integer = reader_.integer()) return *integer;
      if (const auto natural = reader_.unsigned_integer()) return *natural;
    }
    return reader_.number();
  }

  Value list(std::string_view kind) {
    List items;
    for (json::Kind found = reader_.next(); found != json::Kind::kArrayEnd && found != json::Kind::kError;
         found = reader_.next()) {
      items.push_back(value(kind, found));
    }
    return items;
  }

  Value object(std::string_view kind) {
    const ApiFields* fields = fields_of(kind);
    return fields == nullptr ? map(kind.starts_with('{') ? kind.substr(1) : kind) : record(kind, *fields);
  }

  Value map(std::string_view kind) {
    Map map{.entries = {}, .zero = zero(kind)};
    while (reader_.next() == json::Kind::kKey) {
      const std::string key(reader_.text());
      map.entries[key] = value(kind, reader_.next());
    }
    return map;
  }

  Value record(std::string_view type, const ApiFields& fields) {
    std::vector<Value> values;
    values.reserve(fields.size());
    for (const ApiField& field : fields) values.push_back(zero(field.kind));
    while (reader_.next() == json::Kind::kKey) {
      const std::string_view key = reader_.text();
      auto field = std::ranges::find(fields, key, &ApiField::name);
      if (field == fields.end()) {
        field = std::ranges::find_if(fields, [&](const ApiField& one) { return lower(one.name) == lower(key); });
      }
      const json::Kind found = reader_.next();
      if (field == fields.end()) reader_.skip();
      else values[static_cast<size_t>(field - fields.begin())] = value(field->kind, found);
    }
    return make_record(type, fields, std::move(values));
  }

  Value make_record(std::string_view type, const ApiFields& fields, std::vector<Value> values) const {
    const bool collected = type == "JobJson";  // by the command, of several answers
    Record record{.type = (collected ? "command." : "api.") + std::string(type), .fields = {}};
    for (size_t i = 0; i < fields.size(); ++i) {
      if (collected) values[i] = in_order(std::move(values[i]), fields[i].kind);
      const bool left_out = use_ == DataUse::kJson && fields[i].optional && !values[i].truth();
      if (!left_out) record.fields.emplace_back(fields[i].name, std::move(values[i]));
    }
    return record;
  }

  Value zero(std::string_view kind) const {
    const bool for_template = use_ == DataUse::kTemplate;
    if (kind == "s") return "";
    if (kind == "i") return 0;
    if (kind == "f") return 0.0;
    if (kind == "b") return false;
    if (for_template && kind == "t") return "0001-01-01 00:00:00 +0000 UTC";
    if (for_template && kind.starts_with('[')) return List();
    if (for_template && kind.starts_with('{')) return Map{.entries = {}, .zero = zero(kind.substr(1))};
    const ApiFields* fields = fields_of(kind);
    if (fields == nullptr) return {};
    std::vector<Value> values;
    for (const ApiField& field : *fields) values.push_back(zero(field.kind));
    return make_record(kind, *fields, std::move(values));
  }

  json::Reader reader_;
  const DataUse use_;
};

void write_value(json::Writer& writer, const Value& value) {
  switch (value.kind()) {
    case Value::Kind::kNil:
    case Value::Kind::kObject: return writer.null();
    case Value::Kind::kBool: return writer.boolean(*value.boolean());
    case Value::Kind::kInt: return writer.integer(*value.integer());
    case Value::Kind::kUint: return writer.unsigned_integer(*value.natural());
    case Value::Kind::kText: return writer.text(*value.text());
    case Value::Kind::kFloat: {
      std::string text;
      json::append_number(&text, *value.real());
      return writer.raw(text.find_first_of(".en") == std::string::npos ? text + ".0" : text);
    }
    case Value::Kind::kList:
      writer.begin_array();
      for (const Value& item : *value.list()) write_value(writer, item);
      return writer.end_array();
    case Value::Kind::kMap:
      writer.begin_object();
      for (const auto& [key, entry] : value.map()->entries) {
        writer.key(key);
        write_value(writer, entry);
      }
      return writer.end_object();
    case Value::Kind::kRecord:
      writer.begin_object();
      for (const auto& [name, field] : value.record()->fields) {
        writer.key(name);
        write_value(writer, field);
      }
      return writer.end_object();
  }
}

}  // namespace

Result<Value> read_api_data(std::string_view json, std::string_view type, DataUse use) {
  STEPPE_TRY(Value data, DataReader(json, use).read(type));
  return in_order(std::move(data), type);
}

std::vector<ApiMember> members_of(std::string_view type) {
  std::vector<ApiMember> members;
  const ApiFields* fields = fields_of(type);
  for (const ApiField& field : fields == nullptr ? ApiFields() : *fields)
    members.push_back({std::string(field.name), field.kind});
  return members;
}

const Value& field(const Value& data, std::string_view name) {
  static const Value nothing;
  if (const Record* record = data.record()) {
    const Value* found = record->find(name);
    return found == nullptr ? nothing : *found;
  }
  const Map* map = data.map();
  const auto found = map == nullptr ? decltype(map->entries.end())() : map->entries.find(name);
  return map == nullptr || found == map->entries.end() ? nothing : found->second;
}

std::string text_in(const Value& data, std::string_view name) {
  const std::string* text = field(data, name).text();
  return text == nullptr ? "" : *text;
}

int64_t number_in(const Value& data, std::string_view name) {
  const int64_t* number = field(data, name).integer();
  return number == nullptr ? 0 : *number;
}

bool flag_in(const Value& data, std::string_view name) {
  const bool* flag = field(data, name).boolean();
  return flag != nullptr && *flag;
}

const List& list_in(const Value& data, std::string_view name) {
  static const List nothing;
  const List* list = field(data, name).list();
  return list == nullptr ? nothing : *list;
}

const std::map<std::string, Value, std::less<>>& map_in(const Value& data, std::string_view name) {
  static const std::map<std::string, Value, std::less<>> nothing;
  const Map* map = field(data, name).map();
  return map == nullptr ? nothing : map->entries;
}

std::string joined_in(const Value& data, std::string_view name, std::string_view glue) {
  std::vector<std::string> texts;
  for (const Value& item : list_in(data, name)) {
    if (item.text() != nullptr) texts.push_back(*item.text());
  }
  return join(texts, glue);
}

std::string data_json(const Value& data) {
  std::string text;
  json::Writer writer(&text, json::Style::kPretty);
  write_value(writer, data);
  return text;
}

std::string go_time(std::string_view rfc3339) {
  const size_t t = rfc3339.find('T');
  if (t == std::string_view::npos || !rfc3339.ends_with('Z')) return std::string(rfc3339);
  return std::format("{} {} +0000 UTC", rfc3339.substr(0, t), rfc3339.substr(t + 1, rfc3339.size() - t - 2));
}

Result<std::string> render_data(std::string_view text, const Value& data) {
  return gotemplate::render(text, data, gotemplate::consul_template_functions(io::system_clock().wall()));
}

}  // namespace steppe::cli

#include "agent/cli/declared_kinds/api_kind.h"

#include <algorithm>
#include <format>

#include "agent/cli/declared_base/difference.h"
#include "agent/cli/declared_blocks/block_writer.h"
#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "agent/cli/declared_blocks/variable_call.h"
#include "agent/cli/declared_kinds/kinds.h"
#include "agent/cli/declared_kinds/receipt.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::cli::declared::kinds {
namespace {

const BlockKeys& keys_of(const ApiKind& kind) {
  return kind.block.empty() ? kind.file.keys() : cluster_block(kind.block).keys;
}

Object object_of(const ApiKind& kind, const Json& value) {
  std::vector<std::string> words;
  for (const std::string_view member : split(kind.named_by, ' ')) words.push_back(at(value, member).text());

  Object object;
  object.space = at(value, kind.space_in).text();
  object.name = trim(join(words, " "));
  object.fields = shown_fields(keys_of(kind), value);
  object.secrets = secrets_in(value);
  object.data = value;
  return object;
}

// Objects that have no name of their own are told apart by their order.
void number_namesakes(const ApiKind& kind, Objects& objects) {
  if (kind.block.empty() || !cluster_block(kind.block).may_repeat) return;

  std::ranges::stable_sort(objects, {}, &Object::create_index);
  std::map<std::string, int> seen;
  for (Object& object : objects) {
    if (const int number = ++seen[object.name]; number > 1) object.name += std::format(" #{:03}", number);
  }
}

// The servers store some texts as they were sent.
void spell_as_files_do(const BlockKeys& keys, Json& value) {
  for (const BlockKey& key : keys) {
    const Json& given = at(value, key.member);
    if (given.has_text() && key.takes == Takes::kText)
      slot(value, key.member) = key.parse(given.text()).value_or(given);
  }
}

io::Task<Result<Objects>> objects_of_rows(const ApiKind& kind, Session& session, Rows rows) {
  const Context::ReadAhead ahead = co_await fetch_ahead(session, kind.detail, rows);
  Objects objects;
  for (Json& row : rows) {
    if (!kind.detail.empty()) {
      STEPPE_CO_TRY(row, co_await fetch_json(session, route_of(kind.detail, row)));
    }
    Json value = is_absent(row) || kind.declaration_of == nullptr ? row : kind.declaration_of(row);
    if (is_absent(value)) continue;

    spell_as_files_do(keys_of(kind), value);
    if (!kind.block.empty()) spell_as_files_do(cluster_block(kind.block).labels, value);
    Object& object = objects.emplace_back(object_of(kind, value));
    object.index = at(value, "ModifyIndex").integer();
    object.create_index = at(value, "CreateIndex").integer();
  }

  number_namesakes(kind, objects);
  co_return objects;
}

// What the folder says, with what it leaves to the cluster.
Json completed(const ApiKind& kind, const Change& change) {
  Json wanted = declaration(change.wanted);
  const Json& live = declaration(change.live);
  for (const BlockKey& key : keys_of(kind)) {
    if (key.if_omitted != IfOmitted::kKept || !is_absent(at(wanted, key.member))) continue;

    const Json kept = change.live == nullptr ? key.default_value() : at(live, key.member);
    if (!is_absent(kept)) slot(wanted, key.member) = kept;
  }
  if (change.live == nullptr) return wanted;

  for (const std::string_view member : split(kind.carried, ' ')) {
    if (!member.empty()) slot(wanted, member) = at(live, member);
  }

  if (kind.align != nullptr) kind.align(wanted, live);
  return wanted;
}

bool servers_keep_secrets(const ApiKind& kind, const Change& change) {
  return kind.keeps_secrets != nullptr && change.live != nullptr && !change.live->secrets.empty() &&
         kind.keeps_secrets(declaration(change.wanted), declaration(change.live));
}

io::Task<Result<Receipt>> receipt_for(const ApiKind& kind, Session& session, const Change& change) {
  return make_receipt(session, {std::string(kind.name), change.wanted->space, change.wanted->name}, keys_of(kind),
                      completed(kind, change));
}

Step plan_unshown(const ApiKind& kind, Session& session, Change& change) {
  STEPPE_CO_TRY(const Receipt receipt, co_await receipt_for(kind, session, change));
  if (receipt.lacks_variable && servers_keep_secrets(kind, change)) change.kept_secrets = change.wanted->secrets;

  if (change.live != nullptr) {
    STEPPE_CO_TRY(const std::string why, co_await compare_receipt(session, receipt));
    if (!why.empty()) {
      change.action = Action::kUpdate;
      change.details.push_back("~ " + why);
    }
  }
  co_return Result<>();
}

// kNotFound if a variable is missing, whose value the servers would not keep.
Result<Json> body_to_send(const ApiKind& kind, const Change& change, const Receipt& receipt) {
  Json body = receipt.resolved;
  if (receipt.lacks_variable) {
    if (!servers_keep_secrets(kind, change)) return Error(Code::kNotFound, "one of its variables is missing");
    body = completed(kind, change);
    for (Json* place : variable_slots(body)) *place = json_text(kind.kept_secret);
  }

  if (kind.prepare != nullptr) kind.prepare(body);
  return body;
}

// What keeps the servers from judging it now is a lack that the plan lists, or an error that its write will meet.
Step ask_for_harms(const ApiKind& kind, Session& session, Change& change) {
  const Result<Receipt> receipt = co_await receipt_for(kind, session, change);
  const Result<Json> body = receipt.ok() ? body_to_send(kind, change, *receipt) : Result<Json>(receipt.error());

  Result<Json> reply = body;
  if (body.ok()) reply = co_await put_json(session, route_of(kind.put, *body), kind.plan_request(change, *body));
  if (!reply.ok()) {
    if (body.ok()) change.notes.push_back("the servers have not judged its harms: " + reply.error().message());
    co_return Result<>();
  }
  if (!at(*reply, "Refusal").text().empty()) co_return Error(Code::kInvalid, at(*reply, "Refusal").text());

  for (const Json& harm : items_at(*reply, "Harms"))
    STEPPE_CO_TRY_VOID(schema::read_json(schema::write_json(harm), &change.harms.emplace_back()));
  co_return Result<>();
}

}  // namespace

const Json& declaration(const Object* object) {
  return object == nullptr ? Json::default_instance() : *std::any_cast<Json>(&object->data);
}

std::vector<std::string> spec_files(const Folder& folder, std::string_view directory) {
  std::vector<std::string> paths = folder.below(directory, ".hcl");
  for (std::string& path : folder.below(directory, ".json")) paths.push_back(std::move(path));
  return paths;
}

Json secret_at(const std::vector<std::string>& path, std::string item) {
  return VariableCall::for_export(path, std::move(item)).json();
}

io::Task<Result<Objects>> list_objects(const ApiKind& kind, Session& session) {
  Rows rows;
  if (kind.fetch != nullptr) {
    STEPPE_CO_TRY(rows, co_await kind.fetch(session));
  } else {
    STEPPE_CO_TRY(const Json answer, co_await fetch_json(session, std::string(kind.list)));
    rows = kind.named_by.empty() ? Rows{at(answer, kind.rows)} : items_at(answer, kind.rows);
  }
  co_return co_await objects_of_rows(kind, session, std::move(rows));
}

io::Task<Result<Objects>> find_object(const ApiKind& kind, Session& session, Key key) {
  Json stub = json_with(kind.named_by, json_text(key.name));
  if (!kind.space_in.empty()) slot(stub, kind.space_in).set_text(std::move(key.space));
  return objects_of_rows(kind, session, {stub});
}

Result<Objects> read_objects(const ApiKind& kind, Folder& folder) {
  STEPPE_TRY(Blocks blocks, kind.block.empty() ? kind.file.read(folder) : blocks_in(folder, kind.block));
  Objects objects;
  for (Block& block : blocks) {
    if (kind.validate != nullptr) STEPPE_TRY_VOID(kind.validate(block.value).wrap(block.origin));

    Object& object = objects.emplace_back(object_of(kind, block.value));
    if (!kind.named_by.empty() && object.name.empty())
      return {Code::kInvalid, std::format("{}: the {} has no {}", block.origin, kind.name, lower(kind.named_by))};

    object.origin = block.origin;
    if (kind.needs != nullptr) object.needs = kind.needs(block.value);
    std::erase_if(object.needs, [](const Key& need) { return need.name.empty(); });
  }

  number_namesakes(kind, objects);
  return objects;
}

Step write_objects(const ApiKind& kind, const Objects& objects, Export& out) {
  for (const Object& object : objects) {
    const Json& value = declaration(&object);
    std::string sentence = kind.left_out == nullptr ? "" : kind.left_out(value);
    if (!sentence.empty() && !std::ranges::contains(out.left_out, sentence))
      out.left_out.push_back(std::move(sentence));
    if (kind.is_built_in != nullptr && kind.is_built_in(value)) continue;

    if (kind.block.empty()) kind.file.write(value, out);
    else out.blocks.push_back(block_text(cluster_block(kind.block), value));
  }
  co_return Result<>();
}

Step plan_change(const ApiKind& kind, Session& session, Change& change) {
  if (change.wanted != nullptr) {
    const Json wanted = completed(kind, change);
    if (change.live != nullptr) {
      const Fields fields = shown_fields(keys_of(kind), wanted);
      change.action = fields == change.live->fields ? Action::kNone : Action::kUpdate;
      change.details = field_difference(change.live->fields, fields);
    }

    if (needs_receipt(keys_of(kind), wanted)) {
      const Result<> compared = co_await plan_unshown(kind, session, change);
      if (!compared.ok() && compared.error().code() != Code::kDenied) co_return compared;
      if (!compared.ok())
        change.notes.emplace_back("its secrets are not compared: the token cannot read their variables");
    }
  }

  if (kind.check != nullptr) STEPPE_CO_TRY_VOID(co_await kind.check(session, change));
  if (kind.plan_request != nullptr && change.wanted != nullptr && change.action != Action::kNone)
    STEPPE_CO_TRY_VOID(co_await ask_for_harms(kind, session, change));
  co_return Result<>();
}

Step apply_change(const ApiKind& kind, Session& session, const Change& change) {
  if (change.wanted == nullptr) co_return co_await delete_at(session, route_of(kind.remove, declaration(change.live)));

  STEPPE_CO_TRY(const Receipt receipt, co_await receipt_for(kind, session, change));
  STEPPE_CO_TRY(const Json body, body_to_send(kind, change, receipt));

  if (kind.send != nullptr) {
    STEPPE_CO_TRY_VOID(co_await kind.send(session, change, body));
  } else {
    // A check-and-set that fails answers 200.
    STEPPE_CO_TRY(const Json reply, co_await put_json(session, route_of(kind.put, body), body));
    const Json& updated = reply.has_object() ? at(reply, "Updated") : reply;
    if (updated.has_boolean() && !updated.boolean()) co_return Error(Code::kExists, "it has changed since the plan");
  }

  if (receipt.lacks_variable || !needs_receipt(keys_of(kind), declaration(change.wanted))) co_return Result<>();
  co_return co_await store_receipt(session, receipt);
}

}  // namespace steppe::cli::declared::kinds

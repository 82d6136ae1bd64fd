#include "agent/cli/declared_blocks/block_reader.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/declared_blocks/cluster_blocks.h"
#include "agent/cli/declared_blocks/variable_call.h"
#include "init/base/text.h"
#include "init/hcl/eval.h"

namespace steppe::cli::declared {
namespace {

template <class Named>
std::string advice_for(std::string_view name, const std::vector<Named>& known) {
  std::vector<std::string_view> names;
  names.reserve(known.size());
  for (const Named& one : known) names.push_back(one.name);

  const std::string_view meant = hcl::nearest_name(name, names);
  if (!meant.empty()) return std::format("Did you mean {}?", meant);
  return std::format("Expected one of {}.", join({names.begin(), names.end()}, ", "));
}

class BlockReader {
 public:
  explicit BlockReader(const hcl::Source& source) : source_(source) {}

  Result<std::vector<Block>> read() {
    const hcl::Body top = hcl::parse_body(source_, diagnostics_, hcl::Dialect::kData);
    if (diagnostics_.has_errors()) return error_without_excerpts(diagnostics_);

    for (const hcl::Attribute& attribute : top.attributes)
      reject(attribute.name_range, "Unexpected key " + attribute.name, "This file has only blocks: NAME { ... }.");
    for (const hcl::Block& block : top.blocks) read_block(block);

    if (diagnostics_.has_errors()) return error_without_excerpts(diagnostics_);
    return std::move(blocks_);
  }

 private:
  void reject(hcl::Range range, std::string summary, std::string detail) {
    if (diagnostics_.error_count() < hcl::Diagnostics::kMaxErrors)
      diagnostics_.error(source_, range, std::move(summary), std::move(detail));
  }

  Json checked(const BlockKey& key, hcl::Range range, Result<Json> value) {
    if (value.ok()) return *std::move(value);
    reject(range, "Invalid " + key.name, value.error().message());
    return {};
  }

  Json refused(const BlockKey& key, hcl::Range range, std::string why) {
    return checked(key, range, Error(Code::kInvalid, std::move(why)));
  }

  // Blocks come in the order of the text, so each line is counted once.
  std::string origin_of(const hcl::Block& block) {
    line_ += std::ranges::count(source_.slice({counted_, block.header.start}), '\n');
    counted_ = block.header.start;
    return std::format("{}:{}", source_.name, line_);
  }

  void read_block(const hcl::Block& block) {
    const auto type = std::ranges::find(cluster_blocks(), block.type, &BlockType::name);
    if (type == cluster_blocks().end())
      return reject(block.type_range, "Unknown block " + block.type, advice_for(block.type, cluster_blocks()));

    if (block.labels.size() != type->labels.size()) {
      std::string head = type->name;
      for (const BlockKey& label : type->labels) head += std::format(" \"{}\"", label.name);
      return reject(block.header, "Wrong number of labels", std::format("Expected {} {{ ... }}.", head));
    }

    Block out{.type = &*type, .origin = origin_of(block)};
    std::vector<std::string> identity{type->name};
    for (size_t i = 0; i < block.labels.size(); ++i) {
      const BlockKey& key = type->labels[i];
      const hcl::Label& label = block.labels[i];
      if (label.text.empty()) return reject(label.range, "Invalid " + key.name, "It is empty.");

      slot(out.value, key.member) = checked(key, label.range, key.parse(label.text));
      identity.push_back(at(out.value, key.member).text());
    }

    const auto [first, is_new] = origins_.emplace(std::move(identity), out.origin);
    if (!is_new && !type->may_repeat)
      reject(block.header, "Duplicate block " + block.type, std::format("The first is at {}.", first->second));

    const BlockKey& front = type->keys.front();
    if (front.name.empty()) read_inner(front, block, slot(out.value, front.member));
    else read_body(type->keys, block, out.value);
    blocks_.push_back(std::move(out));
  }

  const BlockKey* claim_key(const BlockKeys& keys, const std::string& name, hcl::Range range,
                            std::set<std::string>& given) {
    const auto key = std::ranges::find(keys, name, &BlockKey::name);
    if (key == keys.end()) reject(range, "Unknown key " + name, advice_for(name, keys));
    else if (!given.insert(name).second) reject(range, "Duplicate key " + name, "Keep one of them.");
    else return &*key;
    return nullptr;
  }

  void read_body(const BlockKeys& keys, const hcl::Block& block, Json& out) {
    const size_t errors_before = diagnostics_.error_count();
    std::set<std::string> given;
    out.mutable_object();
    for (const hcl::Attribute& attribute : block.body.attributes) {
      if (const BlockKey* key = claim_key(keys, attribute.name, attribute.name_range, given))
        slot(out, key->member) = read_value(*key, *attribute.expr);
    }
    for (const hcl::Block& inner : block.body.blocks) {
      if (const BlockKey* key = claim_key(keys, inner.type, inner.type_range, given))
        read_inner(*key, inner, slot(out, key->member));
    }
    if (diagnostics_.error_count() != errors_before) return;

    for (const BlockKey& key : keys) {
      const bool takes_default = !key.fallback.empty() && key.if_omitted != IfOmitted::kKept;
      if (!given.contains(key.name) && takes_default) slot(out, key.member) = key.default_value();

      const Json& value = at(out, key.member);
      const bool is_empty = is_absent(value) || (value.has_text() && value.text().empty()) ||
                            (value.has_list() && value.list().items().empty());
      if (is_empty && key.if_omitted == IfOmitted::kRefused)
        reject(block.header, "Missing key " + key.name, std::format("The block {} needs a value for it.", block.type));
    }
  }

  void read_inner(const BlockKey& key, const hcl::Block& block, Json& out) {
    if (!block.labels.empty()) return reject(block.header, "Unexpected label", key.name + " takes none.");
    if (key.takes == Takes::kBlock) return read_body(key.keys, block, out);
    if (!block.body.blocks.empty())
      return reject(block.body.blocks[0].header, "Unexpected block", "Expected KEY = VALUE.");
    if (key.takes != Takes::kPairs)
      return reject(block.header, "Unexpected block", std::format("Expected {} = VALUE.", key.name));

    out.mutable_object();
    for (const hcl::Attribute& pair : block.body.attributes) add_pair(key, pair.name, *pair.expr, out);
  }

  void add_pair(const BlockKey& key, const std::string& name, const hcl::Expr& value, Json& out) {
    auto& pairs = *out.mutable_object()->mutable_fields();
    if (pairs.contains(name)) reject(value.range, "Duplicate key " + name, "Keep one of them.");

    BlockKey named = key;
    named.name = name;
    pairs[name] = read_scalar(named, value);
  }

  bool clears(const BlockKey& key, const hcl::Expr& expr) const {
    return key.is_write_only && source_.slice(expr.range) == R"("")";
  }

  Json read_value(const BlockKey& key, const hcl::Expr& expr) {
    if (key.takes == Takes::kBlock) return refused(key, expr.range, "expected a block, without the = sign");
    if (key.takes != Takes::kTexts && key.takes != Takes::kPairs) return read_scalar(key, expr);

    Json out;
    if (key.takes == Takes::kTexts) {
      const auto* tuple = std::get_if<hcl::TupleExpr>(&expr.node);
      if (tuple == nullptr) return refused(key, expr.range, R"(expected a list such as ["a", "b"])");
      for (const hcl::ExprPtr& item : tuple->items) *out.mutable_list()->add_items() = read_scalar(key, *item);
      return out;
    }

    out.mutable_object();
    if (clears(key, expr)) return out;

    const auto* object = std::get_if<hcl::ObjectExpr>(&expr.node);
    if (object == nullptr) return refused(key, expr.range, R"(expected pairs such as { a = "b" })");
    for (const auto& item : object->items)
      add_pair(key, read_scalar({.name = key.name}, *item.key).text(), *item.value, out);
    return out;
  }

  Json read_scalar(const BlockKey& key, const hcl::Expr& expr) {
    if (clears(key, expr)) return json_text("");
    if (key.takes == Takes::kSecret || (key.is_write_only && is_variable_call(expr))) {
      const Result<VariableCall> call = VariableCall::parse(expr);
      return call.ok() ? call->json() : checked(key, expr.range, call.error());
    }
    if (is_variable_call(expr)) return refused(key, expr.range, "the API shows this value, so it takes no variable");

    hcl::Evaluation evaluation{source_, nullptr, functions_, budget_, diagnostics_};
    const std::optional<hcl::Value> value = hcl::evaluate(expr, evaluation);
    if (!value) return {};
    if (value->kind() == hcl::Kind::kString) return checked(key, expr.range, key.parse(value->string()));
    if (value->kind() != hcl::Kind::kBool && value->kind() != hcl::Kind::kNumber)
      return refused(key, expr.range, "expected one value, found " + value->type_name());

    // As it is written: the version 1.10 is not 1.1.
    return checked(key, expr.range, key.parse(source_.slice(expr.range)));
  }

  const hcl::Source& source_;
  hcl::Diagnostics diagnostics_;
  hcl::Budget budget_;
  hcl::FunctionTable functions_;
  std::vector<Block> blocks_;
  std::map<std::vector<std::string>, std::string> origins_;  // by type and labels
  uint32_t counted_ = 0;
  int64_t line_ = 1;  // at the offset counted_
};

}  // namespace

Result<std::vector<Block>> read_blocks(const hcl::Source& source) { return BlockReader(source).read(); }

}  // namespace steppe::cli::declared

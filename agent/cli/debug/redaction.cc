#include "agent/cli/debug/redaction.h"

#include <re2/re2.h>

#include <algorithm>
#include <vector>

#include "init/json/reader.h"
#include "init/json/writer.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kRedacted = "[removed]";
constexpr size_t kShortestKnown = 8;

// Such a field holds credentials, or free text of a user or a task.
bool is_private_field(std::string_view name) {
  static const RE2 kNames(R"((?i)token$|secret|passw|passphrase|credential|psk|key$|auth$|headers?$|serial$|output$|)"
                          R"(^(meta|env|environment|args|options|parameters)$)");
  return RE2::PartialMatch({name.data(), name.size()}, kNames);
}

// Calls `visit` for each token, with whether it is anywhere below a private field.
template <class Visit>
void walk_answer(std::string_view answer, Visit visit) {
  json::Reader reader(answer, {.max_bytes = answer.size() + 1});
  std::vector<bool> inside{false};
  bool hidden = false;

  for (json::Kind kind = reader.next(); kind != json::Kind::kEnd && !reader.failed(); kind = reader.next()) {
    visit(kind, reader.text(), hidden);

    if (kind == json::Kind::kObject || kind == json::Kind::kArray) inside.push_back(hidden);
    if (kind == json::Kind::kObjectEnd || kind == json::Kind::kArrayEnd) inside.pop_back();
    hidden = inside.back() || (kind == json::Kind::kKey && is_private_field(reader.text()));
  }
}

struct SecretForm {
  RE2 pattern;
  const char* rewrite;
};

void remove_secret_forms(std::string& text) {
  static const SecretForm kForms[] = {
      {R"((?s)-----BEGIN [A-Z ]*PRIVATE KEY.*)", "[removed]"},
      // The path of a webhook is its secret.
      {R"((://)[^\s"]*@)", R"(\1[removed]@)"},
      {R"((://[^\s"/?#]+)[/?#][^\s"]+)", R"(\1/[removed])"},
      // These are join tokens, JWTs and Vault's tokens.
      {R"(\b(steppe1-|eyJ|hv[sbr]\.)[\w.=+/-]{16,})", "[removed]"},
      {R"((?i)\b(bearer|basic) [\w.=+/-]{12,})", R"(\1 [removed])"},
      {R"((?i)((?:token|secret|passw\w*|passphrase|psk|key|encrypt)(?:_?id)?"?\s*=\s*)("(\\.|[^"\\])*"|\S+))",
       R"(\1[removed])"},
      // An event quotes the answer that a check has got.
      {R"((?s)( Output: ).*)", R"(\1[removed])"},
      // An error quotes a task's `command`, in which people write whole command lines by mistake.
      {R"((?s)(\bexecute [^\s=]*[^\s=:])[\s=].*)", R"(\1 [removed])"},
      // These are in a machine's kernel log.
      {R"((\bsteppe\.[\w.]+=)("[^"]*"|\S+))", R"(\1[removed])"},
      {R"((maintenance: code |SerialNumber: ).*)", R"(\1[removed])"},
      // An ACL token looks like an id, so each id is cut to its usual short form.
      {R"(([[:xdigit:]]{8})(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12})", R"(\1)"},
  };
  for (const SecretForm& form : kForms) RE2::GlobalReplace(&text, form.pattern, form.rewrite);
}

}  // namespace

void Redaction::add_secret(std::string_view value) {
  if (value.size() >= kShortestKnown) secrets_[std::string(value.substr(0, kShortestKnown))].emplace(value);
}

void Redaction::learn(std::string_view answer) {
  walk_answer(answer, [this](json::Kind kind, std::string_view text, bool hidden) {
    if (hidden && kind == json::Kind::kString) add_secret(text);
  });
}

std::string Redaction::without_known(std::string_view text) const {
  std::string out;
  while (!text.empty()) {
    size_t length = 0;
    if (const auto like = secrets_.find(text.substr(0, kShortestKnown)); like != secrets_.end()) {
      const auto secret = std::ranges::find_if(like->second, [&](const auto& one) { return text.starts_with(one); });
      if (secret != like->second.end()) length = secret->size();
    }

    out += length > 0 ? kRedacted : text.substr(0, 1);
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  return out;
}

std::string Redaction::of_text(std::string_view text) const {
  std::string out(text);
  remove_secret_forms(out);
  return without_known(out);
}

std::string Redaction::of_json(std::string_view answer) const {
  std::string out;
  json::Writer writer(&out, json::Style::kPretty);

  walk_answer(answer, [&](json::Kind kind, std::string_view text, bool hidden) {
    switch (kind) {
      case json::Kind::kObject: return writer.begin_object();
      case json::Kind::kObjectEnd: return writer.end_object();
      case json::Kind::kArray: return writer.begin_array();
      case json::Kind::kArrayEnd: return writer.end_array();
      case json::Kind::kKey: return writer.key(of_text(text));
      case json::Kind::kString: return hidden && !text.empty() ? writer.text(kRedacted) : writer.text(of_text(text));
      case json::Kind::kNumber: return hidden ? writer.text(kRedacted) : writer.raw(text);
      case json::Kind::kTrue: return writer.boolean(true);
      case json::Kind::kFalse: return writer.boolean(false);
      default: return writer.null();
    }
  });
  return out + "\n";
}

}  // namespace steppe::cli

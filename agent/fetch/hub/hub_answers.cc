#include "agent/fetch/hub/hub_answers.h"

#include <format>

#include "agent/lib/document/document.h"
#include "agent/model/hub/model_files.h"
#include "init/base/text.h"

namespace steppe::hub {

using document::Document;

Result<std::string> read_commit(std::string_view answer) {
  STEPPE_TRY(const Document model, Document::parse(answer).wrap("the model's description"));
  std::string commit = model.first("sha");
  if (!is_commit(commit)) return Error(Code::kInvalid, "the model's description names no commit");
  return commit;
}

Result<std::vector<ListedFile>> read_listing(std::string_view answer) {
  if (!trim(answer).starts_with('[')) return Error(Code::kInvalid, "the list of files is no JSON array");

  // A Document begins with an object.
  STEPPE_TRY(const Document page, Document::parse(std::format(R"({{"entry":{}}})", answer)).wrap("the list of files"));
  std::vector<ListedFile> files;
  for (const Document* entry : page.all("entry")) {
    if (entry->first("type") != "file") continue;

    const Result<uint64_t> size = parse_uint(entry->first("size"));
    std::string path = entry->first("path");
    if (!size.ok() || path.empty()) return Error(Code::kInvalid, "the list of files has one without a path or a size");
    files.push_back({std::move(path), *size, entry->first("oid"), entry->first("lfs/oid")});
  }
  return files;
}

std::string next_page_query(std::string_view link) {
  for (size_t open = link.find('<'); open != std::string_view::npos;) {
    const size_t close = link.find('>', open);
    if (close == std::string_view::npos) break;

    const std::string_view url = link.substr(open + 1, close - open - 1);
    open = link.find('<', close);
    const std::string_view parameters = link.substr(close, open - close);
    const bool is_next = parameters.contains(R"(rel="next")") || parameters.contains("rel=next");
    if (is_next && url.contains('?')) return std::string(url.substr(url.find('?')));
  }
  return "";
}

std::string explain_refusal(int status, const client::HttpHeaders& headers, Token token) {
  const std::string code = client::header_in(headers, "x-error-code");
  const std::string message = client::header_in(headers, "x-error-message");
  const bool has_token = token == Token::kSent;

  if (code == "RevisionNotFound") return "the model has no such branch, tag or commit";
  if (code == "GatedRepo") {
    return has_token ? "the model is gated, and the token has no access: accept its terms on its page with that account"
                     : "the model is gated: accept its terms on its page, and give the artifact the option token";
  }
  if (has_token && status == 401 && message.starts_with("Invalid credentials"))
    return "the Hub does not accept the token: it may have expired or been revoked";

  // The Hub answers 401 for a model that does not exist, so that nobody can find private ones.
  if (code == "RepoNotFound" || status == 401) {
    return has_token ? "there is no such model, or the token may not read it"
                     : "there is no such model, or it is private and needs the option token";
  }
  return status == 429 ? "the Hub limits this address's requests: try again later, or give the option token" : "";
}

}  // namespace steppe::hub

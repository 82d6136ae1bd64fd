#include "init/machine/document_edits.h"

#include <algorithm>
#include <format>
#include <ranges>

#include "init/hcl/parser.h"

namespace steppe::machine {
namespace {

class EditedDocument {
 public:
  explicit EditedDocument(const std::string& text) : source_{"config", text} {
    hcl::Diagnostics ignored;  // whoever uses the document reports them
    body_ = hcl::parse_body(source_, ignored);
    files_ = read_machine_config(source_.name, text, ignored).files;
  }

  const std::vector<hcl::Block>& blocks() const { return body_.blocks; }
  std::string_view text_of(const hcl::Block& block) const { return source_.slice(extent(block)); }

  // Of a `file` block; an empty, secret one where that cannot be read.
  ConfigFile file_of(const hcl::Block& block) const {
    const auto found = block.labels.empty() ? files_.end() : files_.find(block.labels[0].text);
    return found == files_.end() ? ConfigFile() : found->second;
  }

  // Edits come in the order of the text.
  void remove(const hcl::Block& block) { edits_.emplace_back(extent(block), ""); }
  void set_if_present(const hcl::Block& block, std::string_view name, std::string value) {
    const hcl::Attribute* attribute = block.body.find(name);
    if (attribute == nullptr || attribute->expr == nullptr) return;

    const hcl::Range range = attribute->expr->range;
    if (source_.slice(range).ends_with('\n')) value += '\n';  // a heredoc
    edits_.emplace_back(range, std::move(value));
  }

  std::string result() const {
    std::string out = source_.text;
    for (const auto& [range, text] : std::views::reverse(edits_))
      out.replace(range.start, range.end - range.start, text);
    return out;
  }

 private:
  // A body's range ends before its closing brace.
  hcl::Range extent(const hcl::Block& block) const {
    const size_t brace = std::min(source_.text.find('}', block.body.range.end), source_.text.size() - 1);
    return {block.header.start, static_cast<uint32_t>(brace + 1)};
  }

  hcl::Source source_;
  hcl::Body body_;
  Files files_;
  std::vector<std::pair<hcl::Range, std::string>> edits_;
};

bool never_reverts(const hcl::Block& block) { return block.type == "keys" || block.type == "security"; }

}  // namespace

std::string hide_secrets(const std::string& document) {
  EditedDocument edited(document);
  for (const hcl::Block& block : edited.blocks()) {
    if (block.type == "file" && edited.file_of(block).secret)
      edited.set_if_present(block, "content", hcl_text(kHiddenContent));
  }
  return edited.result();
}

Result<std::string> restore_secrets(const std::string& document, const Files& known) {
  EditedDocument edited(document);
  for (const hcl::Block& block : edited.blocks()) {
    const ConfigFile file = edited.file_of(block);
    if (block.type != "file" || file.content != kHiddenContent) continue;

    const std::string& path = block.labels[0].text;
    if (!known.contains(path) || !file.secret) {
      return {Code::kInvalid,
              std::format(R"(file "{}": "{}" keeps a secret file that this machine has, and it has no such )"
                          "secret: write the content",
                          path, kHiddenContent)};
    }
    edited.set_if_present(block, "content", hcl_text(known.at(path).content));
  }
  return edited.result();
}

std::string reverted_document(const std::string& previous, const std::string& failed) {
  const EditedDocument newer(failed);
  std::string lasting;
  for (const hcl::Block& block : newer.blocks()) {
    if (never_reverts(block)) lasting += std::format("\n{}\n", newer.text_of(block));
  }
  if (previous.empty()) return lasting.empty() ? "" : "version = 1\n" + lasting;

  EditedDocument older(previous);
  for (const hcl::Block& block : older.blocks()) {
    if (never_reverts(block)) older.remove(block);
    if (block.type == "join") older.set_if_present(block, "discard", "false");
    if (block.type != "disks") continue;
    for (const hcl::Block& disk : block.body.blocks) older.set_if_present(disk, "wipe", "false");
  }
  return older.result() + lasting;
}

}  // namespace steppe::machine

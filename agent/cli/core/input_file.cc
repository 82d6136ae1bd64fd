#include "agent/cli/core/input_file.h"

#include <algorithm>
#include <format>
#include <system_error>

#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli {
namespace {

Result<> require_text(std::string_view name, std::string_view text, std::string_view advice, bool may_hold_nul) {
  size_t number = 0;
  for (const std::string_view line : split(text, '\n')) {
    ++number;
    if (is_utf8(line) && (may_hold_nul || !line.contains('\0'))) continue;
    return {Code::kInvalid, std::format("{}: line {} is not text in UTF-8: {}", name, number, advice)};
  }
  return {};
}

// The length of the HCL comment at the start of `text`, or 0.
size_t comment_length(std::string_view text) {
  if (text.starts_with('#') || text.starts_with("//")) return std::min(text.find('\n'), text.size());
  return text.starts_with("/*") ? std::min(text.find("*/", 2), text.size() - 2) + 2 : 0;
}

// The length of the quoted string at the start of `text`, or 1.
size_t quoted_length(std::string_view text) {
  if (!text.starts_with('"')) return 1;

  size_t end = 1;
  while (end < text.size() && text[end] != '"') end += text[end] == '\\' ? 2 : 1;
  return std::min(end + 1, text.size());
}

std::string latin1_as_utf8(std::string_view text) {
  std::string out;
  for (const unsigned char byte : text) {
    if (byte < 0x80) out += static_cast<char>(byte);
    else out += {static_cast<char>(0xc0 | byte >> 6), static_cast<char>(0x80 | (byte & 0x3f))};
  }
  return out;
}

// A wrong guess at the encoding of a comment changes no rule.
std::string with_utf8_comments(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const size_t comment = comment_length(text);
    const std::string_view piece = text.substr(0, comment > 0 ? comment : quoted_length(text));
    if (comment > 0 && !is_utf8(piece)) out += latin1_as_utf8(piece);
    else out += piece;
    text.remove_prefix(piece.size());
  }
  return out;
}

}  // namespace

Result<std::string> decode_input(std::string_view name, std::string bytes, Input kind) {
  if (kind == Input::kBytes) return bytes;

  const bool is_wide = is_utf16(bytes);
  if (is_wide && bytes.size() % 2 != 0 && kind != Input::kLooseText) {
    return {Code::kInvalid,
            std::format("{} begins as UTF-16, but ends in the middle of a character: save it as UTF-8", name)};
  }

  std::string text = is_wide || kind != Input::kSource ? as_plain_utf8(bytes) : std::move(bytes);
  if (kind == Input::kLooseText) return text;
  if (kind == Input::kPolicy) text = with_utf8_comments(text);

  const bool is_value = kind == Input::kValue;
  const char* advice = is_value ? "save it as UTF-8, or encode binary data as base64"
                                : "check that this is the right file, and save it as UTF-8";
  STEPPE_TRY_VOID(require_text(name, text, advice, is_value && !is_wide));
  if (kind == Input::kToken) return bare_token(text);
  return text;
}

Result<std::string> read_input_file(const std::string& path, Bytes limit, Input kind) {
  STEPPE_TRY(std::string bytes, io::read_path(path, limit));
  return decode_input(path == "-" ? "<stdin>" : path, std::move(bytes), kind);
}

Result<std::string> read_secret_file(std::string_view name, const std::string& path, Bytes limit, Input kind) {
  Result<std::string> bytes = io::read_path(path, limit);
  if (bytes.ok()) return decode_input(name, *std::move(bytes), kind);

  const int number = bytes.error().sys_errno();
  const std::string why =
      number == 0 ? std::format("longer than {} bytes", limit.count) : std::generic_category().message(number);
  return {bytes.error().code(), std::format("{} needs a readable file, or - for standard input: {}", name, why)};
}

Result<> check_token(std::string_view token) {
  if (std::ranges::none_of(token, [](unsigned char byte) { return byte < 0x20 || byte == 0x7f; })) return {};

  return {Code::kInvalid, std::format("the token has a {} inside: give only its Secret ID, on one line",
                                      token.contains('\n') ? "line break" : "control character")};
}

}  // namespace steppe::cli

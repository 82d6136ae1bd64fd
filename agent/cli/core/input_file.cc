#include "agent/cli/core/input_file.h"

#include <algorithm>
#include <format>
#include <system_error>

#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli {
namespace {

std::string_view input_name(std::string_view path) { return path == "-" ? "<stdin>" : path; }

}  // namespace

Result<std::string> read_input_file(const std::string& path, Bytes limit, Input kind) {
  STEPPE_TRY(std::string bytes, io::read_path(path, limit));
  if (kind == Input::kBytes) return bytes;
  return decode_text(input_name(path), bytes);
}

Result<std::string> read_source_file(const std::string& path, Bytes limit) {
  STEPPE_TRY(const std::string bytes, io::read_path(path, limit));
  return decode_text(input_name(path), bytes, ByteOrderMark::kKeep);
}

Result<std::string> read_unchecked_text(const std::string& path, Bytes limit) {
  STEPPE_TRY(const std::string bytes, io::read_path(path, limit));
  return as_plain_utf8(bytes);
}

Result<std::string> read_secret_file(std::string_view name, const std::string& path, Bytes limit, Input kind) {
  Result<std::string> bytes = io::read_path(path, limit);
  if (bytes.ok()) return kind == Input::kBytes ? bytes : decode_text(name, *bytes);

  const int number = bytes.error().sys_errno();
  const std::string why =
      number == 0 ? std::format("longer than {} bytes", limit.count) : std::generic_category().message(number);
  return {bytes.error().code(), std::format("{} needs a readable file, or - for standard input: {}", name, why)};
}

Result<> check_token(std::string_view token) {
  if (!is_utf8(token))
    return {Code::kInvalid, "the token is not text in UTF-8: save the file that it is from as UTF-8"};
  if (std::ranges::none_of(token, [](unsigned char byte) { return byte < 0x20 || byte == 0x7f; })) return {};

  return {Code::kInvalid, std::format("the token has a {} inside: give only its Secret ID, on one line",
                                      token.contains('\n') ? "line break" : "control character")};
}

}  // namespace steppe::cli

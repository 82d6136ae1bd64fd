#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "init/base/bytes.h"
#include "init/base/result.h"

// The one way by which commands read a whole file. tools/tidy refuses any other in agent/cli.
namespace steppe::cli {

enum class Input : uint8_t {
  kText,  // by decode_text(), which refuses with the line what is not text
  kBytes,  // unchanged
};

// "-" is standard input. Blocks. kExhausted: the file has more bytes than `limit`. No error quotes the content.
Result<std::string> read_input_file(const std::string& path, Bytes limit, Input kind);

// The same where a user may have given the secret itself instead of its file: errors say `name`, and never `path`.
Result<std::string> read_secret_file(std::string_view name, const std::string& path, Bytes limit, Input kind);

// Text that is signed or written back: a file in UTF-8 keeps its bytes, also a byte order mark.
Result<std::string> read_source_file(const std::string& path, Bytes limit);

// Text that is not checked, for formats such as PEM, whose readers skip everything but their own lines of ASCII.
Result<std::string> read_unchecked_text(const std::string& path, Bytes limit);

// Refuses a token that no HTTP header can carry, without quoting it. Pure.
Result<> check_token(std::string_view token);

}  // namespace steppe::cli

#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "init/base/bytes.h"
#include "init/base/result.h"

// The one way by which commands read a whole file. tools/tidy refuses any other in agent/cli.
namespace steppe::cli {

// All kinds but kBytes take UTF-8, with or without a byte order mark, and UTF-16 with one. Line ends stay as they are:
// the parsers take CRLF, and in a value it is content.
enum class Input : uint8_t {
  kText,  // refused, with its line, unless all of it is text
  kSource,  // the same, but a UTF-8 byte order mark stays: for HCL that is signed or written back
  kPolicy,  // like kText, but comments may be in Latin-1
  kValue,  // like kText, but UTF-8 may hold NUL
  kLooseText,  // not checked: for readers that skip what they do not need, as in PEM
  kToken,  // without the white space and quotes around it
  kBytes,  // unchanged
};

// "-" is standard input. Blocks. kExhausted: the file has more bytes than `limit`. No error quotes the content.
Result<std::string> read_input_file(const std::string& path, Bytes limit, Input kind);

// The same where a user may have given the secret itself instead of its file: errors say `name`, and never `path`.
Result<std::string> read_secret_file(std::string_view name, const std::string& path, Bytes limit, Input kind);

// The same for bytes that came by a prompt. Pure.
Result<std::string> decode_input(std::string_view name, std::string bytes, Input kind);

// Refuses a token that no HTTP header can carry, without quoting it. Pure.
Result<> check_token(std::string_view token);

}  // namespace steppe::cli

#include "agent/fetch/artifact_note.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr std::string_view kNoteHead = "steppe artifact note 1", kNoteEnd = "end";
constexpr size_t kLongestNotedHeader = 400, kLongestNotedFault = 2000;

bool is_control(char c) { return static_cast<unsigned char>(c) < ' '; }

// The value goes into a later request.
std::string noted_header(std::string_view value) {
  return value.size() > kLongestNotedHeader || std::ranges::any_of(value, is_control) ? "" : std::string(value);
}

}  // namespace

ArtifactNote ArtifactNote::of_answer(const HttpHeaders& headers) {
  const std::string range = header_in(headers, "content-range");
  return {
      .etag = noted_header(header_in(headers, "etag")),
      .last_modified = noted_header(header_in(headers, "last-modified")),
      .length = noted_header(range.empty() ? header_in(headers, "content-length") : range.substr(range.rfind('/') + 1)),
      .encoding = noted_header(lower(header_in(headers, "content-encoding")))};
}

bool ArtifactNote::describes(const HttpHeaders& headers) const {
  const ArtifactNote now = of_answer(headers);
  return now.etag == etag && now.last_modified == last_modified && now.length == length;
}

std::string ArtifactNote::encode() const {
  std::string why = fault ? fault->message().substr(0, kLongestNotedFault) : "";
  std::ranges::replace_if(why, is_control, ' ');
  return std::format("{}\n{}\n{}\n{}\n{}\n{}\n{}\n{}\n{}\n{}\n", kNoteHead, etag, last_modified, length, encoding,
                     sha256, is_kept ? "kept" : "", fault ? code_name(fault->code()) : "", why, kNoteEnd);
}

Result<ArtifactNote> ArtifactNote::decode(std::string_view text) {
  const std::vector<std::string_view> lines = split(text, '\n');
  if (lines.size() != 11 || lines[0] != kNoteHead || lines[9] != kNoteEnd)
    return Error(Code::kCorrupt, "the note of an artifact is damaged");

  ArtifactNote note{.etag = noted_header(lines[1]),
                    .last_modified = noted_header(lines[2]),
                    .length = noted_header(lines[3]),
                    .encoding = noted_header(lines[4]),
                    .sha256 = noted_header(lines[5]),
                    .is_kept = lines[6] == "kept"};
  if (!lines[7].empty()) {
    const Code code = lines[7] == code_name(Code::kInvalid) ? Code::kInvalid : Code::kCorrupt;
    note.fault = Error(code, to_utf8(lines[8].substr(0, kLongestNotedFault)));
  }
  return note;
}

}  // namespace steppe::client

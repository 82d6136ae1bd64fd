#include "agent/client/homes/home_file.h"

#include <algorithm>

#include "init/frame/frame.h"

namespace steppe::client {
namespace {

constexpr uint16_t kHomeFileVersion = 1;
constexpr uint16_t kHomesTag = 1;

}  // namespace

std::string encode_home_file(const schema::HomeFile& file) {
  frame::Builder frame(frame::kNodeHomes, kHomeFileVersion);
  return frame.text(kHomesTag, file.SerializeAsString()).finish();
}

Result<schema::HomeFile> decode_home_file(std::string_view bytes) {
  STEPPE_TRY(const frame::Message message,
             frame::decode(as_bytes(bytes), frame::kNodeHomes, kHomeFileVersion, kLargestHomeFile));

  schema::HomeFile file;
  const auto has_one_copy = [](const schema::Home& record) { return record.copies_size() == 1; };
  if (!file.ParseFromString(std::string(message.text(kHomesTag))) || !std::ranges::all_of(file.homes(), has_one_copy) ||
      !std::ranges::all_of(file.shares(), has_one_copy))
    return Error(Code::kCorrupt, "its records do not decode");
  return file;
}

}  // namespace steppe::client

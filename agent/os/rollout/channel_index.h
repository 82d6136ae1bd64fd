#pragma once

#include <string_view>

#include "agent/schema/channel.pb.h"
#include "init/base/bytes.h"
#include "init/base/clock.h"
#include "init/base/result.h"

// A channel's index, as tools/channel/publish writes it: a ChannelIndex in JSON, and a last line
//
//   # steppe-signature BASE64
//
// with the key's signature (SHA-256) over kIndexPreamble and the text before that line. Pure.
namespace steppe::rollout {

// Nothing else that an image's key signs begins like this.
inline constexpr std::string_view kIndexPreamble = "steppe channel index 1\n";
inline constexpr Bytes kLargestIndex = Bytes::kib(256);

// Checks the signature before anything is parsed. kInvalid gives the reason.
Result<schema::ChannelIndex> read_index(std::string_view text, std::string_view certificate);
Result<schema::ChannelIndex> parse_index(std::string_view json);

// Whether `offered` may follow `accepted`, which is empty at first.
Result<> check_succession(const schema::ChannelIndex& accepted, const schema::ChannelIndex& offered, WallTime now);

// Fills in the defaults. kInvalid names the setting.
Result<> complete_settings(schema::ChannelSettings& settings);

}  // namespace steppe::rollout

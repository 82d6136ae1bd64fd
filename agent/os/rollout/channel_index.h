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
// with the key's signature (SHA-256) over kIndexPreamble and the text before that line. The file `index` has just that.
// A channel that has rotated its key, or has an index key, also has the file `index.v2`. That begins with all statements
// about its keys, the oldest first:
//
//   # steppe-keys BASE64 BASE64
//
// Each is a ChannelKeys in JSON, and a signature over kKeysPreamble and that JSON. A rotation is stated twice, by the old key
// and by the new one, so that a cluster can start from either. All functions here are pure.
namespace steppe::rollout {

// Nothing else that an image's key signs begins like this.
inline constexpr std::string_view kIndexPreamble = "steppe channel index 1\n";
inline constexpr std::string_view kKeysPreamble = "steppe channel keys 1\n";
inline constexpr Bytes kLargestIndex = Bytes::kib(256);

// Checks the signature before anything is parsed. kInvalid gives the reason.
Result<schema::ChannelIndex> read_index(std::string_view text, std::string_view certificate);
Result<schema::ChannelIndex> parse_index(std::string_view json);

// Whether `offered` may follow `accepted`, which is empty at first.
Result<> check_succession(const schema::ChannelIndex& accepted, const schema::ChannelIndex& offered, WallTime now);

// Takes the index, and the keys that it brings, into the record. After an error the record is unchanged.
Result<> accept_index(schema::ChannelRecord& record, std::string_view text, WallTime now);

// Fills in the defaults. kInvalid names the setting.
Result<> complete_settings(schema::ChannelSettings& settings);

}  // namespace steppe::rollout

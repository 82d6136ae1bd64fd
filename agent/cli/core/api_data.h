#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/lib/gotemplate/value.h"
#include "init/base/result.h"

namespace steppe::cli {

// What the data is for. JSON tells lists and maps that are not set from empty ones; templates range over both.
enum class DataUse : uint8_t { kJson, kTemplate };

// An answer of the API as Nomad's Go client would hold it, so that -json and -t say the same of any server: fields that the
// type does not have are left out, those that the answer lacks are zero. `type` is a kind of api_types.cc, such as
// "Evaluation" or "[*Evaluation", or "" for data of our own, kept as it is. A value of another kind than the type says is kept as it came. Lists are in the order in
// which Nomad's client gives them: newest first, jobs by id.
Result<gotemplate::Value> read_api_data(std::string_view json, std::string_view type, DataUse use);

// Pretty JSON, as the codec of Nomad's commands writes it: floats always with a fraction.
std::string data_json(const gotemplate::Value& data);

// What a type of api_types.cc has; nothing for another kind.
struct ApiMember {
  std::string name;
  std::string_view kind;
};
std::vector<ApiMember> members_of(std::string_view type);

// A field of such data; what is not there, or of another kind, reads as nothing of the kind that is asked for.
const gotemplate::Value& field(const gotemplate::Value& data, std::string_view name);
std::string text_in(const gotemplate::Value& data, std::string_view name);
int64_t number_in(const gotemplate::Value& data, std::string_view name);
bool flag_in(const gotemplate::Value& data, std::string_view name);
const gotemplate::List& list_in(const gotemplate::Value& data, std::string_view name);
const std::map<std::string, gotemplate::Value, std::less<>>& map_in(const gotemplate::Value& data,
                                                                    std::string_view name);
// "a,b" of a list of texts.
std::string joined_in(const gotemplate::Value& data, std::string_view name, std::string_view glue = ",");

// An RFC 3339 time in UTC as Go prints one: "2026-11-21 11:16:05.25 +0000 UTC". Any other text stays as it is.
std::string go_time(std::string_view rfc3339);

// What -t prints: Go's template `text` of the data.
Result<std::string> render_data(std::string_view text, const gotemplate::Value& data);

}  // namespace steppe::cli

#pragma once

#include <string>
#include <string_view>

// Where the task of a Compose project has the uploads that it binds. An artifact has no owners and only one bit of each
// mode, so a second artifact lists them (agent/volumes/seeds/access_list.h). Pure.
namespace steppe::model {

inline constexpr std::string_view kBoundUploads = "local/binds/", kAccessLists = "local/binds-access/";

// Takes the destination of an artifact, and returns that of its list, or "" if it is no bound upload.
inline std::string access_list_of(std::string_view upload) {
  return upload.starts_with(kBoundUploads) ? std::string(kAccessLists).append(upload.substr(kBoundUploads.size())) : "";
}

}  // namespace steppe::model

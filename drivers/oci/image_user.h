#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "drivers/isolate/account.h"

namespace steppe::oci {

// Resolves "", "name", "uid", "user:group" by the text of an image's passwd and group files, as Docker does: an unknown
// number runs with group 0 and home "/", and a named group replaces the user's other groups. `extra` is group_add.
// kInvalid names what the image does not have. Pure.
Result<isolate::Account> resolve_image_user(std::string_view passwd, std::string_view group, std::string_view user,
                                            const std::vector<std::string>& extra);

}  // namespace steppe::oci

#pragma once

#include <string>
#include <string_view>
#include <vector>

// An issued certificate names its member, so that servers can refuse it before it expires.
namespace steppe::connections {

// Returns 32 hexadecimal digits, which do not reveal the secret.
std::string member_id(std::string_view secret);

// Returns "ID.member.nomad". No agent may ask for a name in that domain.
std::string member_certificate_name(std::string_view id);
// Returns the id among a certificate's names, or "" if there is none.
std::string certified_member(const std::vector<std::string>& names);

}  // namespace steppe::connections

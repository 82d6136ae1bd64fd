#include "drivers/oci/image_user.h"

#include <algorithm>
#include <format>
#include <optional>

#include "init/base/text.h"

namespace steppe::oci {
namespace {

using Fields = std::vector<std::string_view>;

// Larger ids wrap to root in programs that hold them in an int (CVE-2024-40635).
std::optional<uint32_t> account_id(std::string_view text) {
  const Result<uint64_t> number = parse_uint(text);
  if (!number.ok() || *number > 0x7ffffffe) return std::nullopt;
  return static_cast<uint32_t>(*number);
}

// Both files have the name first and the id third.
std::vector<Fields> account_rows(std::string_view text) {
  std::vector<Fields> out;
  for (const std::string_view line : split(text, '\n')) {
    Fields fields = split(trim(line), ':');
    fields.resize(7);
    if (!fields[0].starts_with('#') && account_id(fields[2])) out.push_back(std::move(fields));
  }
  return out;
}

// A number is an id even where the image has an account of that name.
const Fields* find_row(const std::vector<Fields>& rows, std::string_view wanted) {
  const bool numeric = parse_uint(wanted).ok();
  const auto found = std::ranges::find_if(
      rows, [&](const Fields& row) { return numeric ? account_id(row[2]) == account_id(wanted) : row[0] == wanted; });
  return found == rows.end() ? nullptr : &*found;
}

Result<uint32_t> id_of(const std::vector<Fields>& rows, std::string_view wanted, std::string_view file) {
  const Fields* row = find_row(rows, wanted);
  if (const auto id = account_id(row != nullptr ? (*row)[2] : wanted)) return *id;
  return {Code::kInvalid, std::format("\"{}\" is not in the image's {}, and is no id below 2147483647", wanted, file)};
}

}  // namespace

Result<isolate::Account> resolve_image_user(std::string_view passwd, std::string_view group, std::string_view user,
                                            const std::vector<std::string>& extra) {
  const std::vector<Fields> users = account_rows(passwd), groups = account_rows(group);
  const size_t colon = user.find(':');
  const std::string_view name = user.substr(0, colon).empty() ? "0" : user.substr(0, colon);
  const std::string_view group_name = colon == std::string_view::npos ? "" : user.substr(colon + 1);
  isolate::Account out{.gid = 0, .home = "/"};
  STEPPE_TRY(out.uid, id_of(users, name, "/etc/passwd").wrap("user"));
  if (const Fields* row = find_row(users, name)) {
    out.name = (*row)[0];
    out.gid = account_id((*row)[3]).value_or(0);
    if (!(*row)[5].empty()) out.home = (*row)[5];
  }
  if (!group_name.empty()) {
    STEPPE_TRY(out.gid, id_of(groups, group_name, "/etc/group").wrap("group"));
  } else if (!out.name.empty()) {
    for (const Fields& row : groups) {
      if (std::ranges::contains(split(row[3], ','), out.name)) out.groups.push_back(*account_id(row[2]));
    }
  }
  // Also the primary one, or a set-gid program could drop it and escape a negative group permission (CVE-2022-36109).
  out.groups.push_back(out.gid);
  for (const std::string& one : extra) {
    STEPPE_TRY(const uint32_t id, id_of(groups, one, "/etc/group").wrap("group_add"));
    out.groups.push_back(id);
  }
  std::ranges::sort(out.groups);
  out.groups.erase(std::ranges::unique(out.groups).begin(), out.groups.end());
  return out;
}

}  // namespace steppe::oci

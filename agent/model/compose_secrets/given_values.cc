#include "agent/model/compose_secrets/given_values.h"

#include <algorithm>
#include <format>
#include <map>
#include <ranges>

#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

GivenValues with_stored_checksums(const GivenValues& sent, const GivenValues& stored) {
  std::multimap<std::string_view, std::string_view> checksums;
  for (const schema::GivenValue& one : stored) checksums.emplace(one.name(), one.checksum());

  GivenValues out;
  for (const schema::GivenValue& one : sent) {
    const auto [first, last] = checksums.equal_range(one.name());
    if (!one.checksum().empty() || first == last) {
      *out.Add() = one;
      continue;
    }

    for (const std::string_view checksum : std::ranges::subrange(first, last) | std::views::values) {
      schema::GivenValue& added = *out.Add() = one;
      added.set_checksum(std::string(checksum));
    }
    checksums.erase(first, last);
  }
  return out;
}

bool sets_new_value(const schema::Variable& before, const schema::Variable& sent, const std::string& item) {
  if (!sent.items().contains(item)) return false;
  return !before.items().contains(item) || before.items().at(item) != sent.items().at(item);
}

// A file's name may have characters that an item's name has not, so only their numbers are compared.
std::string_view name_in_files(const std::string& item, const schema::Task& reader) {
  const std::string_view name = unnumbered_name(item);
  const auto has_the_number = [&](const schema::Template& file) {
    return file.dest_path().ends_with(item.substr(name.size()));
  };
  const bool is_own_name =
      name.empty() || reader.env().contains(item) || std::ranges::any_of(reader.templates(), has_the_number);
  return is_own_name ? item : name;
}

}  // namespace

schema::GivenValue given_value(std::string_view name, std::string_view value, std::string_view item) {
  schema::GivenValue out;
  out.set_name(std::string(name));
  out.set_checksum(std::format("{:08x}", crc32c(as_bytes(value))));
  out.set_item(std::string(item));
  return out;
}

std::string_view unnumbered_name(std::string_view item) {
  const size_t end = item.rfind("__");
  return end != std::string_view::npos && parse_uint(item.substr(end + 2)).ok() ? item.substr(0, end) : "";
}

GivenValues assume_given(const schema::Variable& stored, const schema::Task& reader) {
  GivenValues out;
  for (const auto& [item, value] : std::map<std::string, std::string>(stored.items().begin(), stored.items().end()))
    *out.Add() = given_value(name_in_files(item, reader), value, item);
  return out;
}

GivenValues given_after_write(const schema::Variable& before, const schema::Variable& sent) {
  GivenValues out = sent.given().empty() ? before.given() : with_stored_checksums(sent.given(), before.given());

  // `var put PATH PASSWORD=...` drops PASSWORD__2, and means to replace it.
  for (schema::GivenValue& one : out) {
    if (!sent.items().contains(one.item()) && sets_new_value(before, sent, one.name())) one.set_item(one.name());
  }
  return out;
}

}  // namespace steppe::model

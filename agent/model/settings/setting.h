#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::schema {
class Job;
class Task;
class TaskGroup;
}  // namespace steppe::schema

// What a job setting is, and how its value is read. job_settings.h declares the settings. Pure.
namespace steppe::job_settings {

// The blocks whose `meta` may have a setting, as bits.
using Places = uint8_t;
inline constexpr Places kJob = 1, kGroup = 2, kTask = 4;

// The forms that a value may have. They are tried in this order, and words match in any case.
struct Type {
  bool is_switch = false;  // "on", "true", "off" or "false"
  std::array<std::string_view, 3> words = {};
  Duration min_duration = {}, max_duration = {};
  uint64_t min_number = 0, max_number = 0;
  bool takes_percentage = false;
  std::string_view text = {};  // describes any other text, which the setting's own room checks
  bool may_be_empty = false;  // and then counts as absent
};

// The views point into the job, or into the table.
struct Value {
  bool is_given = false;  // otherwise it is the default
  std::optional<bool> on = {};
  std::string_view word = {};
  std::optional<Duration> duration = {};
  std::optional<uint64_t> number = {};
  bool is_percentage = false;
  std::string_view text = {};  // as written, without white space around it

  bool is_on() const { return on.value_or(false); }
  // The entries between commas, without empty ones.
  std::vector<std::string_view> list() const;
};

enum class Change : uint8_t { kReplacesTasks, kInPlace };

enum class Author : uint8_t {
  kJobFile,  // A Compose file has keys of its own for it.
  kJobOrComposeFile,  // `x-steppe` takes it by name()
  kSteppe,  // A command writes it, and it is not checked.
};

struct Setting {
  const char* key;
  Places places;
  Type type;
  std::string_view fallback = {};  // the default, written as a value
  std::string_view otherwise = {};  // says what holds, if no one value is the default
  Change change = Change::kReplacesTasks;
  Author author = Author::kJobFile;
  // Nodes of release 0.2.0 read only "true", "false" and words in lower case, so it is stored in that spelling.
  bool is_respelled = false;
  std::string_view help;

  // The key without its prefix.
  std::string_view name() const;

  // kInvalid names the key and what it takes.
  Result<Value> parse(std::string_view text) const;

  // An earlier release may have stored any text. One that does not parse counts as absent.
  Value of(const schema::Job& job) const;
  Value of(const schema::TaskGroup& group) const;
  Value of(const schema::Task& task) const;
  // The group's value, or else its job's.
  Value of(const schema::Job& job, const schema::TaskGroup& group) const;
};

// As in: "on", "off" or a duration from 5s to 24h
std::string describe(const Type& type);
// As in: the job or a group
std::string describe(Places places);

}  // namespace steppe::job_settings

#include "agent/server/tenancy/variable_rules.h"

#include <algorithm>
#include <format>

#include "agent/model/quoted.h"
#include "agent/model/validate.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr size_t kLongestVariablePath = 128;
constexpr size_t kLargestVariable = size_t{64} << 10;
constexpr Duration kUsualLockTerm = std::chrono::seconds(15);
constexpr Duration kShortestLock = std::chrono::seconds(10);
constexpr Duration kLongestLock = std::chrono::hours(24);

Result<Duration> lock_term(const schema::Value& value) {
  Duration term(value.integer());
  if (value.has_number() || value.has_boolean() || value.has_list() || value.has_object())
    return Error(Code::kInvalid, "a lock's TTL and delay are durations, such as \"15s\"");
  if (!value.text().empty()) {
    STEPPE_TRY(term, parse_duration(value.text()));
  }
  return term == Duration::zero() ? kUsualLockTerm : term;
}

}  // namespace

schema::VariableRecord VariableRow::record() const { return tables::kVariables.decode_or_blank(item); }

schema::VariableLock lock_of_record(const schema::VariableRecord& record) {
  schema::VariableLock lock;
  lock.set_id(record.lock_id());
  lock.mutable_ttl()->set_text(format_duration(Duration(record.lock_ttl_ns())));
  lock.mutable_lock_delay()->set_text(format_duration(Duration(record.lock_delay_ns())));
  return lock;
}

schema::Variable VariableRow::metadata(Lock lock) const {
  const schema::VariableRecord clear = record();
  schema::Variable out;
  out.set_namespace_(std::string(space()));
  out.set_path(std::string(path()));
  if (lock == Lock::kShown && !clear.lock_id().empty()) *out.mutable_lock() = lock_of_record(clear);
  out.set_create_index(item.create_index());
  out.set_create_time(clear.create_time());
  out.set_modify_index(item.modify_index());
  out.set_modify_time(clear.modify_time());
  return out;
}

std::string variable_id(std::string_view space, std::string_view path) {
  return std::string(space).append(1, '\0').append(path);
}

std::optional<VariableRow> find_variable(const state::Snapshot& snapshot, std::string_view space,
                                         std::string_view path) {
  const auto item = snapshot.item(tables::kVariables, variable_id(space, path));
  return item ? std::optional(VariableRow{*item}) : std::nullopt;
}

void each_variable(const state::Snapshot& snapshot, const VariableRange& range,
                   const std::function<bool(const VariableRow&)>& visit) {
  const bool everywhere = range.space == "*";
  const std::string start = everywhere ? std::string() : variable_id(range.space, range.prefix);
  // Paths are ASCII: 0x7f stands behind all that begin so.
  const std::string from = range.order == state::Order::kReverse && !everywhere ? start + '\x7f' : start;
  snapshot.each_item(tables::kVariables, from, range.order, [&](const state::ItemView& item) {
    if (!item.id().starts_with(start)) return false;
    const VariableRow row{item};
    return !item.id().contains('\0') || !row.path().starts_with(range.prefix) || visit(row);
  });
}

Result<> open_variable(Keyring& keyring, const VariableRow& row, schema::Variable& out) {
  Result<Keyring::Opened> opened = keyring.open_item(tables::kVariables, row.item);
  if (!opened.ok()) {
    std::string why = opened.error().message();
    std::ranges::replace(why, '\0', ' ');
    // A key that is gone is not a variable that is not there, nor a right that is lacking.
    return Error(opened.error().code() == Code::kUnavailable ? Code::kUnavailable : Code::kCorrupt, std::move(why));
  }
  schema::VariableItems items;
  if (!items.ParseFromString(opened->secret.reveal()))
    return Error(Code::kCorrupt, std::format("variable {} does not decode", row.path()));
  out.mutable_items()->swap(*items.mutable_values());
  out.mutable_given()->Swap(items.mutable_given());
  return {};
}

Result<> check_variable_path(std::string_view path) {
  const auto refuse = [](std::string why) { return Error(Code::kInvalid, std::move(why)); };
  const bool of_node = path.starts_with("nomad/nodes/");
  const auto plain = [&](char c) {
    if (c == '.') return of_node && !path.contains("/.");  // Host names have dots.
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-_~/").contains(c);
  };
  if (path.empty()) return refuse("variable requires path");
  if (path.size() > kLongestVariablePath || !std::ranges::all_of(path, plain))
    return refuse("invalid path " + model::go_quoted(path));
  const std::vector<std::string_view> parts = split(path, '/');
  if (parts[0] != "nomad" || of_node) return {};
  const std::string_view below = parts.size() > 1 ? parts[1] : "";
  if (below == "jobs" || below == "sentinel" || (below == "job-templates" && parts.size() == 3)) return {};
  return refuse(
      R"("nomad" is a reserved top-level directory: it holds "nomad/jobs", what is below that, "nomad/nodes/NODE" and "nomad/job-templates/NAME")");
}

Result<> check_variable_size(const schema::Variable& variable) {
  size_t size = 0;
  for (const auto& [key, value] : variable.items()) size += key.size() + value.size();
  if (size > kLargestVariable) return Error(Code::kInvalid, "variables are limited to 64KiB in total size");

  size_t given_size = 0;
  for (const schema::GivenValue& one : variable.given()) given_size += one.ByteSizeLong() + 1;
  if (given_size > kLargestVariable) return Error(Code::kInvalid, "ComposeGiven is limited to 64KiB");
  return {};
}

Result<> read_lock_terms(const schema::VariableLock& asked, schema::VariableRecord& record) {
  STEPPE_TRY(const Duration ttl, lock_term(asked.ttl()));
  STEPPE_TRY(const Duration delay, lock_term(asked.lock_delay()));
  std::vector<std::string> errors;
  if (ttl < Duration::zero() || delay < Duration::zero()) errors.emplace_back("Lock delay and TTL must be positive");
  if (ttl < kShortestLock || ttl > kLongestLock) errors.emplace_back("TTL must be between 10 seconds and 24 hours");
  if (delay > kLongestLock) errors.emplace_back("Lock delay must be 24 hours at most");
  if (!errors.empty()) return Error(Code::kInvalid, model::join_errors(errors));
  record.set_lock_ttl_ns(ttl.count());
  record.set_lock_delay_ns(delay.count());
  return {};
}

}  // namespace steppe::server

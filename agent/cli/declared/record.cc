#include "agent/cli/declared/record.h"

#include <format>

#include "agent/cli/core/command.h"
#include "agent/cli/declared/keyed_lines.h"
#include "agent/schema/codec.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

constexpr const char* kRecordFormat = "1";
constexpr size_t kFullPageBytes = 16 << 10;  // A variable holds 64 KiB.
constexpr size_t kMaxValueBytes = 96;  // of one entry

std::string pruned_mark(const Object& object) { return std::format("pruned-{}", object.index); }

// Returns the paths without `prefix`.
io::Task<Result<std::vector<std::string>>> variables_below(Session& session, std::string prefix) {
  http::Query query = in_space(session.record_space);
  query.add("prefix", prefix);
  STEPPE_CO_TRY(const http::Response answer, co_await session.context.exchange("GET", "/v1/vars", std::move(query)));

  std::vector<std::string> paths;
  if (answer.status == 403) co_return paths;
  if (answer.status != 200) co_return refusal(answer);

  schema::VariableListReply reply;
  STEPPE_CO_TRY_VOID(read_answer(std::format("{{\"Variables\":{}}}", answer.body), &reply));
  for (const schema::Variable& variable : reply.variables()) {
    if (variable.path().starts_with(prefix)) paths.push_back(variable.path().substr(prefix.size()));
  }
  co_return paths;
}

}  // namespace

io::Task<Result<std::set<std::string>>> Record::folder_names(Session& session) {
  STEPPE_CO_TRY(const std::vector<std::string> paths, co_await variables_below(session, std::string(kRecordPrefix)));
  std::set<std::string> names;
  for (const std::string& path : paths) names.insert(path.substr(0, path.find('/')));
  co_return names;
}

io::Task<std::set<std::string>> Record::other_spaces(Session& session, std::string folder) {
  http::Query query = in_space("*");
  query.add("prefix", std::format("{}{}/", kRecordPrefix, folder));
  schema::VariableListReply reply;
  (void)co_await session.context.get_into("/v1/vars", std::move(query), &reply, "Variables");

  std::set<std::string> spaces;
  for (const schema::Variable& page : reply.variables()) spaces.insert(page.namespace_());
  spaces.erase(session.record_space);
  co_return spaces;
}

io::Task<Result<Record>> Record::load(Session& session, std::string folder) {
  Record record;
  record.folder_ = folder;
  record.space_ = session.record_space;
  if (folder.empty()) co_return record;

  const std::string prefix = std::format("{}{}/", kRecordPrefix, folder);
  STEPPE_CO_TRY(const std::vector<std::string> pages, co_await variables_below(session, prefix));
  for (const std::string& page : pages) {
    const Result<uint64_t> number = parse_uint(page);
    if (!number.ok()) continue;
    const Result<> loaded = co_await record.load_page(session.context, *number);
    if (!loaded.ok())
      co_return loaded.error().wrap(std::format("the folder's record in the variable {}{}", prefix, page));
  }

  // An export finds the folder's name by it, even if the folder makes nothing.
  if (record.pages_.empty()) record.changed_.insert(0);
  co_return record;
}

io::Task<Result<>> Record::load_page(Context& context, uint64_t number) {
  schema::Variable variable;
  STEPPE_CO_TRY_VOID(co_await context.get_into(route_of(number), in_space(space_), &variable));
  auto& items = *variable.mutable_items();
  if (items["format"] != kRecordFormat)
    co_return Error(Code::kUnsupported, "it has an unknown format: use the release that wrote it");

  STEPPE_CO_TRY(const KeyedLines lines, parse_keyed_lines(items["objects"], 3));
  pages_[number].modify_index = variable.modify_index();
  for (const auto& [key, values] : lines) {
    STEPPE_CO_TRY(const uint64_t create_index, parse_uint(values[1]));
    if (entries_.emplace(key, Entry{values[0] == "made", create_index, values[2]}).second) place(key, number);
    else changed_.insert(number);
  }
  co_return Result<>();
}

Record::Entry Record::entry(const Key& key) const {
  const auto found = entries_.find(key);
  return found == entries_.end() ? Entry() : found->second;
}

void Record::place(const Key& key, uint64_t page) {
  page_of_[key] = page;
  pages_[page].keys.insert(key);
  pages_[page].bytes += keyed_line(key, {}).size() + kMaxValueBytes;
}

void Record::set(const Key& key, const Entry& entry) {
  if (folder_.empty() || entry == this->entry(key)) return;

  if (!page_of_.contains(key)) {
    while (pages_[first_with_room_].bytes >= kFullPageBytes) ++first_with_room_;
    place(key, first_with_room_);
  }
  changed_.insert(page_of_.at(key));

  if (entry == Entry()) entries_.erase(key);
  else entries_[key] = entry;
}

void Record::set_pruned(const Key& key, const Object& remains) {
  set(key, {true, remains.create_index, pruned_mark(remains)});
}

bool Record::is_pruned(const Key& key, const Object& live) const { return entry(key).submitted == pruned_mark(live); }

std::string Record::route_of(uint64_t page) const {
  return std::format("/v1/var/{}{}/{}", kRecordPrefix, folder_, page);
}

Call Record::write_call() const { return {"PUT", route_of(0), space_}; }

io::Task<Result<>> Record::save(Context& context) {
  while (!changed_.empty()) {
    const uint64_t number = *changed_.begin();
    Page& page = pages_[number];
    schema::Variable variable;
    (*variable.mutable_items())["format"] = kRecordFormat;
    std::string& lines = (*variable.mutable_items())["objects"];
    for (const Key& key : page.keys) {
      const Entry one = entry(key);
      if (one == Entry()) continue;
      lines += keyed_line(key, {one.is_made ? "made" : "found", std::to_string(one.create_index), one.submitted});
    }

    http::Query query = in_space(space_);
    query.add("cas", std::to_string(page.modify_index));
    STEPPE_CO_TRY(const http::Response answer,
                  co_await context.exchange("PUT", route_of(number), std::move(query), schema::write_json(variable)));
    if (answer.status == 409)
      co_return Error(Code::kExists, "another apply of this folder has changed its record: wait until that has ended");
    if (answer.status != 200) co_return refusal(answer).wrap("write the folder's record");

    STEPPE_CO_TRY_VOID(read_answer(answer.body, &variable));
    page.modify_index = variable.modify_index();
    changed_.erase(number);
  }
  co_return Result<>();
}

}  // namespace steppe::cli::declared

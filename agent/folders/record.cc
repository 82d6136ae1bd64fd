#include "agent/folders/record.h"

#include <algorithm>
#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::folders {
namespace {

constexpr std::string_view kFormerPrefix = "steppe/folders/";
constexpr std::string_view kMigratedThrough = "folder_records";  // a row of kClusterFacts, with an index

// A line has an object's kind, namespace and name, "made" or "found", its create index, and a digest or "pruned-INDEX".
std::optional<schema::FolderEntry> entry_of_line(std::string_view line, const server::VariableRow& page) {
  const std::vector<std::string_view> cells = split(line, '\t');
  if (cells.size() != 6) return std::nullopt;

  schema::FolderEntry entry;
  entry.set_folder(std::string(split(page.path().substr(kFormerPrefix.size()), '/').front()));
  entry.mutable_key()->set_kind(to_utf8(percent_decode_leniently(cells[0])));
  entry.mutable_key()->set_namespace_(to_utf8(percent_decode_leniently(cells[1])));
  entry.mutable_key()->set_name(to_utf8(percent_decode_leniently(cells[2])));
  entry.set_made(cells[3] == "made");
  entry.set_created_at(parse_uint(cells[4]).value_or(0));

  // A team may write any variable of its namespace, and so could have claimed what is not its own.
  if (page.space() != "steppe" && page.space() != entry.key().namespace_())
    entry.set_doubted_in(std::string(page.space()));

  constexpr std::string_view kPruned = "pruned-";
  if (cells[5].starts_with(kPruned)) {
    entry.set_pruned_at(parse_uint(cells[5].substr(kPruned.size())).value_or(0));
  } else if (!cells[5].empty()) {
    entry.set_runs_once(true);
    (*entry.mutable_inputs())["files"] = std::string(cells[5]);
  }
  return entry;
}

// Two tokens may have kept two records of one folder. What either has made is the folder's.
endpoint::Outcome<> add_page(server::Core& core, const state::Snapshot& snapshot, const server::VariableRow& page,
                             server::ItemBatch& batch) {
  schema::Variable variable;
  STEPPE_TRY_VOID(server::open_variable(*core.keyring, page, variable));

  for (const std::string_view line : split((*variable.mutable_items())["objects"], '\n')) {
    const std::optional<schema::FolderEntry> former = entry_of_line(line, page);
    if (!former) continue;

    const std::string id = entry_id(former->folder(), former->key());
    schema::FolderEntry entry = tables::kFolderEntries.find(snapshot, id).value_or(*former);
    if (former->made() && former->doubted_in().empty()) {
      entry.set_made(true);
      entry.set_created_at(former->created_at());
      entry.clear_doubted_in();
    }
    batch.put(tables::kFolderEntries, id, entry);
  }
  return {};
}

}  // namespace

std::string entry_id(std::string_view folder, const schema::FolderKey& key) {
  return join({std::string(folder), key.kind(), key.namespace_(), key.name()}, std::string_view("\0", 1));
}

schema::FolderEntry entry_of(const state::Snapshot& snapshot, const std::string& folder, const schema::FolderKey& key) {
  schema::FolderEntry entry = tables::kFolderEntries.find_or_new(snapshot, entry_id(folder, key)).row;
  entry.set_folder(folder);
  *entry.mutable_key() = key;
  return entry;
}

std::vector<schema::FolderEntry> entries_of(const state::Snapshot& snapshot, const std::string& folder) {
  return tables::kFolderEntries.list(snapshot, folder == "*" ? "" : folder + '\0');
}

std::optional<schema::FolderEntry> entry_elsewhere(const state::Snapshot& snapshot, const schema::FolderEntry& entry) {
  // Each step skips one folder's rows. Those of the folders without a name come first, and do not count.
  for (std::string from = "\1"; !from.empty();) {
    std::string folder;
    snapshot.each_item(tables::kFolderEntries, from, state::Order::kForward, [&](const state::ItemView& item) {
      folder = item.id().substr(0, item.id().find('\0'));
      return false;
    });

    auto other = tables::kFolderEntries.find(snapshot, entry_id(folder, entry.key()));
    const bool declares_it = other && other->pruned_at() == 0 && other->doubted_in().empty();
    if (declares_it && !folder.empty() && folder != entry.folder()) return other;
    from = folder.empty() ? "" : folder + '\1';
  }
  return std::nullopt;
}

io::Task<endpoint::Outcome<>> migrate_records(server::Core& core) {
  // The oldest page comes first, so the one index tells which are done.
  while (true) {
    const state::Snapshot snapshot = core.store.snapshot();
    const state::Stored<std::string> mark = tables::kClusterFacts.find_or_new(snapshot, kMigratedThrough);
    const uint64_t through = parse_uint(mark.row).value_or(0);

    std::optional<server::VariableRow> next;
    for (const std::string& space : server::namespace_names(snapshot)) {
      server::each_variable(snapshot, {space, kFormerPrefix}, [&](const server::VariableRow& page) {
        const uint64_t index = page.item.modify_index();
        if (index > through && (!next || index < next->item.modify_index())) next = page;
        return true;
      });
    }
    if (!next) co_return endpoint::Outcome<>();

    server::ItemBatch batch;
    STEPPE_CO_TRY_VOID(add_page(core, snapshot, *next, batch));
    batch.put(tables::kClusterFacts, kMigratedThrough, std::to_string(next->item.modify_index())).if_index(mark.index);
    STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  }
}

}  // namespace steppe::folders

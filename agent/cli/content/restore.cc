// `content restore`: gives the cluster the pushed files that a restore from a snapshot has left missing.
#include <filesystem>
#include <format>
#include <set>

#include "agent/cli/content/commands.h"
#include "agent/cli/content/upload.h"
#include "agent/lib/content_names/content_names.h"

namespace steppe::cli {
namespace {

namespace fs = std::filesystem;

std::string digest_by_name(const fs::path& path) { return "sha256:" + path.filename().string(); }

// A server names each file by its digest.
Result<std::vector<fs::path>> content_files_below(const fs::path& folder) {
  std::vector<fs::path> files;
  std::error_code failed;
  for (fs::recursive_directory_iterator entry(folder, failed), end; !failed && entry != end; entry.increment(failed)) {
    if (content::is_digest(digest_by_name(entry->path()))) files.push_back(entry->path());
  }

  if (failed) return {Code::kIo, failed.message()};
  if (files.empty())
    return {Code::kNotFound, "it has no pushed files: name what restic has fetched, or a server's folder `content`"};
  return files;
}

io::Task<Result<schema::ContentListReply>> list_everywhere(Context& context) {
  http::Query query;
  query.add("namespace", context.options().space.empty() ? "*" : context.options().space);
  schema::ContentListReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/content", std::move(query), &reply, "Items"));
  co_return reply;
}

// Returns whether the cluster lacked the file.
io::Task<Result<bool>> restore_file(Context& context, const std::set<std::string>& spaces, fs::path path) {
  STEPPE_CO_TRY(LocalBlob blob, LocalBlob::of_path(path));
  blob.digest = digest_by_name(path);  // The leader checks it.

  bool was_sent = false;
  for (const std::string& space : spaces) {
    http::Query place;
    place.add("namespace", space);
    const Result<StoredBlob> stored = co_await store_blob(context, std::move(place), blob, {});
    if (stored.ok()) was_sent = was_sent || stored->was_sent;
    else if (stored.error().code() != Code::kExists) co_return stored.error();
  }
  co_return was_sent;
}

}  // namespace

io::Task<int> restore_content(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: a folder");
  const Result<std::vector<fs::path>> files = content_files_below(flags.words()[0]);
  if (!files.ok()) co_return fail(context, "reading " + flags.words()[0], files.error());

  const Result<schema::ContentListReply> before = co_await list_everywhere(context);
  if (!before.ok()) co_return fail(context, "listing content", before.error());
  std::set<std::string> spaces;
  for (const schema::ContentItem& item : before->items()) spaces.insert(item.namespace_());

  int status = 0;
  size_t restored = 0;
  for (const fs::path& path : *files) {
    const Result<bool> was_sent = co_await restore_file(context, spaces, path);
    if (!was_sent.ok()) status = fail(context, "restoring " + path.string(), was_sent.error());
    else if (*was_sent) ++restored;
  }
  context.ui().line(std::format("Restored {} of the folder's {} files", restored, files->size()));

  const Result<schema::ContentListReply> after = co_await list_everywhere(context);
  if (!after.ok()) co_return fail(context, "listing content", after.error());
  for (const schema::ContentItem& item : after->items()) {
    if (!item.missing()) continue;
    context.ui().warn(std::format("Still missing in namespace {}: {}", item.namespace_(), item.name()));
    status = 1;
  }
  co_return status;
}

}  // namespace steppe::cli

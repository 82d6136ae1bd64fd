#include "agent/cli/content/commands.h"

#include <algorithm>
#include <format>

#include "agent/cli/content/local_artifacts.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/lib/content_names/content_names.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

std::string status_of(const schema::ContentItem& item) {
  if (item.kind() == "upload") return "unfinished";
  return item.missing() ? "missing" : "stored";
}

io::Task<int> list_content(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::ContentListReply reply;
  const Result<> got = co_await context.get_into("/v1/content", {}, &reply, "Items");
  if (!got.ok()) co_return fail(context, "listing content", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "items");

  const bool of_all = context.options().space == "*";
  std::vector<Row> rows{{"Name", "Kind", "Size", "Stored", "Jobs", "Status"}};
  if (of_all) rows[0].insert(rows[0].begin(), "Namespace");
  for (const schema::ContentItem& item : reply.items()) {
    Row& row = rows.emplace_back(Row{item.name(), item.kind(), size_text(item.size()),
                                     age(item.stored_at(), context.now_ns(), flags.on("verbose")),
                                     join({item.jobs().begin(), item.jobs().end()}, ","), status_of(item)});
    if (of_all) row.insert(row.begin(), item.namespace_());
  }
  context.ui().line(reply.items().empty() ? "No content" : table(rows));
  co_return 0;
}

io::Task<int> upload_content(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: a file or a folder");
  const std::string& path = flags.words()[0];

  // What the user names may lie anywhere, but its links may not lead out of it.
  UploadBounds bounds;
  const Result<std::filesystem::path> real = bounds.resolve(path);
  if (real.ok() && !flags.on(kUploadOutside.name)) bounds.folder = *real;
  const Result<LocalArtifact> artifact = LocalArtifact::read(path, bounds, context.environment());
  if (!artifact.ok()) co_return fail(context, "reading " + path, artifact.error());

  schema::ContentCommitRequest names;
  names.set_artifact(artifact->file_name);
  const Result<StoredBlob> stored = co_await store_blob(context, {}, artifact->blob, names);
  if (!stored.ok()) co_return fail(context, "uploading " + path, stored.error());
  context.ui().line(stored->name);
  co_return 0;
}

io::Task<int> remove_names(Context& context, std::vector<std::string> names, http::Query options) {
  for (const std::string& name : names) {
    http::Query query = options;
    query.add("name", name);
    const Result<http::Response> removed = co_await context.request("DELETE", "/v1/content", std::move(query));
    if (!removed.ok()) co_return fail(context, "removing " + name, removed.error());
    context.ui().line("Removed " + name);
  }
  co_return 0;
}

io::Task<int> remove_content(Context& context, const Flags& flags) {
  if (flags.words().empty())
    co_return misused(context, "This command takes one or more names, as `content list` shows them");

  http::Query options;
  if (flags.on("force")) options.add("force", "true");
  co_return co_await remove_names(context, flags.words(), std::move(options));
}

// Returns the newest first.
std::vector<schema::ContentItem> tags_of(const schema::ContentListReply& list, const std::string& name) {
  const std::string repository =
      name.starts_with(content::pushed_repository("")) ? name : content::pushed_repository(name);
  std::vector<schema::ContentItem> tags;
  for (const schema::ContentItem& item : list.items()) {
    if (item.kind() == "image" && item.name().starts_with(repository + ":")) tags.push_back(item);
  }
  std::ranges::stable_sort(tags, std::greater(), &schema::ContentItem::stored_at);
  return tags;
}

io::Task<int> prune_content(Context& context, const Flags& flags) {
  if (flags.words().size() != 1 || flags.words()[0].contains(':'))
    co_return misused(context, "This command takes one argument: an image's name without a tag");
  const uint64_t keep = flags.unsigned_number("keep", 0).value_or(0);
  if (keep == 0) co_return misused(context, "-keep must say how many tags stay: 1 or more");
  if (context.options().space == "*") co_return misused(context, "This command works in one namespace");

  schema::ContentListReply reply;
  const Result<> got = co_await context.get_into("/v1/content", {}, &reply, "Items");
  if (!got.ok()) co_return fail(context, "listing content", got.error());
  const std::vector<schema::ContentItem> tags = tags_of(reply, flags.words()[0]);
  if (tags.empty()) {
    co_return fail(
        context, "pruning " + flags.words()[0],
        Error(Code::kNotFound, "the namespace has no tags of that name: `steppe content list` shows its images"));
  }

  std::vector<std::string> old;
  for (size_t i = keep; i < tags.size(); ++i) {
    if (tags[i].jobs().empty()) old.push_back(tags[i].name());
    else context.ui().line(std::format("Kept {}: a version of job {} needs it", tags[i].name(), tags[i].jobs(0)));
  }
  if (old.empty()) context.ui().line("Nothing to remove");
  co_return co_await remove_names(context, std::move(old), {});
}

}  // namespace

void add_content_commands(std::vector<Command>& all) {
  const Spec force{"force", kSwitch, "also what a job's version needs"};
  const Spec keep{"keep", kText, "how many of the last pushed tags stay"};
  add_rows(all,
           {{"content", "", "the images and artifacts that the cluster holds"},
            {"content list", "", "list a namespace's images and artifacts", {kVerbose, kJson}, list_content},
            {"content prune", "<name>", "remove all but the last tags of an image", {keep}, prune_content},
            {"content remove", "<name>...", "remove a tag, image, artifact or upload", {force}, remove_content},
            {"content restore", "<folder>", "store missing files from a backup or a lost server", {}, restore_content},
            {"content upload",
             "<path>",
             "store a file or a folder, and print its artifact source",
             {kUploadOutside},
             upload_content},
            {"container image push",
             "<source> [name]",
             "store an archive, an OCI layout or a local image in the cluster",
             {},
             push_image}});
}

}  // namespace steppe::cli

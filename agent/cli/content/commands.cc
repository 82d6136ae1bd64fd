#include "agent/cli/content/commands.h"

#include <format>

#include "agent/cli/content/local_artifacts.h"
#include "agent/cli/core/shared_flags.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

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
    Row& row = rows.emplace_back(Row{
        item.name(), item.kind(), size_text(item.size()), age(item.stored_at(), context.now_ns(), flags.on("verbose")),
        join({item.jobs().begin(), item.jobs().end()}, ","), item.missing() ? "missing" : "stored"});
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

io::Task<int> remove_content(Context& context, const Flags& flags) {
  if (flags.words().empty())
    co_return misused(context, "This command takes one or more names, as `content list` shows them");

  for (const std::string& name : flags.words()) {
    http::Query query;
    query.add("name", name);
    if (flags.on("force")) query.add("force", "true");
    const Result<http::Response> removed = co_await context.request("DELETE", "/v1/content", std::move(query));
    if (!removed.ok()) co_return fail(context, "removing " + name, removed.error());
    context.ui().line("Removed " + name);
  }
  co_return 0;
}

}  // namespace

void add_content_commands(std::vector<Command>& all) {
  const Spec force{"force", kSwitch, "also what a job's version needs"};
  add_rows(all, {{"content", "", "the images and artifacts that the cluster holds"},
                 {"content list", "", "list a namespace's images and artifacts", {kVerbose, kJson}, list_content},
                 {"content remove", "<name>...", "remove a tag, an image or an artifact", {force}, remove_content},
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

#include "agent/server/backups/content_files.h"

#include <set>

#include "agent/lib/content_names/content_names.h"
#include "agent/schema/content.pb.h"
#include "agent/state/tables/tables.h"
#include "init/io/path_file.h"

namespace steppe::server {

// A snapshot of restic's records each path that it is given, so it gets the folder, and the names to leave out.
Result<ContentToSave> content_to_save(const state::Snapshot& snapshot, const std::string& content_directory,
                                      const std::string& list_path) {
  std::set<std::string> wanted, lost;
  tables::kContentBlobs.each(snapshot, "", [&](const state::ItemView&, const schema::ContentBlob& blob) {
    if (blob.pushed() && content::is_digest(blob.digest()))
      (blob.missing() ? lost : wanted).insert(content::digits_of(blob.digest()));
  });
  if (wanted.empty()) return ContentToSave{.lost = lost.size()};

  const std::string folder = content::files_directory(content_directory);
  const Result<std::vector<std::string>> names = io::list_path(folder);
  if (!names.ok()) return ContentToSave{.lacking = wanted.size(), .lost = lost.size()};

  std::string left_out = "*.part\n";
  for (const std::string& name : *names) {
    if (wanted.erase(name) == 0) left_out += name + "\n";
  }
  STEPPE_TRY_VOID(io::create_path(list_path, left_out));
  return ContentToSave{
      .arguments = {"--exclude-file=" + list_path, folder}, .lacking = wanted.size(), .lost = lost.size()};
}

}  // namespace steppe::server

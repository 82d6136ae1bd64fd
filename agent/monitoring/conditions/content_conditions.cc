#include "agent/monitoring/conditions/content_conditions.h"

#include <format>

#include "agent/monitoring/conditions/steps.h"
#include "agent/server/content/listing.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::conditions {

std::map<std::string, std::string> missing_content(const state::Snapshot& snapshot) {
  constexpr size_t kNamesShown = 3;
  std::set<std::string> spaces;
  tables::kContentBlobs.each(snapshot, "", [&](const state::ItemView&, const schema::ContentBlob& blob) {
    if (blob.missing()) spaces.insert(blob.namespace_());
  });

  std::map<std::string, std::string> causes;
  for (const std::string& space : spaces) {
    std::vector<std::string> names;
    for (const schema::ContentItem& item : content::items_of(snapshot, space)) {
      if (item.missing()) names.push_back(one_line(item.name(), 160));
    }
    if (names.empty()) continue;

    const size_t more = names.size() - std::min(names.size(), kNamesShown);
    names.resize(names.size() - more);
    causes[space] = std::format("no server has the files of {}{} in namespace {}", join(names, ", "),
                                more == 0 ? "" : std::format(" and {} more", more), space);
  }
  return causes;
}

void add_missing_content(const std::map<std::string, std::string>& causes, Findings& out) {
  for (const auto& [space, cause] : causes) {
    out.add(kContentMissing, space,
            {cause, "push the images again, and run the jobs with uploaded artifacts again from their folders: " +
                        steps::list_content(space) + " shows all that is missing"});
  }
}

}  // namespace steppe::conditions

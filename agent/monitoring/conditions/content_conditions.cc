#include "agent/monitoring/conditions/content_conditions.h"

#include <format>

#include "agent/monitoring/conditions/steps.h"
#include "agent/server/content/listing.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::conditions {

void MissingContent::update(const state::Snapshot& snapshot, const server::Changes& changes) {
  constexpr size_t kNamesShown = 3;
  std::set<std::string> spaces;
  for (const std::string& key : changes.keys(tables::kContentTags)) spaces.insert(key.substr(0, key.find('/')));
  for (const std::string& key : changes.keys(tables::kContentBlobs)) {
    spaces.insert(key.substr(0, key.find('/')));
    const auto blob = tables::kContentBlobs.find(snapshot, key);
    if (blob && blob->missing()) blobs_.insert(key);
    else blobs_.erase(key);
  }

  for (const std::string& space : spaces) {
    causes_.erase(space);
    const auto first = blobs_.lower_bound(space + '/');
    if (first == blobs_.end() || !first->starts_with(space + '/')) continue;

    std::vector<std::string> names;
    for (const schema::ContentItem& item : content::items_of(snapshot, space)) {
      if (item.missing()) names.push_back(one_line(item.name(), 160));
    }
    if (names.empty()) continue;

    const size_t more = names.size() - std::min(names.size(), kNamesShown);
    names.resize(names.size() - more);
    causes_[space] = std::format("no server has the files of {}{} in namespace {}", join(names, ", "),
                                 more == 0 ? "" : std::format(" and {} more", more), space);
  }
}

void add_missing_content(const std::map<std::string, std::string>& causes, Findings& out) {
  for (const auto& [space, cause] : causes) {
    out.add(kContentMissing, space,
            {cause, steps::restore_content() +
                        " takes them from a backup's or a lost server's files. Otherwise push the images again, and "
                        "run the jobs with uploaded artifacts again from their folders: " +
                        steps::list_content(space) +
                        " shows all that is missing. If only an old version of a job needs one, give it up with " +
                        steps::give_up_content(space)});
  }
}

}  // namespace steppe::conditions

#include "agent/content/tracker/site_file.h"

#include <algorithm>
#include <tuple>

namespace steppe::content {
namespace {

constexpr Duration kExcusedWithin = std::chrono::seconds(30);
// Reports are up to two seconds old, so a root may look a little behind.
constexpr uint64_t kTolerance = 32 << 20;
constexpr size_t kChildren = 2;

}  // namespace

void SiteFile::add_holder(const std::string& node_id, uint64_t size) {
  holders_[node_id] = size;
  downloads_.erase(node_id);
}

bool SiteFile::forget_old(MonoTime now) {
  std::erase_if(downloads_, [&](const auto& entry) { return now - entry.second.seen_at > kSilence; });
  std::erase_if(blames_, [&](const auto& entry) {
    return now - *std::max(entry.second.accused_at, entry.second.excused_at) > kBan;
  });
  return holders_.empty() && downloads_.empty();
}

bool SiteFile::is_banned(const std::string& node_id, MonoTime now) const {
  const auto found = blames_.find(node_id);
  if (found == blames_.end()) return false;

  const auto& [accused_at, excused_at] = found->second;
  if (!accused_at || now - *accused_at > kBan) return false;
  return !excused_at || std::chrono::abs(*accused_at - *excused_at) > kExcusedWithin;
}

uint64_t SiteFile::bytes_of(const std::string& node_id) const {
  const auto holder = holders_.find(node_id);
  return holder != holders_.end() ? holder->second : downloads_.at(node_id).arrived;
}

bool SiteFile::descends_from(const std::string& node_id, const std::string& ancestor) const {
  for (auto at = downloads_.find(node_id); at != downloads_.end(); at = downloads_.find(at->second.source)) {
    if (at->second.source == ancestor) return true;
  }
  return false;
}

SiteFile::Path SiteFile::path_to_root(const std::string& node_id) const {
  Path path{&node_id};
  while (!holders_.contains(*path.root)) {
    const auto at = downloads_.find(*path.root);
    if (at == downloads_.end()) return {nullptr, path.depth};
    if (at->second.source.empty()) break;
    path = {&at->second.source, path.depth + 1};
  }
  return path;
}

bool SiteFile::is_of_use(const std::string& source, const Asker& asker) const {
  const bool is_holder = holders_.contains(source);
  if (source == asker.node_id || (!is_holder && !downloads_.contains(source))) return false;
  if (std::ranges::contains(asker.report.avoid(), source) || is_banned(source, asker.now)) return false;
  if (descends_from(source, asker.node_id) || !asker.can_serve(source)) return false;

  const uint64_t arrived = asker.report.arrived();
  if (is_holder) return !asker.at_origin_with || bytes_of(source) > arrived;

  if (asker.at_origin_with) {
    // A node that has stopped growing is checking its digest, or will be passed soon.
    const Download& other = downloads_.at(source);
    const bool advances = other.grown_at && asker.now - *other.grown_at < kStall;
    const bool is_level = other.arrived >= *asker.at_origin_with && arrived > *asker.at_origin_with;
    return advances && (other.arrived > arrived || is_level);
  }
  if (bytes_of(source) > arrived) return true;

  const std::string* root = path_to_root(source).root;
  if (root == nullptr || holders_.contains(*root)) return root != nullptr;
  const Download& first = downloads_.at(*root);
  const MonoTime active_at = std::max(first.turned_at, first.grown_at.value_or(first.turned_at));
  return asker.now - active_at < kStall && first.arrived + kTolerance >= arrived;
}

std::string SiteFile::best_source(const Asker& asker) const {
  std::map<std::string_view, size_t> children;
  for (const auto& [node_id, download] : downloads_) ++children[download.source];

  std::optional<std::tuple<size_t, size_t, size_t, std::string>> best;
  const auto consider = [&](const std::string& source) {
    if (!is_of_use(source, asker)) return;
    const size_t served = children[source];
    const size_t depth = holders_.contains(source) ? 0 : path_to_root(source).depth + 1;
    const auto rank = std::tuple(served / kChildren, depth, served, source);
    if (!best || rank < *best) best = rank;
  };
  for (const auto& [node_id, size] : holders_) consider(node_id);
  for (const auto& [node_id, download] : downloads_) consider(node_id);
  return best ? std::get<std::string>(*best) : "";
}

SiteFile::Choice SiteFile::choose(const std::string& node_id, const schema::SharedDownload& report,
                                  const CanServe& can_serve, MonoTime now) {
  holders_.erase(node_id);
  if (report.was_wrong()) {
    blames_[node_id].excused_at = now;
    const auto wrong = downloads_.find(node_id);
    if (wrong != downloads_.end() && !wrong->second.source.empty() && wrong->second.source == report.wrong_source())
      blames_[report.wrong_source()].accused_at = now;
    downloads_.erase(node_id);
  }
  forget_old(now);

  const auto [entry, is_new] = downloads_.try_emplace(node_id, Download{.arrived = report.arrived(), .turned_at = now});
  Download& own = entry->second;
  Asker asker{node_id, report, can_serve, now, {}};
  if (!is_new && own.source.empty()) asker.at_origin_with = own.arrived;
  if (report.arrived() > own.arrived) own.grown_at = now;
  own.arrived = report.arrived();
  own.seen_at = now;

  std::string source;
  if (!report.origin_only()) source = is_of_use(own.source, asker) ? own.source : best_source(asker);
  if (source != own.source) {
    own.source = source;
    own.turned_at = now;
    own.grown_at.reset();
  }

  if (report.file().size() != 0) reported_size_ = report.file().size();
  const uint64_t size = holders_.empty() ? reported_size_ : holders_.begin()->second;
  return {source, source.empty() ? 0 : bytes_of(source), size};
}

}  // namespace steppe::content

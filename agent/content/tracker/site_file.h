#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "agent/schema/content.pb.h"
#include "init/base/clock.h"

namespace steppe::content {

// Chooses the sources of one file among the nodes of one site, so that the file crosses the site's link once. Pure.
//
// The downloads form a forest. Each root is a holder, which has the whole file, or a node that downloads from the origin.
// A node never gets one of its own descendants, so nobody waits for itself. When a node reports, it gets:
//
//   it has                         it gets
//   a source that is of use        the same one
//   no source, or a useless one    a useful one that serves fewer than two, nearest to a root; else the origin
//   the origin                     a holder, or a node whose own download advances and has come as far; else the origin
//
// A source is of use if it has more than the node, or if its root is a holder or has advanced lately. The last row
// joins the roots that a stall or a new leader has left. It never ends a slow start of the origin for another slow start.
class SiteFile {
 public:
  static constexpr Duration kStall = std::chrono::seconds(10);
  static constexpr Duration kSilence = std::chrono::seconds(15);  // ends a download
  static constexpr Duration kBan = std::chrono::minutes(10);

  struct Choice {
    std::string node_id;  // empty: the origin
    uint64_t bytes = 0;  // that it has
    uint64_t size = 0;  // of the file; 0: not known
  };
  using CanServe = std::function<bool(const std::string& node_id)>;

  Choice choose(const std::string& node_id, const schema::SharedDownload& report, const CanServe& can_serve,
                MonoTime now);
  void add_holder(const std::string& node_id, uint64_t size);
  void remove_holder(const std::string& node_id) { holders_.erase(node_id); }
  // Returns whether nothing is left.
  bool forget_old(MonoTime now);

 private:
  struct Download {
    std::string source;  // empty: the origin
    uint64_t arrived = 0;
    MonoTime seen_at = {}, turned_at = {};  // the second: when it took this source
    std::optional<MonoTime> grown_at = {};
  };
  // A node that passes on another's wrong bytes finds them wrong itself, which excuses it.
  struct Blame {
    std::optional<MonoTime> accused_at, excused_at;
  };
  struct Asker {
    const std::string& node_id;
    const schema::SharedDownload& report;
    const CanServe& can_serve;
    MonoTime now;
    std::optional<uint64_t> at_origin_with;  // its previous report, if it downloads from the origin
  };
  struct Path {
    const std::string* root = nullptr;  // null: the path leads to a node that has gone
    size_t depth = 0;
  };

  bool is_banned(const std::string& node_id, MonoTime now) const;
  uint64_t bytes_of(const std::string& node_id) const;
  bool descends_from(const std::string& node_id, const std::string& ancestor) const;
  Path path_to_root(const std::string& node_id) const;
  bool is_of_use(const std::string& source, const Asker& asker) const;
  std::string best_source(const Asker& asker) const;

  std::map<std::string, uint64_t> holders_;  // with the size that each reports
  std::map<std::string, Download> downloads_;
  std::map<std::string, Blame> blames_;
  uint64_t reported_size_ = 0;  // by a download
};

}  // namespace steppe::content

#include "agent/volumes/seeds/merge.h"

namespace steppe::seeds {
namespace {

struct MergePlanner {
  const kernel::Beneath& volume;
  const std::string& top;
  const Seed& seed;
  Merge out = {};

  // A missing path is mounted as an empty directory, which has nothing to lose.
  bool is_placeholder(const std::string& path, const Entry& found) const {
    if (found.type != Entry::Type::kDirectory) return false;
    const auto names = volume.list(path, 1);
    return names.ok() && names->empty();
  }

  // A service may have removed the directory, or put a link in its place.
  Result<> require_directory(const std::string& own) {
    const auto wanted = seed.entries.find(own);
    if (wanted == seed.entries.end() || wanted->second.type != Entry::Type::kDirectory)
      return {Code::kInvalid, "the list of files lacks the directory " + own};

    const std::string path = join_paths(top, own);
    if (out.changes.contains(path)) return {};
    STEPPE_TRY(const Entry found, look_at(volume, path));
    if (found.type == Entry::Type::kDirectory) return {};

    out.conflicts.insert(path);
    return place(own, wanted->second, found);
  }

  Result<> place(const std::string& own, const Entry& wanted, const Entry& found) {
    out.changes[join_paths(top, own)] = {Change::Action::kPlace, wanted, found};
    return own.empty() ? Result<>() : require_directory(parent_path(own));
  }

  Result<> compare(const std::string& own, Entry wanted, const Entry& base) {
    const bool has_new_content = !wanted.has_content_of(base);
    if (!has_new_content && wanted.access == base.access) return {};

    const std::string path = join_paths(top, own);
    STEPPE_TRY(Entry found, look_at(volume, path));
    if (has_new_content && found.type == Entry::Type::kFile && (found.size == base.size || found.size == wanted.size)) {
      STEPPE_TRY(found.content, digest_of_file(volume, path));
    }

    // An absent entry has the access of a directory that was made for a mount.
    if (found.type == wanted.type && found.access != base.access) wanted.access = found.access;
    if (!has_new_content || found.has_content_of(wanted)) {
      if (found.type == wanted.type && found.access != wanted.access)
        out.changes[path] = {Change::Action::kSetAccess, wanted, found};
      return {};
    }

    const bool loses_directory = found.type == Entry::Type::kDirectory && wanted.type != Entry::Type::kAbsent;
    if ((!found.has_content_of(base) || loses_directory) && !is_placeholder(path, found)) out.conflicts.insert(path);
    if (wanted.type != Entry::Type::kAbsent) return place(own, wanted, found);

    out.changes[path] = {Change::Action::kDelete, wanted, found};
    return {};
  }
};

}  // namespace

Result<Merge> plan_merge(const kernel::Beneath& volume, const std::string& top, const Seed& seed,
                         const Entries& baseline) {
  MergePlanner planner{volume, top, seed};
  for (const auto& [own, wanted] : seed.entries) {
    const auto base = baseline.find(join_paths(top, own));
    STEPPE_TRY_VOID(planner.compare(own, wanted, base == baseline.end() ? Entry() : base->second));
  }
  return std::move(planner.out);
}

void advance_baseline(const std::string& top, const Seed& seed, Entries& baseline) {
  for (const auto& [own, entry] : seed.entries) {
    const std::string path = join_paths(top, own);
    if (entry.type == Entry::Type::kAbsent) baseline.erase(path);
    else baseline[path] = entry;

    // '0' is the character after '/'.
    if (entry.type == Entry::Type::kFile || entry.type == Entry::Type::kLink)
      baseline.erase(baseline.lower_bound(path + "/"), baseline.lower_bound(path + "0"));
  }
}

}  // namespace steppe::seeds

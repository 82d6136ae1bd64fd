#include "agent/cli/content/folder_archive.h"

#include <algorithm>
#include <format>

#include "agent/cli/content/upload.h"
#include "agent/fetch/copy/tar_writer.h"
#include "agent/lib/content_names/content_names.h"
#include "init/io/path_file.h"

namespace steppe::cli {
namespace {

namespace fs = std::filesystem;

bool lies_in(const fs::path& path, const fs::path& folder) {
  return std::ranges::mismatch(folder, path).in1 == folder.end();
}

class FolderArchive {
 public:
  FolderArchive(fs::path top, const UploadBounds& bounds, const kernel::Fd& into)
      : top_(std::move(top)), bounds_(bounds), into_(into) {}

  // `folder` has no links, and `prefix` is its name in the archive.
  Result<> add_content(const fs::path& folder, const std::string& prefix) {
    if (std::ranges::contains(open_folders_, folder))
      return {Code::kInvalid, std::format("the link {} leads to a folder that holds it", (top_ / prefix).string())};
    open_folders_.push_back(folder);

    STEPPE_TRY(const std::vector<std::string> names, io::list_path(folder));
    for (const std::string& name : names) {
      if (name != ".git" && folder / name != bounds_.withheld) STEPPE_TRY_VOID(add(folder / name, prefix + name));
    }
    open_folders_.pop_back();
    return {};
  }

  Result<> write(std::string_view bytes) {
    written_ += bytes.size();
    if (written_ > content::kMaxFile.count)
      return {Code::kExhausted, std::format("a folder may have {} GiB at most", content::kMaxFile.count >> 30)};
    return kernel::write_all(into_, "the folder's archive", as_bytes(bytes));
  }

  const seeds::AccessList& access() const { return access_; }

 private:
  Result<> add(const fs::path& path, const std::string& name) {
    if (++entries_ > content::kMaxFilesInFolder)
      return {Code::kExhausted, std::format("a folder may have {} files at most", content::kMaxFilesInFolder)};

    std::error_code failed;
    const fs::path link = fs::read_symlink(path, failed);
    if (!failed && stays_inside(path, link))
      return write(copy::tar_header({.type = '2', .name = name, .link = link, .mode = 0777}));

    STEPPE_TRY(const fs::path real, failed ? Result<fs::path>(path) : bounds_.resolve(path));
    STEPPE_TRY(access_[name], seeds::access_of(real));
    const fs::file_status status = fs::status(real, failed);
    if (fs::is_regular_file(status))
      return add_file(real, name, (status.permissions() & fs::perms::owner_exec) != fs::perms::none);
    if (!fs::is_directory(status))
      return {Code::kInvalid, std::format("{} is neither a file nor a folder: move it away", path.string())};

    STEPPE_TRY_VOID(write(copy::tar_header({.type = '5', .name = name, .mode = 0755})));
    return add_content(real, name + "/");
  }

  // A link in a folder that a link has led to would be read from another place on the node.
  bool stays_inside(const fs::path& path, const fs::path& link) const {
    const bool is_in_place =
        std::ranges::all_of(open_folders_, [&](const fs::path& one) { return lies_in(one, top_); });
    const fs::path from_top = (path.parent_path().lexically_relative(top_) / link).lexically_normal();
    std::error_code failed;
    return is_in_place && link.is_relative() && *from_top.begin() != ".." &&
           lies_in(fs::weakly_canonical(path, failed), top_);
  }

  Result<> add_file(const fs::path& path, const std::string& name, bool is_executable) {
    STEPPE_TRY(const LocalBlob file, LocalBlob::of_path(path));
    STEPPE_TRY_VOID(write(copy::tar_header({.name = name, .size = file.size, .mode = is_executable ? 0755U : 0644U})));
    for (uint64_t from = 0; from < file.size; from += content::kPieceBytes) {
      STEPPE_TRY(const std::string piece, file.read(from, content::kPieceBytes).wrap(path.string()));
      STEPPE_TRY_VOID(write(piece));
    }
    return write(copy::tar_padding(file.size));
  }

  const fs::path top_;
  const UploadBounds& bounds_;
  const kernel::Fd& into_;
  std::vector<fs::path> open_folders_;
  seeds::AccessList access_;
  uint64_t entries_ = 0, written_ = 0;
};

}  // namespace

Result<fs::path> UploadBounds::resolve(const fs::path& path) const {
  std::error_code failed;
  fs::path real = fs::canonical(path, failed);
  if (failed) return {Code::kNotFound, std::format("{}: {}", path.string(), failed.message())};
  if (!folder || lies_in(real, *folder)) return real;

  return {Code::kDenied, std::format("{} is {}, which lies outside the folder {}: -upload-outside allows that",
                                     path.string(), real.string(), folder->string())};
}

Result<seeds::AccessList> write_folder_archive(const fs::path& folder, const UploadBounds& bounds,
                                               const kernel::Fd& into) {
  FolderArchive archive(folder, bounds, into);
  STEPPE_TRY_VOID(archive.add_content(folder, ""));
  STEPPE_TRY_VOID(archive.write(copy::tar_end()));
  return archive.access();
}

}  // namespace steppe::cli

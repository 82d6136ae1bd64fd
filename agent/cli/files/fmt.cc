#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/files/commands.h"
#include "agent/cli/files/hcl_format.h"
#include "init/hcl/parser.h"
#include "init/io/path_file.h"

namespace steppe::cli {

namespace {

constexpr Bytes kLongestHcl = Bytes::mib(16);

bool is_hcl_file(const std::string& path) { return path.ends_with(".hcl") || path.ends_with(".nomad"); }

class Formatter {
 public:
  Formatter(Context& context, const Flags& flags)
      : context_(context),
        check_(flags.on("check")),
        list_(!flags.given("list") || flags.on("list")),
        write_((!flags.given("write") || flags.on("write")) && !check_),
        recursive_(flags.on("recursive")) {}

  void check_path(const std::string& path) {
    if (path == "-") return;

    const io::PathKind kind = io::kind_of_path(path);
    if (kind == io::PathKind::kMissing) return refuse(std::format("No file or directory at {}", path));
    if (kind != io::PathKind::kDirectory && !is_hcl_file(path))
      refuse("Only .nomad and .hcl files can be processed using fmt: " + path);
  }

  void path(const std::string& path) {
    if (path != "-" && io::kind_of_path(path) == io::PathKind::kDirectory) return directory(path);
    file(path);
  }

  int code() const { return failed_ || (check_ && changed_) ? 1 : 0; }

 private:
  void refuse(const std::string& why) {
    context_.ui().error(why);
    failed_ = true;
  }

  void directory(const std::string& path) {
    const Result<std::vector<std::string>> names = io::list_path(path);
    if (!names.ok()) return refuse(names.error().message());
    for (const std::string& name : *names) {
      const std::string inner = std::format("{}/{}", path, name);
      const io::PathKind kind = io::kind_of_path(inner);
      if (kind == io::PathKind::kDirectory && recursive_) directory(inner);
      if (kind == io::PathKind::kFile && is_hcl_file(name)) file(inner);
    }
  }

  void file(const std::string& path) {
    Result<std::string> text = read_source_file(path, kLongestHcl);
    if (!text.ok()) return refuse(text.error().message());
    const hcl::Source source{path == "-" ? "<stdin>" : path, *std::move(text)};
    hcl::Diagnostics diagnostics;
    hcl::parse_body(source, diagnostics);
    if (diagnostics.has_errors()) return refuse(diagnostics.to_error().message());
    const std::string formatted = format_hcl(source);
    const bool changed = formatted != source.text;
    changed_ = changed_ || changed;
    if (changed && list_ && path != "-") context_.ui().line(path);
    if (changed && write_ && path != "-") {
      if (const Result<> written = io::overwrite_path(path, formatted); !written.ok())
        refuse(written.error().message());
    }
    if (path == "-" || (!list_ && !write_)) context_.ui().document(formatted);
  }

  Context& context_;
  const bool check_, list_, write_, recursive_;
  bool changed_ = false, failed_ = false;
};

}  // namespace

io::Task<int> format_files(Context& context, const Flags& flags) {
  Formatter formatter(context, flags);
  for (const std::string& path : flags.words()) formatter.check_path(path);
  if (formatter.code() != 0) co_return formatter.code();

  if (flags.words().empty()) formatter.path(".");
  for (const std::string& path : flags.words()) formatter.path(path);
  co_return formatter.code();
}

}  // namespace steppe::cli

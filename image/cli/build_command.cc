#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <memory>

#include "image/build/image.h"
#include "image/cli/commands.h"
#include "image/cli/disk_config.h"
#include "image/cli/progress.h"
#include "image/cli/update_reasons.h"
#include "image/cli/words.h"
#include "init/base/byte_size.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/path_file.h"
#include "init/json/writer.h"

namespace steppe::cli {
namespace {

constexpr Bytes kMaxSpec = Bytes::mib(4);

// What the commands start from.
struct Start {
  spec::Spec spec;
  std::string store;
};

// Whether `path`, or else the nearest folder above it that exists, belongs to another user than root.
bool belongs_to_user(const std::string& path) {
  for (std::filesystem::path at = path; at.has_relative_path(); at = at.parent_path()) {
    if (struct stat status{}; ::stat(at.c_str(), &status) == 0) return status.st_uid != 0;
  }
  return false;
}

Result<std::string> cache_directory(const Context& context) {
  const auto& variables = context.environment;
  const auto cache = variables.find("XDG_CACHE_HOME"), home = variables.find("HOME");
  const bool has_cache = cache != variables.end() && cache->second.starts_with('/');
  if (!has_cache && (home == variables.end() || !home->second.starts_with('/')))
    return Error(Code::kInvalid, "neither XDG_CACHE_HOME nor HOME says where packages are kept: use -store DIR");

  // `sudo -E` passes on the user's folders, where files of root's would fail that user's next build.
  const std::string& named = has_cache ? cache->second : home->second;
  if (::geteuid() == 0 && variables.contains("SUDO_UID") && belongs_to_user(named)) return std::string("/root/.cache");

  return has_cache ? named : named + "/.cache";
}

Result<Start> start(Context& context, const Words& words, spec::Keys keys) {
  if (words.rest().size() != 1) return Error(Code::kInvalid, "expected the path of one spec");
  spec::Variables variables;
  for (const std::string& text : words.values("var")) {
    const size_t equals = text.find('=');
    if (equals == std::string::npos || equals == 0)
      return Error(Code::kInvalid, std::format("-var {}: expected NAME=VALUE", text));
    variables[text.substr(0, equals)] = text.substr(equals + 1);
  }
  const std::string path = build::absolute_path(words.rest()[0], context.working_directory);
  STEPPE_TRY(std::string text, io::read_path(path, kMaxSpec));
  Start out;
  STEPPE_TRY(out.spec, spec::parse_spec(std::move(text), path, variables, keys));
  if (const auto keys = words.value("sign")) {
    out.spec.signing.key = build::absolute_path(*keys, context.working_directory) + ".key";
    out.spec.signing.certificate = build::absolute_path(*keys, context.working_directory) + ".crt";
  }
  if (const auto epoch = context.environment.find("SOURCE_DATE_EPOCH"); epoch != context.environment.end()) {
    const auto date = parse_uint(epoch->second);
    if (!date.ok() || *date > 0xffffffff)
      return Error(Code::kInvalid,
                   std::format("SOURCE_DATE_EPOCH=\"{}\": expected seconds from 1970 to 2106", epoch->second));
    out.spec.image.date_s = static_cast<int64_t>(*date);
  }

  if (const auto given = words.value("store")) {
    out.store = build::absolute_path(*given, context.working_directory);
    return out;
  }
  STEPPE_TRY(const std::string cache, cache_directory(context));
  out.store = cache + "/steppe-image";
  return out;
}

build::Report make_report(Context& context) {
  build::Report out{.step = [&context](const std::string& text) { context.error(text + "\n"); },
                    .warning =
                        [&context](const std::string& text) {
                          context.error(std::format("{}WARNING: {}\n", context.terminal ? "\r\x1b[K" : "", text));
                        }};
  if (!context.terminal) return out;
  const auto step = std::make_shared<std::string>();
  out.step = [&context, step](const std::string& text) {
    *step = text;
    context.error(std::format("\r\x1b[K{}…", text));
  };
  out.progress = [&context, step](int percent) { context.error(progress_line(*step, percent)); };
  return out;
}

// Whether an image is made of what the lock beside its spec says.
enum class Pinned : uint8_t { kNo, kYes };

std::string as_json(const build::Outcome& outcome, Pinned pinned) {
  std::string out;
  json::Writer writer(&out, json::Style::kPretty);
  writer.begin_object();
  writer.key("image"), writer.text(outcome.image);
  writer.key("sha256"), writer.text(outcome.digest);
  writer.key("bytes"), writer.unsigned_integer(outcome.size);
  writer.key("task_root_bytes"), writer.unsigned_integer(outcome.task_root_size);
  writer.key("signed"), writer.boolean(outcome.is_signed);
  writer.key("pinned"), writer.boolean(pinned == Pinned::kYes);
  writer.key("kernel"), writer.text(outcome.kernel);
  writer.key("modules"), writer.unsigned_integer(outcome.module_count);
  writer.key("extensions"), writer.begin_array();
  for (const upgrade::Extension& one : outcome.extensions) {
    writer.begin_object();
    writer.key("name"), writer.text(one.name);
    writer.key("sha256"), writer.text(hex(one.digest));
    writer.key("bytes"), writer.unsigned_integer(one.size);
    writer.end_object();
  }
  writer.end_array();
  writer.key("files"), writer.begin_array();
  for (const std::string& file : outcome.files) writer.text(file);
  writer.end_array();
  writer.key("shares"), writer.begin_array();
  for (const build::Share& share : outcome.shares) {
    writer.begin_object();
    writer.key("name"), writer.text(share.name);
    writer.key("bytes"), writer.unsigned_integer(share.bytes);
    writer.end_object();
  }
  writer.end_array();
  writer.key("absent_modules"), writer.begin_array();
  for (const std::string& name : outcome.absent) writer.text(name);
  writer.end_array();
  writer.end_object();
  return out + "\n";
}

std::string extensions_text(const build::Outcome& outcome) {
  std::string out;
  for (const upgrade::Extension& one : outcome.extensions)
    out += std::format("  extension {} {} {:.2f} MiB\n", one.name, hex(one.digest), static_cast<double>(one.size) / (1 << 20));
  return out;
}

std::string as_text(const build::Outcome& outcome) {
  std::string out = std::format("{}\n  sha256 {}\n  {:.2f} MiB, {}, kernel {}, {} modules\n", outcome.image,
                                outcome.digest, static_cast<double>(outcome.size) / (1 << 20),
                                outcome.is_signed ? "signed" : "NOT signed", outcome.kernel, outcome.module_count);
  for (const build::Share& share : outcome.shares)
    out += std::format("  {:>8.2f} MiB  {}\n", static_cast<double>(share.bytes) / (1 << 20), share.name);
  out += extensions_text(outcome);
  for (size_t i = 1; i < outcome.files.size(); ++i) out += outcome.files[i] + "\n";
  return out;
}

Result<> write_lock_file(const std::string& path, const spec::Lock& lock) {
  const size_t slash = path.rfind('/');
  STEPPE_TRY(const kernel::Beneath directory, build::open_directory(path.substr(0, slash + 1)));
  return directory.write(path.substr(slash + 1), as_bytes(spec::write_lock(lock)), 0644);
}

// The lock as it can be had now, and what changed, loudly.
Result<spec::Lock> resolve_again(const spec::Spec& spec, const spec::Lock& old, build::Store& store, const build::Report& report) {
  report.warning("resolving the spec anew. This image is not the pinned one.");
  STEPPE_TRY(spec::Lock fresh, store.resolve(spec));
  for (const spec::LockedPackage& one : fresh.packages) {
    if (!std::ranges::contains(old.packages, one))
      report.warning(std::format("now {} {} ({})", one.name, one.version, one.digest));
  }
  return fresh;
}

struct Material {
  spec::Lock lock;  // its packages are in the store
  Pinned pinned = Pinned::kYes;
};

Result<spec::Lock> read_lock_file(const spec::Spec& spec) {
  const std::string path = spec::lock_path(spec);
  const auto text = io::read_path(path, kMaxSpec);
  if (!text.ok() && text.error().code() == Code::kNotFound)
    return Error(Code::kNotFound, std::format("{}: no such file: run steppe-image lock {} first", path, spec.file));
  if (!text.ok()) return text.error();
  return spec::parse_lock(*text, path);
}

// What the lock beside the spec pins. Where the archive has that no more and `wanted` is kNo: what there is now, with a lock of it beside the results.
Result<Material> take_material(const spec::Spec& spec, Pinned wanted, const std::string& directory, build::Store& store, const build::Report& report) {
  Material out;
  if (spec::wanted_packages(spec).empty()) return out;
  const std::string path = spec::lock_path(spec);
  STEPPE_TRY(out.lock, read_lock_file(spec));
  STEPPE_TRY_VOID(spec::check_lock(spec, out.lock, path));
  spec::leave_out(spec.task_root, out.lock);
  spec::leave_out_disabled(spec, out.lock);
  STEPPE_TRY(const std::vector<spec::LockedPackage> gone, store.fetch(out.lock));
  if (gone.empty()) return out;
  std::string names;
  for (const spec::LockedPackage& one : gone) names += std::format("{}{} {}", names.empty() ? "" : ", ", one.name, one.version);
  const std::string what = std::format("{}: the archive has no more {}", path, names);
  if (wanted == Pinned::kYes)
    return Error(Code::kNotFound, std::format("{}: steppe-image lock {} pins what there is now, -unpinned takes that for this build alone", what, spec.file));
  report.warning(what);
  STEPPE_TRY(out.lock, resolve_again(spec, out.lock, store, report));
  out.pinned = Pinned::kNo;
  STEPPE_TRY_VOID(write_lock_file(std::format("{}/{}.lock", directory, spec::file_stem(spec.image)), out.lock));
  return out;
}

// "1.2.3^20261121.111605": newer than 1.2.3 and each update before, older than 1.2.3.1 and 1.2.4.
Result<std::string> version_of_update(const std::string& base) {
  constexpr size_t kLongestVersion = 64;
  std::string time = format_rfc3339(io::system_clock().wall()).substr(0, 19);
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  std::ranges::replace(time, 'T', '.');
  if (base.size() + 1 + time.size() > kLongestVersion)
    return Error(Code::kInvalid, std::format("the version {} leaves no room for the time of an update behind it", base));
  return base + "^" + time;
}

Result<std::vector<update::Change>> changes_with_reasons(Context& context, const Words& words, const Start& begin, const spec::Lock& before,
                                                         const spec::Lock& after, build::Store& store, build::Workbench& bench) {
  std::vector<update::Change> changes = update::changes_between(before, after);
  if (const auto older = std::ranges::find_if(changes, &update::Change::goes_back); older != changes.end()) {
    return Error(Code::kDenied, std::format("the archive has {} {}, which is older than the lock's {}: a mirror may be behind, or without "
                                            "security updates. steppe-image lock takes it all the same",
                                            older->name(), older->after->version, older->before->version));
  }
  if (changes.empty()) return changes;
  SecurityData data{words.value("security-data").value_or(""), words.value("release").value_or(""), begin.store + "/apt/incoming"};
  if (!data.place.empty() && !data.place.starts_with("http://") && !data.place.starts_with("https://"))
    data.place = build::absolute_path(data.place, context.working_directory);
  STEPPE_TRY_VOID(find_reasons(changes, data, store, bench, make_report(context)));
  return changes;
}

}  // namespace

Result<int> build_command(Context& context, const std::vector<std::string>& arguments) {
  STEPPE_TRY(const Words words, Words::parse(arguments, {"netboot", "raspberry-pi", "iso", "qcow2", "compress", "only-extensions", "unpinned", "json"},
                                               {"o", "var", "disk", "store", "sign", "config", "join", "join-key"}));
  if (words.has("qcow2") && !words.value("disk"))
    return Error(Code::kInvalid, "-qcow2 is the disk image in another form: it needs -disk SIZE");
  if (words.has("compress") && !words.has("qcow2"))
    return Error(Code::kInvalid, "-compress is about the qcow2 alone: it needs -qcow2");
  STEPPE_TRY(const std::string config, disk_config(context, words));
  STEPPE_TRY(const Start begin, start(context, words, words.has("sign") ? spec::Keys::kElsewhere : spec::Keys::kOfSpec));
  const build::Report report = make_report(context);
  STEPPE_TRY(const auto bench, build::Workbench::create());
  build::Store store(begin.store, begin.spec.image.architecture, begin.spec.archive, *bench, report);
  if (begin.spec.signing.certificate.empty()) store.keep_unpacked();
  build::Options options{.directory = build::absolute_path(words.value("o").value_or("."), context.working_directory),
                         .disk_size = {},
                         .qcow2 = words.has("qcow2"),
                         .compress = words.has("compress") ? build::Compress::kYes : build::Compress::kNo,
                         .iso = words.has("iso"),
                         .netboot = words.has("netboot"),
                         .raspberry_pi = words.has("raspberry-pi"),
                         .disk_config = config};
  if (const auto size = words.value("disk")) {
    STEPPE_TRY(options.disk_size, parse_byte_size(*size));
  }
  // What somebody signs is made of what somebody pinned.
  const Pinned wanted = begin.spec.signing.certificate.empty() || words.has("unpinned") ? Pinned::kNo : Pinned::kYes;
  STEPPE_TRY(const Material material, take_material(begin.spec, wanted, options.directory, store, report));
  if (words.has("only-extensions")) {
    STEPPE_TRY(const build::Outcome outcome, build::build_extensions(begin.spec, material.lock, options, store, *bench, report));
    if (context.terminal) context.error("\r\x1b[K");
    context.out(extensions_text(outcome));
    for (const std::string& file : outcome.files) context.out(file + "\n");
    return 0;
  }
  STEPPE_TRY(const build::Outcome outcome, build::build_image(begin.spec, material.lock, options, store, *bench, report));
  if (context.terminal) context.error("\r\x1b[K");
  if (begin.spec.signing.certificate.empty())
    context.error("note: an image without a key: its machines take no newer one (-sign KEYS; steppe-image keygen KEYS makes them)\n");
  for (const std::string& name : outcome.absent)
    context.error(std::format("note: this kernel has no module {}\n", name));
  context.out(words.has("json") ? as_json(outcome, material.pinned) : as_text(outcome));
  return 0;
}

Result<int> lock_command(Context& context, const std::vector<std::string>& arguments) {
  STEPPE_TRY(const Words words, Words::parse(arguments, {}, {"var", "store"}));
  STEPPE_TRY(const Start begin, start(context, words, spec::Keys::kElsewhere));
  const build::Report report = make_report(context);
  STEPPE_TRY(const auto bench, build::Workbench::create());
  build::Store store(begin.store, begin.spec.image.architecture, begin.spec.archive, *bench, report);
  STEPPE_TRY(const spec::Lock lock, store.resolve(begin.spec));
  const std::string path = spec::lock_path(begin.spec);
  STEPPE_TRY_VOID(write_lock_file(path, lock));
  if (context.terminal) context.error("\r\x1b[K");
  context.out(std::format("{}: {} packages\n", path, lock.packages.size()));
  return 0;
}

// The lock is written last: an update that failed is still to be made.
Result<int> update_command(Context& context, const std::vector<std::string>& arguments) {
  STEPPE_TRY(const Words words, Words::parse(arguments, {"dry-run", "json"}, {"o", "var", "store", "sign", "security-data", "release"}));
  if (words.has("release") && !words.has("security-data")) return Error(Code::kInvalid, "-release is about -security-data alone");
  const bool builds = !words.has("dry-run");
  STEPPE_TRY(Start begin, start(context, words, words.has("sign") || !builds ? spec::Keys::kElsewhere : spec::Keys::kOfSpec));
  if (builds && begin.spec.signing.certificate.empty())
    return Error(Code::kInvalid, "no machine takes an update that is not signed: say -sign KEYS, or -dry-run to see what would change");
  STEPPE_TRY(begin.spec.image.version, version_of_update(begin.spec.image.version));
  STEPPE_TRY(spec::Lock before, read_lock_file(begin.spec));
  spec::leave_out(begin.spec.task_root, before);
  const build::Report report = make_report(context);
  STEPPE_TRY(const auto bench, build::Workbench::create());
  build::Store store(begin.store, begin.spec.image.architecture, begin.spec.archive, *bench, report);
  STEPPE_TRY(const spec::Lock after, store.resolve(begin.spec));
  STEPPE_TRY(const auto changes, changes_with_reasons(context, words, begin, before, after, store, *bench));
  if (context.terminal) context.error("\r\x1b[K");
  const std::string path = spec::lock_path(begin.spec);
  if (!words.has("json")) context.out(changes.empty() ? path + ": nothing is newer, no image is made\n" : update::changes_text(changes));
  if (changes.empty() || !builds) {
    if (words.has("json")) context.out(update_json(changes, "", ""));
    return 0;
  }
  const build::Options options{.directory = build::absolute_path(words.value("o").value_or("."), context.working_directory), .disk_size = {}};
  STEPPE_TRY(const build::Outcome outcome, build::build_image(begin.spec, after, options, store, *bench, report));
  STEPPE_TRY_VOID(write_lock_file(path, after));
  if (context.terminal) context.error("\r\x1b[K");
  if (words.has("json")) context.out(update_json(changes, begin.spec.image.version, as_json(outcome, Pinned::kYes)));
  else context.out(std::format("\n{}: pins these now\n{}", path, as_text(outcome)));
  return 0;
}

}  // namespace steppe::cli

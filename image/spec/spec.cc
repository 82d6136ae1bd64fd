#include "image/spec/spec.h"

#include <algorithm>
#include <format>

#include "image/spec/module_classes.h"
#include "image/spec/spec_reader.h"
#include "init/base/text.h"
#include "init/hcl/parser.h"

namespace steppe::spec {
namespace {

// What the functions below share: where relative paths start, and who says by whose key the image is signed.
struct Place {
  std::string directory;
  Keys keys;

  void path(Body& body, std::string_view key, std::string& value) const {
    if (!body.text(key, value)) return;
    if (value.empty()) return body.bad(key, "expected a path");
    if (!value.starts_with('/')) value = std::format("{}/{}", directory, value);
  }
};

bool is_version(std::string_view text) {
  return !text.empty() && text.size() <= 64 && text[0] >= '0' && text[0] <= '9' &&
         std::ranges::all_of(text, [](char c) {
           return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || std::string_view(".-~^").contains(c);
         });
}
bool is_name(std::string_view text) {
  return !text.empty() && text.size() <= 32 &&
         std::ranges::all_of(text, [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-'; });
}

bool is_address(std::string_view text) {
  return text.contains(":/") && std::ranges::all_of(text, [](char c) { return c > ' ' && c != 0x7f; });
}

void read_image(Body& body, Image& image) {
  if (body.text("name", image.name) && !is_name(image.name))
    body.bad("name", "expected at most 32 of a-z, 0-9 and '-'");
  if (!body.text("version", image.version))
    body.missing("version", "it is part of the file's name and orders the images of a node");
  else if (!is_version(image.version))
    body.bad("version", "expected a digit, then a-z, 0-9, '.', '-', '~' and '^', 64 at most (FAT knows no capitals)");
  size_t architecture = 0;
  body.choice("architecture", {"amd64", "arm64"}, architecture);
  image.architecture = architecture == 0 ? Architecture::kAmd64 : Architecture::kArm64;
  body.integer("security_version", image.security_version, 1, 1'000'000'000);
  body.time("date", image.date_s);
}

bool read_enabled(Body& body) {
  bool enabled = true;
  body.flag("enabled", enabled);
  return enabled;
}

void read_firmware_waiver(Body& body, const std::string& reason, TextList& waived) {
  TextList files;
  body.texts("files", files);
  if (files.empty()) body.missing("files", "patterns of paths below /usr/lib/firmware");
  if (trim(reason).empty()) body.bad("files", "the block's label must say why the image does without them");
  if (read_enabled(body)) waived.insert(waived.end(), files.begin(), files.end());
}

void read_kernel(Body& body, const Place& place, Kernel& kernel) {
  body.text("package", kernel.package);
  place.path(body, "directory", kernel.directory);
  body.text("version", kernel.version);
  if (kernel.package.empty() == kernel.directory.empty())
    body.missing("package", "either the package of the kernel or the directory of one");
  body.texts("arguments", kernel.arguments);
  for (const std::string& argument : kernel.arguments) {
    if (std::ranges::any_of(argument, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }))
      body.bad("arguments", "an argument holds a control character");
    if (argument.contains("${")) body.bad("arguments", "an argument holds \"${\", which iPXE would expand");
  }
  body.texts("classes", kernel.classes);
  for (const std::string& name : kernel.classes) {
    if (find_module_class(name) != nullptr) continue;
    std::vector<std::string_view> names;
    for (const ModuleClass& one : module_classes()) names.push_back(one.name);
    const std::string_view near = hcl::nearest_name(name, names);
    std::string all;
    for (const std::string_view one : names) all += std::format("{}{}", all.empty() ? "" : ", ", one);
    body.bad("classes", near.empty()
                            ? std::format("no module class is named \"{}\"; there are {}", name, all)
                            : std::format("no module class is named \"{}\"; did you mean \"{}\"?", name, near));
  }
  body.texts("modules", kernel.modules);
  body.texts("initrd", kernel.initrd);
  body.labelled("without_firmware", [&](Body& inner, const std::string& reason) {
    read_firmware_waiver(inner, reason, kernel.waived_firmware);
  });
}

void read_file(Body& body, const Place& place, const std::string& path, std::vector<File>& files) {
  File file{.path = path};
  place.path(body, "source", file.source);
  std::string content;
  if (body.text("content", content)) file.content = std::move(content);
  if (file.source.empty() == !file.content.has_value())
    body.missing("source", "either the path of a file or its content");
  body.mode("mode", file.mode);
  body.flag("strip", file.strip);
  files.push_back(std::move(file));
}

void read_link(Body& body, const std::string& path, std::vector<Link>& links) {
  Link link{.path = path, .target = {}};
  if (!body.text("target", link.target) || link.target.empty()) body.missing("target", "what the link leads to");
  links.push_back(std::move(link));
}

void read_package(Body& body, const std::string& name, std::vector<PackageFiles>& packages) {
  PackageFiles files{.package = name, .files = {}};
  body.texts("files", files.files);
  if (files.files.empty()) body.missing("files", "patterns of the package's paths");
  packages.push_back(std::move(files));
}

void read_boot(Body& body, const Place& place, Spec& spec) {
  place.path(body, "init", spec.boot.init);
  if (spec.boot.init.empty()) body.missing("init", "the program that becomes process 1");
  body.flag("strip", spec.boot.strip);
  const bool x86 = spec.image.architecture == Architecture::kAmd64;
  body.flag("bios", spec.boot.bios);
  if (spec.boot.bios && !x86) body.bad("bios", "only amd64 machines have a BIOS");
  body.flag("raspberry_pi", spec.boot.raspberry_pi);
  if (spec.boot.raspberry_pi && x86) body.bad("raspberry_pi", "a Raspberry Pi needs an arm64 image");
  body.labelled("microcode", [&](Body& inner, const std::string& name) {
    std::vector<PackageFiles> of_other_processors;
    const bool enabled = read_enabled(inner);
    if (enabled && !x86) inner.bad("files", "microcode is for amd64 images");
    read_package(inner, name, enabled ? spec.boot.microcode : x86 ? spec.disabled.microcode : of_other_processors);
  });
  body.text("package", spec.boot.package);
  if (!spec.boot.package.empty()) return;
  place.path(body, "stub", spec.boot.stub);
  place.path(body, "loader", spec.boot.loader);
}

void read_root(Body& body, const Place& place, Spec& spec) {
  body.labelled("file", [&](Body& inner, const std::string& path) { read_file(inner, place, path, spec.files); });
  body.labelled("link", [&](Body& inner, const std::string& path) { read_link(inner, path, spec.links); });
  body.labelled("directory", [&](Body& inner, const std::string& path) {
    Directory directory{.path = path};
    inner.mode("mode", directory.mode);
    spec.directories.push_back(std::move(directory));
  });
  body.labelled("package", [&](Body& inner, const std::string& name) { read_package(inner, name, read_enabled(inner) ? spec.packages : spec.disabled.root); });
  body.labelled("bundle", [&](Body& inner, const std::string& path) {
    Bundle bundle{.path = path, .package = {}, .files = {}};
    if (!inner.text("package", bundle.package)) inner.missing("package", "where the files come from");
    inner.texts("files", bundle.files);
    if (bundle.files.empty()) inner.missing("files", "patterns of the package's paths");
    spec.bundles.push_back(std::move(bundle));
  });
}

void read_nvidia_driver(Body& body, const Spec& spec, NvidiaDriver& driver) {
  body.texts("packages", driver.packages);
  if (driver.packages.empty()) body.missing("packages", "the names of the package with the modules' sources");
  if (!spec.kernel.directory.empty())
    body.bad("packages", "the modules are compiled with the headers of kernel.package; kernel.directory has none");
}

void read_nvidia_files(Body& body, NvidiaFiles& files) {
  body.texts("packages", files.packages);
  if (files.packages.empty()) body.missing("packages", "where the files come from");
  body.texts("files", files.files);
  if (files.files.empty()) body.missing("files", "patterns of the packages' paths");
}

void read_nvidia_archive(Body& body, Archive& archive) {
  const std::string& line = archive.nvidia_repository;
  body.text("nvidia_repository", archive.nvidia_repository);
  if (!line.empty() && (!line.starts_with("deb ") || !line.contains(":/") || line.contains('\n')))
    body.bad("nvidia_repository", "expected a line of apt's sources, such as \"deb [signed-by=/keys/nvidia.gpg] https://example.org/debian13/x86_64/ /\"");

  body.text("nvidia_branch", archive.nvidia_branch);
  if (archive.nvidia_branch.find_first_not_of("0123456789.") != std::string::npos)
    body.bad("nvidia_branch", "expected a number such as 580, or a version such as 580.95.05");
}

void read_task_root(Body& body, TaskRoot& root) {
  body.texts("packages", root.packages);
  body.texts("without", root.without);
  body.texts("remove", root.remove);
  body.links("links", root.links);
}

void add_extension(Body& body, Extension extension, Spec& spec) {
  const bool enabled = read_enabled(body);
  if ((extension.nvidia_driver || extension.nvidia_files) && spec.image.architecture != Architecture::kAmd64) {
    if (enabled) body.bad("enabled", "NVIDIA's driver is for amd64 images only");
    return;
  }
  if (enabled) return spec.extensions.push_back(std::move(extension));
  Spec::Disabled& disabled = spec.disabled;
  disabled.extensions.insert(disabled.extensions.end(), extension.packages.begin(), extension.packages.end());
  if (!extension.programs.packages.empty()) disabled.programs[extension.name] = extension.programs;
  if (extension.nvidia_driver) disabled.nvidia.sources.push_back(extension.nvidia_driver->packages);
  if (extension.nvidia_files) disabled.nvidia.files.push_back(extension.nvidia_files->packages);
}

void read_extension(Body& body, const Place& place, const std::string& name, Spec& spec) {
  Extension extension;
  extension.name = name;
  place.path(body, "path", extension.file);
  const bool elsewhere = body.text("sha256", extension.digest);
  if (auto bytes = unhex(extension.digest); elsewhere && (!bytes.ok() || bytes->size() != 32))
    body.bad("sha256", "expected 64 hexadecimal digits");
  int64_t size = 0;
  body.integer("size", size, 1, int64_t{1} << 41);
  if (elsewhere && size == 0) body.missing("size", "how many bytes the extension's file has");
  extension.size = static_cast<uint64_t>(size);
  extension.digest = lower(extension.digest);
  body.text("version", extension.version);
  body.texts("modules", extension.modules);
  body.labelled("package", [&](Body& inner, const std::string& label) { read_package(inner, label, read_enabled(inner) ? extension.packages : spec.disabled.extensions); });
  body.labelled("file", [&](Body& inner, const std::string& label) { read_file(inner, place, label, extension.files); });
  body.labelled("link", [&](Body& inner, const std::string& label) { read_link(inner, label, extension.links); });
  body.block("nvidia_driver",
             [&](Body& inner) { read_nvidia_driver(inner, spec, extension.nvidia_driver.emplace()); });
  body.block("nvidia_files", [&](Body& inner) { read_nvidia_files(inner, extension.nvidia_files.emplace()); });
  body.block("programs", [&](Body& inner) { read_task_root(inner, extension.programs); });
  const bool holds = !extension.modules.empty() || !extension.packages.empty() || !extension.files.empty() ||
                     extension.nvidia_driver || extension.nvidia_files || !extension.programs.packages.empty();
  const int ways = (holds ? 1 : 0) + (extension.file.empty() ? 0 : 1) + (elsewhere ? 1 : 0);
  if (ways != 1) body.missing("path", "one of: what it holds (modules, package, file), the path of one made elsewhere, or sha256 and size of one");
  if (!is_name(name)) body.bad("version", std::format("the name \"{}\" is not at most 32 of a-z, 0-9 and '-'", name));
  add_extension(body, std::move(extension), spec);
}

// Where Debian's systemd-boot-efi has its programs, on the build host and in the package.
void set_boot_programs(Spec& spec) {
  const std::string_view suffix = spec.image.architecture == Architecture::kAmd64 ? "x64" : "aa64";
  if (spec.boot.stub.empty()) spec.boot.stub = std::format("/usr/lib/systemd/boot/efi/linux{}.efi.stub", suffix);
  if (spec.boot.loader.empty()) spec.boot.loader = std::format("/usr/lib/systemd/boot/efi/systemd-boot{}.efi", suffix);
}

void read_signing(Body& inner, const Place& place, Signing& signing) {
  place.path(inner, "key", signing.key);
  place.path(inner, "certificate", signing.certificate);
  place.path(inner, "rotation", signing.rotation);
  inner.texts("also_trusted", signing.also_trusted);
  for (std::string& path : signing.also_trusted)
    if (!path.starts_with('/')) path = std::format("{}/{}", place.directory, path);
  const bool has_to_say = place.keys == Keys::kOfSpec;
  if (has_to_say && signing.certificate.empty()) inner.missing("certificate", "whose key signs the image, here or elsewhere; or say -sign KEYS");
  size_t enroll = 0;
  inner.choice("enroll", {"off", "manual", "if-safe", "force"}, enroll);
  signing.enroll = static_cast<Signing::Enroll>(enroll);
  if (has_to_say && enroll != 0 && signing.key.empty()) inner.bad("enroll", "it takes `key`: what firmware is to enrol is signed here");
}

void read_all(Body& body, const Place& place, Spec& spec) {
  bool image = false, kernel = false, boot = false;
  body.labelled("variable", [](Body& inner, const std::string&) {
    std::string value;
    inner.text("default", value);
  });
  body.block("image", [&](Body& inner) {
    image = true;
    read_image(inner, spec.image);
  });
  body.block("kernel", [&](Body& inner) {
    kernel = true;
    read_kernel(inner, place, spec.kernel);
    inner.flag("backports", spec.archive.backports);
  });
  body.block("boot", [&](Body& inner) {
    boot = true;
    read_boot(inner, place, spec);
  });
  body.block("root", [&](Body& inner) { read_root(inner, place, spec); });
  body.block("task_root", [&](Body& inner) { read_task_root(inner, spec.task_root); });
  body.labelled("extension", [&](Body& inner, const std::string& name) { read_extension(inner, place, name, spec); });
  body.block("archive", [&](Body& inner) {
    inner.texts("components", spec.archive.components);
    for (const std::string& one : spec.archive.components)
      if (!is_name(one)) inner.bad("components", std::format("\"{}\" is no component of Debian's archive", one));
    read_nvidia_archive(inner, spec.archive);
    std::string security;
    if (!inner.text("security", security)) return;
    if (!security.empty() && !is_address(security)) inner.bad("security", "expected an address such as \"http://mirror.example.org/debian-security\", or \"\" for none");
    spec.archive.security = std::move(security);
  });
  body.block("hardening", [&](Body& inner) {
    size_t level = 0;
    inner.choice("level", {"strict", "standard"}, level);
    spec.hardening_level = static_cast<HardeningLevel>(level);
    inner.labelled("waive", [&](Body& row, const std::string& name) {
      Waiver waiver{.row = name, .reason = {}};
      if (!row.text("reason", waiver.reason) || trim(waiver.reason).empty())
        row.missing("reason", "why this image does without the row");
      if (read_enabled(row)) spec.waivers.push_back(std::move(waiver));
    });
  });
  body.block("sign", [&](Body& inner) { read_signing(inner, place, spec.signing); });
  body.block("limits", [&](Body& inner) {
    inner.size("image", spec.limits.image);
    inner.size("task_root", spec.limits.task_root);
  });
  body.block("compression", [&](Body& inner) {
    inner.integer("level", spec.compression.level, 1, 22);
    inner.size("block", spec.compression.block);
    const uint64_t block = spec.compression.block.count;
    if (block < 4096 || block > 1u << 20 || (block & (block - 1)) != 0)
      inner.bad("block", "expected a power of two from 4KiB to 1MiB");
  });
  if (!image) body.missing("image", "a block with the version");
  if (!kernel) body.missing("kernel", "a block that says which");
  if (!boot) body.missing("boot", "a block with the program that becomes process 1");
}

// `var` of the spec's expressions: the defaults of its variables, and what the command line says instead. A default may use the variables before it.
hcl::Scope read_variables(const hcl::Body& body, const hcl::Source& source, const Variables& given,
                          hcl::Diagnostics& diagnostics) {
  static const hcl::FunctionTable kNoFunctions;
  hcl::Value::Mapping values;
  hcl::Budget budget;
  const auto scope_of = [](hcl::Value::Mapping variables) {
    hcl::Scope scope;
    if (auto all = hcl::Value::make_mapping(hcl::Kind::kObject, std::move(variables)); all.ok())
      scope.variables["var"] = *std::move(all);
    return scope;
  };
  std::vector<std::string_view> names;
  for (const hcl::Block& block : body.blocks) {
    if (block.type != "variable" || block.labels.size() != 1) continue;
    const std::string& name = block.labels[0].text;
    names.push_back(name);
    if (auto at = given.find(name); at != given.end()) {
      values[name] = hcl::Value(at->second);
    } else if (const hcl::Attribute* attribute = block.body.find("default")) {
      const hcl::Scope earlier = scope_of(values);
      hcl::Evaluation evaluation{source, &earlier, kNoFunctions, budget, diagnostics};
      if (auto value = hcl::evaluate(*attribute->expr, evaluation)) values[name] = *value;
    } else {
      diagnostics.error(source, block.header, "Missing value",
                        std::format("The variable has no default: say -var {}=VALUE.", name));
    }
  }
  for (const auto& [name, value] : given) {
    if (values.contains(name)) continue;
    const std::string_view near = hcl::nearest_name(name, names);
    diagnostics.error(
        "-var " + name, "Unknown variable",
        near.empty() ? "The spec declares no variable of this name." : std::format("Did you mean \"{}\"?", near));
  }
  return scope_of(std::move(values));
}

}  // namespace

std::string_view architecture_name(Architecture architecture) {
  return architecture == Architecture::kAmd64 ? "amd64" : "arm64";
}

std::string file_stem(const Image& image) { return std::format("{}-{}-{}", image.name, image.version, architecture_name(image.architecture)); }

Result<Spec> parse_spec(std::string text, const std::string& file, const Variables& variables, Keys keys) {
  const hcl::Source source{file, std::move(text)};
  hcl::Diagnostics diagnostics;
  const hcl::Body body = hcl::parse_body(source, diagnostics);
  const size_t slash = file.rfind('/');
  const Place place{slash == file.npos ? "." : slash == 0 ? "/" : file.substr(0, slash), keys};
  const hcl::Scope scope = read_variables(body, source, variables, diagnostics);
  hcl::Budget budget;
  Reading reading{source, scope, budget, diagnostics};
  Spec spec{.file = file};
  Body top(body, "", reading);
  read_all(top, place, spec);
  set_boot_programs(spec);
  top.finish();
  if (diagnostics.has_errors()) return diagnostics.to_error();
  return spec;
}

}  // namespace steppe::spec

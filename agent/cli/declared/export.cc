#include "agent/cli/declared/export.h"

#include <algorithm>
#include <filesystem>
#include <format>
#include <tuple>

#include "agent/cli/core/command.h"
#include "agent/cli/declared_base/servers.h"
#include "agent/cli/declared_kinds/kinds.h"
#include "agent/http/command_link/together.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli::declared {
namespace {

constexpr size_t kMaxVariablesNamed = 20;

Result<> check_export_target(const std::string& root) {
  if (!root.empty() && io::kind_of_path(root) == io::PathKind::kMissing) return {};

  STEPPE_TRY(const Folder folder, Folder::open(root));
  if (folder.files().empty()) return {};
  return {Code::kExists,
          std::format("{} exists, and an export replaces nothing: name a new folder, and compare the two",
                      folder.full_path(*folder.files().begin()))};
}

io::Task<void> name_variables(Context& context, Export& out) {
  schema::VariableListReply reply;
  const Result<> listed = co_await context.get_into("/v1/vars", in_space("*"), &reply, "Variables");
  if (!listed.ok()) out.left_out.emplace_back("Variables, which could not be listed.");

  std::vector<std::string> names;
  for (const schema::Variable& variable : reply.variables()) {
    if (variable.path().starts_with("steppe/folders/") || variable.path().starts_with("steppe/sent/")) continue;
    names.push_back(variable.path() + (variable.namespace_() == "default" ? "" : "@" + variable.namespace_()));
  }
  if (names.empty()) co_return;

  if (const size_t count = names.size(); count > kMaxVariablesNamed) {
    names.resize(kMaxVariablesNamed);
    names.push_back(std::format("and {} more", count - kMaxVariablesNamed));
  }
  out.left_out.push_back(std::format("Variables, since they hold secrets: {}.", join(names, ", ")));
}

void leave_out_pruned(const std::set<Key>& pruned, const Kind& kind, Objects& objects, Export& out) {
  std::erase_if(objects, [&](const Object& object) {
    const Key key{std::string(kind.name), object.space, object.name};
    if (!pruned.contains(key)) return false;

    out.left_out.push_back(std::format("The {}, which was pruned.", describe(key)));
    return true;
  });
}

Result<> create_exported_file(const std::filesystem::path& path, const std::string& content) {
  std::error_code failed;
  std::filesystem::create_directories(path.parent_path(), failed);
  if (failed) return Error::from_errno(failed.value(), "create " + path.parent_path().string());
  return io::create_path(path, content);
}

void write_files(const std::filesystem::path& root, Export& out) {
  for (const auto& [path, content] : out.files) {
    const Result<> created = create_exported_file(root / path, content);
    if (created.ok()) continue;

    out.left_out.push_back(std::format("{}, which could not be written: {}.", path, created.error().message()));
    out.is_incomplete = true;
  }
}

// Returns the records of all folders, or nothing for a Nomad.
io::Task<Result<std::optional<schema::FolderReply>>> read_records(Session& session) {
  session.options.set_folder("*");
  const Result<schema::FolderReply> records = co_await ask_servers(session, "plan", {});
  session.options.clear_folder();
  if (records.ok()) co_return std::optional(*records);

  const Error denied(Code::kDenied, "this needs a management token, since the lists of any other may be incomplete");
  if (records.error().message().contains("Permission denied")) co_return denied;
  if (records.error().code() != Code::kNotFound) co_return records.error();

  STEPPE_CO_TRY(const http::Response rights, co_await session.context.exchange("GET", "/v1/acl/rights", {}));
  if (rights.status != 404)
    co_return Error(Code::kUnsupported, "the servers are older than this program: upgrade them");
  STEPPE_CO_TRY(const http::Response tokens, co_await session.context.exchange("GET", "/v1/acl/tokens", {}));
  if (tokens.status == 403) co_return denied;
  co_return std::optional<schema::FolderReply>();
}

std::string reading(const Kind& kind) { return std::format("read each {}", kind.name); }

io::Task<Result<>> list_kind(Session& session, const Kind& kind, Objects& objects) {
  STEPPE_CO_TRY(objects, (co_await kind.list(session)).wrap(reading(kind)));
  std::ranges::sort(objects, {}, [](const Object& object) { return std::tie(object.space, object.name); });
  co_return Result<>();
}

void show_sentences(Ui& ui, std::string_view title, const std::vector<std::string>& sentences) {
  if (!sentences.empty()) ui.line("\n" + ui.bold(title));
  for (const std::string& sentence : sentences) ui.line("* " + printable(sentence));
}

}  // namespace

io::Task<Result<bool>> export_cluster(Context& context, std::span<const Kind> kinds, std::string root,
                                      std::vector<std::string> public_inputs) {
  STEPPE_CO_TRY_VOID(check_export_target(root));

  Session session{.context = context, .public_inputs = std::move(public_inputs)};
  STEPPE_CO_TRY(const std::optional<schema::FolderReply> records, co_await read_records(session));
  session.is_nomad = !records;

  std::set<std::string> applied;
  std::set<Key> pruned;
  for (const schema::FolderHolding& holding : (records ? *records : schema::FolderReply::default_instance()).record()) {
    applied.insert(holding.folder());
    if (holding.is_pruned()) pruned.insert(key_of(holding.key()));
  }

  std::map<const Kind*, Objects> listed;  // in the order of the kinds
  std::vector<io::Task<Result<>>> lists;
  for (const Kind& kind : kinds) {
    if (!session.is_nomad || kind.in_nomad) lists.push_back(list_kind(session, kind, listed[&kind]));
  }
  STEPPE_CO_TRY_VOID(co_await run_together(context.loop(), std::move(lists), kReadersTogether));

  Export out;
  for (auto& [kind, objects] : listed) {
    leave_out_pruned(pruned, *kind, objects, out);
    STEPPE_CO_TRY_VOID((co_await kind->write(session, objects, out)).wrap(reading(*kind)));
  }
  co_await name_variables(context, out);

  // Under the recorded name, -prune would stop a job that is left out. So an interrupted export has no name either.
  write_files(root, out);
  const bool keeps_name = applied.size() == 1 && !out.lacks_job && !out.is_incomplete;
  const std::string name = keeps_name ? *applied.begin() : std::format("cluster-{:012x}", context.rng().next() >> 16);
  out.blocks.insert(out.blocks.begin(), folder_block(name));
  STEPPE_CO_TRY_VOID(create_exported_file(std::filesystem::path(root) / kSharedFile, join(out.blocks, "\n")));

  context.ui().line(std::format("Exported the {} at {} to {}: {} file{}.", session.is_nomad ? "Nomad" : "cluster",
                                context.options().address, root, out.files.size() + 1, out.files.empty() ? "" : "s"));
  show_sentences(context.ui(), "Left out", out.left_out);
  show_sentences(context.ui(), "Notes", out.notes);
  co_return !out.is_incomplete;
}

}  // namespace steppe::cli::declared

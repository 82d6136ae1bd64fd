#include "agent/cli/declared/export.h"

#include <algorithm>
#include <filesystem>
#include <format>
#include <tuple>

#include "agent/cli/core/command.h"
#include "agent/cli/declared/prerequisites.h"
#include "agent/cli/declared/record.h"
#include "agent/cli/declared_kinds/kinds.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli::declared {
namespace {

constexpr size_t kMaxVariablesNamed = 20;

Result<> check_export_target(const std::string& root) {
  if (!root.empty() && io::kind_of_path(root) == io::PathKind::kMissing) return {};

  STEPPE_TRY(const Folder folder, Folder::open(root));
  const std::vector<std::string> present = folder.unread_declarations();
  if (present.empty()) return {};
  return {Code::kExists,
          std::format("{} exists, and an export replaces nothing: name a new folder, and compare the two",
                      folder.full_path(present.front()))};
}

io::Task<void> name_variables(Context& context, Export& out) {
  schema::VariableListReply reply;
  const Result<> listed = co_await context.get_into("/v1/vars", in_space("*"), &reply, "Variables");
  if (!listed.ok()) out.left_out.emplace_back("Variables, which could not be listed.");

  std::vector<std::string> names;
  for (const schema::Variable& variable : reply.variables()) {
    if (variable.path().starts_with(kRecordPrefix) || variable.path().starts_with("steppe/sent/")) continue;
    names.push_back(variable.path() + (variable.namespace_() == "default" ? "" : "@" + variable.namespace_()));
  }
  if (names.empty()) co_return;

  if (const size_t count = names.size(); count > kMaxVariablesNamed) {
    names.resize(kMaxVariablesNamed);
    names.push_back(std::format("and {} more", count - kMaxVariablesNamed));
  }
  out.left_out.push_back(std::format("Variables, since they hold secrets: {}.", join(names, ", ")));
}

void leave_out_pruned(const Record& record, const Kind& kind, Objects& objects, Export& out) {
  std::erase_if(objects, [&](const Object& object) {
    const Key key{std::string(kind.name), object.space, object.name};
    if (!record.is_pruned(key, object)) return false;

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

// The folder's name is written last, so that an interrupted export cannot prune what it lacks.
Result<> write_export(const std::filesystem::path& root, const Export& out) {
  for (const auto& [path, content] : out.files) STEPPE_TRY_VOID(create_exported_file(root / path, content));
  return create_exported_file(root / kSharedFile, join(out.blocks, "\n"));
}

void show_sentences(Ui& ui, std::string_view title, const std::vector<std::string>& sentences) {
  if (!sentences.empty()) ui.line("\n" + ui.bold(title));
  for (const std::string& sentence : sentences) ui.line("* " + printable(sentence));
}

}  // namespace

io::Task<Result<>> export_cluster(Context& context, std::span<const Kind> kinds, std::string root,
                                  std::vector<std::string> public_inputs) {
  STEPPE_CO_TRY_VOID(check_export_target(root));

  const Result<bool> sees_all = co_await has_management_token(context);
  if (!sees_all.ok() && sees_all.error().code() != Code::kNotFound) co_return sees_all.error();
  Session session{.context = context, .is_nomad = !sees_all.ok(), .public_inputs = std::move(public_inputs)};
  bool is_denied = !sees_all.value_or(true);
  if (session.is_nomad) {
    STEPPE_CO_TRY(const http::Response tokens, co_await context.exchange("GET", "/v1/acl/tokens", {}));
    is_denied = tokens.status == 403;
  }
  if (is_denied)
    co_return Error(Code::kDenied, "this needs a management token, since the lists of any other may be incomplete");

  std::set<std::string> applied;
  if (!session.is_nomad) {
    STEPPE_CO_TRY(applied, co_await Record::folder_names(session));
  }
  std::vector<Record> records;
  for (const std::string& name : applied) {
    STEPPE_CO_TRY(records.emplace_back(), co_await Record::load(session, name));
  }

  Export out;
  for (const Kind& kind : kinds) {
    if (session.is_nomad && !kind.in_nomad) continue;

    const std::string doing = std::format("read each {}", kind.name);
    STEPPE_CO_TRY(Objects objects, (co_await kind.list(session)).wrap(doing));
    std::ranges::sort(objects, {}, [](const Object& object) { return std::tie(object.space, object.name); });
    for (const Record& record : records) leave_out_pruned(record, kind, objects, out);
    STEPPE_CO_TRY_VOID((co_await kind.write(session, objects, out)).wrap(doing));
  }
  co_await name_variables(context, out);

  // Under the recorded name, -prune would stop a job that is left out.
  const bool keeps_name = applied.size() == 1 && !out.lacks_job;
  const std::string name = keeps_name ? *applied.begin() : std::format("cluster-{:012x}", context.rng().next() >> 16);
  out.blocks.insert(out.blocks.begin(), folder_block(name));
  STEPPE_CO_TRY_VOID(write_export(root, out));

  context.ui().line(std::format("Exported the {} at {} to {}: {} file{}.", session.is_nomad ? "Nomad" : "cluster",
                                context.options().address, root, out.files.size() + 1, out.files.empty() ? "" : "s"));
  show_sentences(context.ui(), "Left out", out.left_out);
  show_sentences(context.ui(), "Notes", out.notes);
  co_return Result<>();
}

}  // namespace steppe::cli::declared

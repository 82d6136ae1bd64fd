#include "tests/cluster/sim_restic.h"

#include <algorithm>
#include <format>
#include <fstream>
#include <sstream>

#include "agent/volumes/restic/gateway.h"
#include "agent/volumes/restic/repository.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/upgrade/sha256.h"

namespace steppe::cluster {
namespace {

using ObjectStep = schema::BackupObjectRequest;

constexpr size_t kObjectIdDigits = 64;

Mutant fault_of_restic = Mutant::kNone;

std::string whole_file(const std::filesystem::path& path) {
  std::ostringstream content;
  content << std::ifstream(path).rdbuf();
  return content.str();
}

std::string pack_directory(const std::filesystem::path& directory) {
  SimRestic::Files files;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
    const std::string name = entry.path().lexically_relative(directory);
    if (entry.is_directory()) files[name + "/"];
    else files[name] = whole_file(entry.path());
  }

  std::string packed;
  for (const auto& [name, content] : files) packed += std::format("{}\n{}\n{}", name, content.size(), content);
  return packed;
}

SimRestic::Files unpack_files(const std::string& packed) {
  SimRestic::Files files;
  std::istringstream in(packed);
  for (std::string name, size; std::getline(in, name) && std::getline(in, size);) {
    std::string& content = files[name];
    content.resize(parse_uint(size).value_or(0));
    in.read(content.data(), std::ssize(content));
  }
  return files;
}

// A snapshot is the id of its data, followed by its fields in JSON.
class ResticRun {
 public:
  using Output = io::Task<Result<std::string>>;

  ResticRun(restic::ObjectCall call, restic::Run run, io::Deadline deadline)
      : call_(std::move(call)), run_(std::move(run)), deadline_(std::move(deadline)) {}

  Output carry_out() {
    const std::string& verb = run_.arguments.at(0);
    if (verb == "init") co_return co_await write("config", "simulated");
    if (verb == "backup") co_return co_await back_up();
    if (verb == "snapshots") co_return co_await list_snapshots();
    if (verb == "restore") co_return co_await restore();
    if (verb == "check" || verb == "forget" || verb == "prune") co_return std::string("[]");
    if (verb != "dump") co_return Error(Code::kUnsupported, "the simulated restic has no command " + verb);

    STEPPE_CO_TRY(const SimRestic::Files files, co_await read_files());
    co_return files.at(run_.arguments.back());
  }

 private:
  std::vector<std::string> values_of(std::string_view prefix) const {
    std::vector<std::string> values;
    for (const std::string& argument : run_.arguments) {
      if (argument.starts_with(prefix)) values.push_back(argument.substr(prefix.size()));
    }
    return values;
  }

  static ObjectStep step_on(ObjectStep::Verb verb, const std::string& type, const std::string& name) {
    ObjectStep step;
    step.set_verb(verb);
    step.set_type(type);
    step.set_name(name);
    return step;
  }

  Output write(std::string type, std::string content) {
    const std::string name = type == "config" ? "" : hex(upgrade::sha256(as_bytes(content)));
    ObjectStep step = step_on(ObjectStep::WRITE, type, name);
    step.set_size(content.size());
    for (size_t at = 0; at < content.size(); at += restic::kPieceBytes.count) {
      step.set_offset(at);
      step.set_data(content.substr(at, restic::kPieceBytes.count));
      STEPPE_CO_TRY_VOID(co_await call_(step, deadline_));
    }
    co_return name;
  }

  Output read(std::string type, std::string name) {
    ObjectStep step = step_on(ObjectStep::READ, type, name);
    step.set_size(restic::kPieceBytes.count);
    for (std::string content;; step.set_offset(content.size())) {
      STEPPE_CO_TRY(const auto piece, co_await call_(step, deadline_));
      if (piece.missing()) co_return Error(Code::kNotFound, "the repository lacks " + name);
      content += piece.data();
      if (content.size() >= piece.size()) co_return content;
    }
  }

  Output back_up() {
    const std::string packed = pack_directory(run_.directory);
    STEPPE_CO_TRY(const auto earlier, co_await call_(step_on(ObjectStep::LIST, "data", ""), deadline_));
    std::string data_id = earlier.objects().empty() ? "" : earlier.objects(0).name();
    if (data_id.empty() || fault_of_restic != Mutant::kBackupMissesChanges) {
      STEPPE_CO_TRY(data_id, co_await write("data", packed));
    }

    std::string time = values_of("--time=").at(0);
    std::ranges::replace(time, ' ', 'T');
    std::string fields = std::format(R"("time":"{}Z","hostname":"{}","summary":{{"total_bytes_processed":{}}})", time,
                                     values_of("--host=").at(0), packed.size());
    if (const auto tag = std::ranges::find(run_.arguments, "--tag"); tag != run_.arguments.end())
      fields += std::format(R"(,"tags":["{}"])", *std::next(tag));
    co_return co_await write("snapshots", data_id + fields);
  }

  Output list_snapshots() {
    STEPPE_CO_TRY(const auto listed, co_await call_(step_on(ObjectStep::LIST, "snapshots", ""), deadline_));
    std::vector<std::string> entries;
    for (const schema::BackupObject& object : listed.objects()) {
      STEPPE_CO_TRY(const std::string snapshot, co_await read("snapshots", object.name()));
      entries.push_back(std::format(R"({{"id":"{}",{}}})", object.name(), snapshot.substr(kObjectIdDigits)));
    }
    co_return "[" + join(entries, ",") + "]";
  }

  io::Task<Result<SimRestic::Files>> read_files() {
    const std::string id = *std::ranges::find_if(run_.arguments, restic::is_object_id);
    STEPPE_CO_TRY(const std::string snapshot, co_await read("snapshots", id));
    STEPPE_CO_TRY(const std::string packed, co_await read("data", snapshot.substr(0, kObjectIdDigits)));
    co_return unpack_files(packed);
  }

  Output restore() {
    STEPPE_CO_TRY(const SimRestic::Files files, co_await read_files());
    const std::filesystem::path target = *std::next(std::ranges::find(run_.arguments, "--target"));
    const std::vector<std::string> included = values_of("--include=/");
    for (const auto& [name, content] : files) {
      if (!included.empty() && !std::ranges::contains(included, name.substr(0, name.find('/')))) continue;

      std::filesystem::create_directories((target / name).parent_path());
      const bool is_blank = fault_of_restic == Mutant::kRestoreBlanksAVolume && name.ends_with("side/mark");
      if (!name.ends_with('/')) std::ofstream(target / name) << (is_blank ? "" : content);
    }
    co_return std::string();
  }

  const restic::ObjectCall call_;
  const restic::Run run_;
  const io::Deadline deadline_;
};

ResticRun::Output simulate_restic(restic::ObjectCall call, restic::Run run, io::Deadline deadline) {
  ResticRun simulated(std::move(call), std::move(run), std::move(deadline));
  co_return co_await simulated.carry_out();
}

}  // namespace

// Linked in place of restic::run_on() (CMakeLists.txt).
io::Task<Result<std::string>>
run_sim_restic(io::Loop&, Rng&, restic::ObjectCall call, restic::Run run, io::Deadline deadline) asm(
    "__wrap__ZN6steppe6restic6run_onB5cxx11ERNS_2io4LoopERNS_3RngESt8functionIFNS1_4TaskINS_6ResultINS_"
    "6schema17BackupObjectReplyEEEEENS9_19BackupObjectRequestENS1_8DeadlineEEENS0_3RunESE_");
io::Task<Result<std::string>> run_sim_restic(io::Loop&, Rng&, restic::ObjectCall call, restic::Run run,
                                             io::Deadline deadline) {
  return simulate_restic(std::move(call), std::move(run), std::move(deadline));
}

// Every simulated machine has restic installed.
io::PathKind real_kind_of_path(const std::string& path) asm(
    "__real__ZN6steppe2io12kind_of_pathERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE");
io::PathKind kind_with_restic(const std::string& path) asm(
    "__wrap__ZN6steppe2io12kind_of_pathERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE");
io::PathKind kind_with_restic(const std::string& path) {
  return path == "/usr/bin/restic" ? io::PathKind::kFile : real_kind_of_path(path);
}

SimRestic::SimRestic(Mutant mutant) {
  std::string name = std::filesystem::temp_directory_path() / "steppe-sim-XXXXXX";
  const bool is_made = mkdtemp(name.data()) != nullptr;
  STEPPE_ASSERT(is_made);
  target_ = name;
  fault_of_restic = mutant;
}

SimRestic::~SimRestic() {
  std::error_code ignored;
  std::filesystem::remove_all(target_, ignored);
}

SimRestic::Files SimRestic::files_of(const std::string& repository, const std::string& id) const {
  const std::string data_id = whole_file(target_ / repository / "snapshots" / id).substr(0, kObjectIdDigits);
  return unpack_files(whole_file(target_ / repository / "data" / data_id.substr(0, 2) / data_id));
}

}  // namespace steppe::cluster

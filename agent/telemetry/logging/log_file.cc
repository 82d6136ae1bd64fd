#include "agent/telemetry/logging/log_file.h"

#include <fcntl.h>
#include <syslog.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <format>
#include <mutex>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::agent {
namespace {

std::string log_line(const log::Record& record, LogFormat format) {
  return format == LogFormat::kJson ? render_json(record) : log::render(record);
}

class RotatedFile final : public log::Sink {
 public:
  RotatedFile(kernel::Beneath directory, const std::filesystem::path& name, LogFileSettings settings, LogFormat format)
      : directory_(std::move(directory)),
        stem_(name.stem()),
        extension_(name.has_extension() ? name.extension() : ".log"),
        settings_(std::move(settings)),
        format_(format) {}

  Result<> begin_file(WallTime now) {
    STEPPE_TRY(file_, directory_.open(stem_ + extension_, O_WRONLY | O_APPEND | O_CREAT, 0640));
    STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file_, stem_));
    size_ = info.size.count;
    begun_ = now;
    return {};
  }

  void write(const log::Record& record) override {
    const std::string line = log_line(record, format_);
    const std::lock_guard lock(mutex_);
    const bool full = settings_.rotate_at.count > 0 && size_ + line.size() > settings_.rotate_at.count;
    const bool old = settings_.rotate_after > Duration::zero() && record.time - begun_ >= settings_.rotate_after;
    if (size_ > 0 && (full || old)) rotate(record.time);
    if (kernel::write_all(file_, stem_, as_bytes(line)).ok()) size_ += line.size();
  }

 private:
  // Where no new file can be made, the log goes on in the old one.
  void rotate(WallTime now) {
    rotated_at_ = std::max(rotated_at_ + 1, now.unix_ns);
    (void)directory_.move(stem_ + extension_, directory_, std::format("{}-{:019}{}", stem_, rotated_at_, extension_));
    if (!begin_file(now).ok() || settings_.rotated_files == 0) return;
    auto rotated = directory_.list("").value_or(std::vector<kernel::DirectoryEntry>());
    std::erase_if(rotated, [this](const kernel::DirectoryEntry& entry) { return !is_rotated(entry); });
    for (size_t i = 0; i + settings_.rotated_files < rotated.size(); ++i) (void)directory_.remove_tree(rotated[i].name);
  }

  bool is_rotated(const kernel::DirectoryEntry& entry) const {
    constexpr size_t kDigits = 19;
    const std::string_view name = entry.name;
    return entry.type == kernel::FileType::kFile && name.size() == stem_.size() + 1 + kDigits + extension_.size() &&
           name.starts_with(stem_ + "-") && name.ends_with(extension_) &&
           parse_uint(name.substr(stem_.size() + 1, kDigits)).ok();
  }

  const kernel::Beneath directory_;
  const std::string stem_, extension_;
  const LogFileSettings settings_;
  const LogFormat format_;
  std::mutex mutex_;  // guards the rest
  kernel::Fd file_;
  uint64_t size_ = 0;
  WallTime begun_;
  int64_t rotated_at_ = 0;
};

class Syslog final : public log::Sink {
 public:
  Syslog(int facility, LogFormat format) : facility_(facility), format_(format) {}

  void write(const log::Record& record) override {
    constexpr std::array kPriorities{LOG_DEBUG, LOG_INFO, LOG_NOTICE, LOG_WARNING,
                                     LOG_ERR};  // by log::Level, as Nomad's
    ::syslog(facility_ | kPriorities[static_cast<size_t>(record.level)], "%s", log_line(record, format_).c_str());
  }

 private:
  const int facility_;
  const LogFormat format_;
};

}  // namespace

Result<std::shared_ptr<log::Sink>> open_log_file(const LogFileSettings& settings, LogFormat format, WallTime now) {
  std::error_code unused;  // opening the directory says what is wrong
  std::filesystem::path path = std::filesystem::absolute(settings.path, unused);
  if (!path.has_filename() || std::filesystem::is_directory(path, unused)) path /= "nomad.log";
  std::filesystem::create_directories(path.parent_path(), unused);
  STEPPE_TRY(kernel::Beneath directory, kernel::Beneath::at(path.parent_path(), kernel::Beneath::Links::kFollow));
  auto file = std::make_shared<RotatedFile>(std::move(directory), path.filename(), settings, format);
  STEPPE_TRY_VOID(file->begin_file(now));
  return std::shared_ptr<log::Sink>(std::move(file));
}

Result<std::shared_ptr<log::Sink>> open_syslog(std::string_view facility, LogFormat format) {
  // In the order of their codes (RFC 5424, 6.2.1).
  const std::vector<std::string_view> names = split(
      "kern user mail daemon auth syslog lpr news uucp cron authpriv ftp ntp audit alert clock local0 local1 local2 "
      "local3 "
      "local4 local5 local6 local7",
      ' ');
  const auto found = std::ranges::find(names, lower(facility));
  if (found == names.end())
    return Error(Code::kInvalid,
                 std::format("\"{}\" is unknown: expected DAEMON, LOCAL0 or another of syslog(3)", facility));
  ::openlog("steppe", LOG_PID, 0);
  return std::shared_ptr<log::Sink>(std::make_shared<Syslog>(static_cast<int>(found - names.begin()) << 3, format));
}

}  // namespace steppe::agent

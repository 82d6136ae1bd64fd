#include "init/sys/health/drives.h"

#include <fcntl.h>
#include <linux/nvme_ioctl.h>
#include <scsi/sg.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <array>
#include <format>
#include <utility>

#include "init/base/text.h"
#include "init/sys/health/sysfs.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::health {
namespace {

constexpr size_t kLogPageBytes = 512, kStatisticsPages = 8;
constexpr uint32_t kDriveCommandLimitMs = 10'000;
constexpr uint32_t kWornFromReallocated = 50;  // sectors of a hard disk
constexpr uint32_t kLeastHoursToWearOut = 500;

uint8_t byte_at(std::string_view bytes, size_t at) { return at < bytes.size() ? static_cast<uint8_t>(bytes[at]) : 0; }

bool is_all_zeros(std::string_view bytes) { return bytes.find_first_not_of('\0') == std::string_view::npos; }

// The worst finding counts, and of equal ones the first.
void find_in_drive(DriveHealth& drive, DriveState state, std::string reason) {
  if (state <= drive.state) return;
  drive.state = state;
  drive.reason = std::move(reason);
}

void judge_wear(DriveHealth& drive, int percent) {
  drive.wear_percent = percent;
  if (percent >= kWornFromPercent)
    find_in_drive(drive, DriveState::kWorn, std::format("has used {}% of its rated life", percent));
}

// Returns whether a threshold is exceeded, if the sense data has the drive's registers (SAT-4, 12.2.2.6 and 12.2.2.7).
std::optional<bool> predicts_failure(std::string_view sense) {
  constexpr size_t kDescriptor = 8;
  const int format = byte_at(sense, 0) & 0x7f;
  std::pair<int, int> lba;  // bits 8 to 15, and 16 to 23
  if (format == 0x72 && byte_at(sense, kDescriptor) == 0x09)
    lba = {byte_at(sense, kDescriptor + 9), byte_at(sense, kDescriptor + 11)};
  if (format == 0x70) lba = {byte_at(sense, 10), byte_at(sense, 11)};

  if (lba == std::pair(0xf4, 0x2c)) return true;
  return lba == std::pair(0x4f, 0xc2) ? std::optional(false) : std::nullopt;
}

struct AtaAttribute {
  int normalised = 0;
  uint32_t raw = 0;  // its lower four bytes
};

std::optional<AtaAttribute> ata_attribute(std::string_view page, uint8_t id) {
  constexpr size_t kFirst = 2, kEntryBytes = 12, kEntries = 30;
  if (page.size() < kLogPageBytes) return std::nullopt;

  for (size_t at = kFirst; at < kFirst + kEntries * kEntryBytes; at += kEntryBytes) {
    if (byte_at(page, at) == id) return AtaAttribute{byte_at(page, at + 3), load_le<uint32_t>(page.data() + at + 5)};
  }
  return std::nullopt;
}

// HP's firmware for these drives counts the remaining life where the standard has the used life.
bool counts_endurance_down(std::string_view model) {
  return (model.starts_with("LITEON CV") || model.starts_with("SSSTC CV")) && model.ends_with("-HP");
}

std::optional<int> ata_wear(const AtaAnswers& answers) {
  // The Percentage Used Endurance Indicator (ACS-3, A.5.8.3). Its two highest bits say that it is supported and valid.
  constexpr size_t kPage = 7 * kLogPageBytes;
  if (byte_at(answers.statistics, kPage + 2) == 7 && byte_at(answers.statistics, kPage + 15) >= 0xc0) {
    const int percent = byte_at(answers.statistics, kPage + 8);
    return counts_endurance_down(answers.model) ? std::max(100 - percent, 0) : percent;
  }

  // Makers count the remaining life down from 100 in one of these. Some leave an unused one at 0.
  for (const uint8_t id : std::array<uint8_t, 4>{231, 202, 177, 233}) {
    const std::optional<AtaAttribute> left = ata_attribute(answers.attributes, id);
    if (left && left->normalised >= 1 && left->normalised <= 100) return 100 - left->normalised;
  }
  return std::nullopt;
}

// Some cheap SSDs count down, or report nonsense, which shows when they are new.
bool is_wear_credible(const AtaAnswers& answers, int percent) {
  const std::optional<AtaAttribute> hours = ata_attribute(answers.attributes, 9);
  return percent < kWornFromPercent || !hours || hours->raw == 0 || hours->raw >= kLeastHoursToWearOut;
}

uint32_t unreadable_sectors(const AtaAnswers& answers, uint8_t id) {
  const AtaAttribute count = ata_attribute(answers.attributes, id).value_or(AtaAttribute());
  // Some SSDs keep another counter or a constant there.
  const bool means_otherwise = !answers.is_rotational && (count.normalised == 0 || count.raw > 0xffffffU);
  return means_otherwise ? 0 : count.raw & 0xffffU;
}

void judge_sectors(DriveHealth& drive, const AtaAnswers& answers) {
  // Some sound SSDs show one pending sector now and then.
  const uint32_t unreadable = std::max(unreadable_sectors(answers, 197), unreadable_sectors(answers, 198));
  if (unreadable > 1)
    find_in_drive(drive, DriveState::kWorn, std::format("has {} sectors that it cannot read", unreadable));

  const AtaAttribute reallocated = ata_attribute(answers.attributes, 5).value_or(AtaAttribute());
  if (const uint32_t count = reallocated.raw & 0xffffU; answers.is_rotational && count >= kWornFromReallocated)
    find_in_drive(drive, DriveState::kWorn, std::format("has reallocated {} bad sectors", count));

  // SSDs count in units of their own, so there the normalised value decides. OCZ's repeats the count.
  const bool is_share = reallocated.normalised > 0 && std::cmp_not_equal(reallocated.normalised, reallocated.raw);
  if (!answers.is_rotational && reallocated.raw > 0 && is_share && reallocated.normalised <= 50)
    find_in_drive(drive, DriveState::kWorn, "has used half of its spare blocks");
}

// Retain Asynchronous Event stays clear, since some drives answer with zeros if it is set.
std::string read_nvme_log(const kernel::Fd& drive) {
  constexpr uint32_t kHealthLog = 0x02, kLastWord = kLogPageBytes / 4 - 1;
  std::string log(kLogPageBytes, '\0');

  nvme_admin_cmd command{};
  command.opcode = 0x02;  // Get Log Page
  command.nsid = UINT32_MAX;
  command.addr = reinterpret_cast<uintptr_t>(log.data());
  command.data_len = kLogPageBytes;
  command.cdw10 = kHealthLog | kLastWord << 16U;
  command.timeout_ms = kDriveCommandLimitMs;
  return ::ioctl(drive.get(), NVME_IOCTL_ADMIN_CMD, &command) == 0 ? log : "";
}

struct SmartCommand {
  uint8_t feature = 0, log = 0, pages = 0;
};
constexpr SmartCommand kSmartStatus{0xda}, kSmartData{0xd0, 0, 1}, kSmartStatistics{0xd5, 0x04, kStatisticsPages};
constexpr SmartCommand kSmartLogDirectory{0xd5, 0, 1};

// Sends it by ATA PASS-THROUGH (16). Returns its pages, or the sense data of one that has none.
std::string ask_smart(const kernel::Fd& drive, SmartCommand smart) {
  const bool reads = smart.pages != 0;
  std::array<uint8_t, 16> command{0x85};
  command[1] = reads ? 4U << 1U : 3U << 1U;  // the protocol: PIO data-in, or no data
  command[2] = reads ? 0x0e : 0x20;  // blocks from the drive, by the count; or CK_COND, which returns the registers
  command[4] = smart.feature;
  command[6] = smart.pages;
  command[8] = smart.log;
  command[10] = 0x4f;
  command[12] = 0xc2;
  command[14] = 0xb0;  // SMART

  std::string pages(smart.pages * kLogPageBytes, '\0'), sense(32, '\0');
  sg_io_hdr request{};
  request.interface_id = 'S';
  request.dxfer_direction = reads ? SG_DXFER_FROM_DEV : SG_DXFER_NONE;
  request.cmd_len = command.size();
  request.cmdp = command.data();
  request.dxfer_len = static_cast<unsigned>(pages.size());
  request.dxferp = pages.data();
  request.mx_sb_len = static_cast<unsigned char>(sense.size());
  request.sbp = reinterpret_cast<unsigned char*>(sense.data());
  request.timeout = kDriveCommandLimitMs;

  if (::ioctl(drive.get(), SG_IO, &request) != 0 || request.host_status != 0) return "";
  if (!reads) return sense;
  return request.status == 0 ? pages : "";
}

// The attribute `model` is cut after 16 characters. The page has IDENTIFY DEVICE from byte 60 on, in words of 16 bits.
std::string read_ata_model(const std::string& in_sysfs) {
  constexpr size_t kModelAt = 60 + 2 * 27, kModelBytes = 40;
  const std::string page = kernel::read_host_file(in_sysfs + "device/vpd_pg89", Bytes::kib(4)).value_or("");
  if (page.size() < kModelAt + kModelBytes) return {};

  std::string model;
  for (size_t at = 0; at < kModelBytes; ++at) model += page[kModelAt + (at ^ 1U)];
  return std::string(trim(model));
}

DriveHealth read_ata(const kernel::Fd& drive, const std::string& in_sysfs) {
  AtaAnswers answers{.sense = ask_smart(drive, kSmartStatus),
                     .is_rotational = sysfs::text(in_sysfs + "queue/rotational") == "1",
                     .model = read_ata_model(in_sysfs)};
  answers.attributes = ask_smart(drive, kSmartData);
  if (answers.is_rotational || answers.attributes.empty()) return judge_ata(answers);

  // The directory has the number of pages of each log.
  if (byte_at(ask_smart(drive, kSmartLogDirectory), sizeof(uint16_t) * kSmartStatistics.log) >= kStatisticsPages)
    answers.statistics = ask_smart(drive, kSmartStatistics);
  return judge_ata(answers);
}

}  // namespace

std::string_view state_name(DriveState state) {
  constexpr std::array<std::string_view, 4> kNames{"", "ok", "worn", "failing"};
  return kNames.at(static_cast<size_t>(state));
}

DriveHealth judge_nvme(std::string_view log) {
  if (log.size() < kLogPageBytes || is_all_zeros(log)) return {};
  DriveHealth drive{.state = DriveState::kOk};

  const unsigned warnings = byte_at(log, 0);
  constexpr std::pair<unsigned, const char*> kWarnings[] = {{0x08, "has turned read-only"},
                                                            {0x04, "reports that it is no longer reliable"},
                                                            {0x01, "has run out of spare blocks"},
                                                            {0x10, "has lost its protection against power cuts"}};
  for (const auto& [bit, reason] : kWarnings) {
    if ((warnings & bit) != 0) find_in_drive(drive, DriveState::kFailing, reason);
  }

  drive.is_too_hot = (warnings & 0x02U) != 0;
  if (const int kelvin = load_le<uint16_t>(log.data() + 1); kelvin != 0) drive.celsius = kelvin - 273;
  judge_wear(drive, byte_at(log, 5));
  return drive;
}

DriveHealth judge_ata(const AtaAnswers& answers) {
  const std::optional<bool> predicts = predicts_failure(answers.sense);
  if (!predicts && is_all_zeros(answers.attributes)) return {};

  DriveHealth drive{.state = DriveState::kOk};
  if (predicts.value_or(false)) find_in_drive(drive, DriveState::kFailing, "predicts its own failure (SMART)");
  judge_sectors(drive, answers);

  const auto raw_of = [&](uint8_t id) { return ata_attribute(answers.attributes, id).value_or(AtaAttribute()).raw; };
  const uint32_t celsius = (raw_of(194) != 0 ? raw_of(194) : raw_of(190)) & 0xffU;
  if (celsius != 0 && celsius < 128) drive.celsius = static_cast<int>(celsius);

  const std::optional<int> wear = ata_wear(answers);
  if (wear && !answers.is_rotational && is_wear_credible(answers, *wear)) judge_wear(drive, *wear);
  return drive;
}

DriveHealth judge_emmc(std::string_view life_time, std::string_view pre_eol) {
  const auto value_of = [](std::string_view word) {
    return byte_at(unhex(word.starts_with("0x") ? word.substr(2) : word).value_or(""), 0);
  };

  // 1 stands for up to 10%, and 11 for more than all. There is one value for each kind of cell.
  int tenths = 0;
  for (const std::string_view word : split(life_time, ' ')) tenths = std::max<int>(tenths, value_of(word));
  const int spares = value_of(pre_eol);
  if (tenths == 0 && spares == 0) return {};

  DriveHealth drive{.state = DriveState::kOk};
  if (tenths >= 1 && tenths <= 11) judge_wear(drive, (tenths - 1) * 10);
  if (spares == 2) find_in_drive(drive, DriveState::kWorn, "has used 80% of its spare blocks");
  if (spares == 3) find_in_drive(drive, DriveState::kFailing, "has nearly run out of spare blocks");
  return drive;
}

DriveHealth read_drive(const std::string& root, const std::string& name) {
  const std::string at = std::format("{}sys/class/block/{}/", root, name);
  if (name.starts_with("mmcblk"))
    return judge_emmc(sysfs::text(at + "device/life_time"), sysfs::text(at + "device/pre_eol_info"));

  const bool is_nvme = name.starts_with("nvme");
  if (!is_nvme && sysfs::text(at + "device/vendor") != "ATA") return {};
  const Result<kernel::Fd> drive = kernel::open_host(std::format("{}dev/{}", root, name), O_RDONLY | O_NONBLOCK);
  if (!drive.ok()) return {};

  return is_nvme ? judge_nvme(read_nvme_log(*drive)) : read_ata(*drive, at);
}

}  // namespace steppe::health

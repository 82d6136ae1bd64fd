#include "init/machine/console/status_page.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/console/terminal.h"

namespace steppe::console {
namespace {

constexpr size_t kLabelWidth = 12;
constexpr ScreenSize kSmallestScreen{40, 10};
constexpr size_t kFixedRows = 4;  // are the title, the gap below it, the hint and the input

// These are parameters of the escape sequence SGR.
constexpr std::string_view kPlain = "0", kBold = "1", kGood = "1;32", kBad = "1;33", kTitle = "30;42", kHint = "36";

struct Row {
  std::string label, text;
  std::string_view style = kPlain;
};

std::vector<std::string> wrapped(std::string_view text, size_t width) {
  std::vector<std::string> out;
  const std::string safe = printable_text(text);
  for (std::string_view line : split(safe, '\n')) {
    while (line.size() > width) {
      const size_t space = line.rfind(' ', width);
      const bool at_space = space != std::string_view::npos && space > 0;
      out.emplace_back(line.substr(0, at_space ? space : width));
      line.remove_prefix(at_space ? space + 1 : width);
    }
    out.emplace_back(line);
  }
  return out;
}

std::vector<Row> page_rows(const StatusPage& page, size_t width) {
  std::vector<Row> rows;
  const auto add = [&](std::string_view label, std::string_view text, std::string_view style) {
    if (text.empty()) return;
    for (std::string& line : wrapped(text, width - kLabelWidth))
      rows.push_back({std::format("{:{}}", std::exchange(label, ""), kLabelWidth), std::move(line), style});
  };

  add("Name", page.name, kBold);
  add("Version", page.version, kPlain);
  add("Addresses", join(page.addresses, "\n"), kPlain);
  add("Web UI", page.ui, kBold);
  add("Cluster", page.cluster, kPlain);
  add("Set up at", page.setup_url, kBold);
  add("Code", page.code, kGood);
  add("Key", page.pin, kPlain);
  add("Messages", join(page.notices, "\n"), kPlain);

  rows.emplace_back();
  if (page.problems.empty()) add("Problems", "none", kGood);
  for (const std::string& problem : page.problems) add("Problem", problem, kBad);
  return rows;
}

std::vector<Row> dialogue_rows(const Dialogue& dialogue, size_t width, size_t most) {
  std::vector<Row> rows;
  for (const std::string& text : dialogue.lines) {
    for (std::string& line : wrapped(text, width)) rows.push_back({"", std::move(line)});
  }

  if (rows.size() > most) rows.erase(rows.begin(), rows.end() - static_cast<ptrdiff_t>(most));
  return rows;
}

}  // namespace

std::string plain_page(const StatusPage& page) {
  constexpr size_t kUnwrapped = 400;
  std::vector<std::string> lines;
  for (const Row& row : page_rows(page, kUnwrapped)) lines.push_back(row.label + row.text);
  return join(lines, "\n");
}

std::string screen_frame(const StatusPage& page, const Dialogue& dialogue, ScreenSize size) {
  const size_t width = std::max(size.columns, kSmallestScreen.columns) - 2;
  const size_t room = std::max(size.rows, kSmallestScreen.rows) - kFixedRows;
  const std::vector<Row> said = dialogue_rows(dialogue, width, room - 1);

  std::vector<Row> rows = page_rows(page, width);
  const bool is_cut = rows.size() > room - said.size();
  rows.resize(room - said.size());
  if (is_cut) rows.back() = {"", "(there is more than fits here)", kBad};

  const std::string hint = "Type help for commands. Alt+F1 shows the log, and Alt+F2 this page.";
  const std::string input = "> " + printable_text(dialogue.input);
  rows.insert(rows.begin(), {Row{"", std::format("{:{}}", " Steppe", width), kTitle}, Row{}});
  rows.push_back({"", hint.substr(0, width), kHint});
  rows.insert(rows.end(), said.begin(), said.end());
  rows.push_back({"", input.substr(input.size() - std::min(input.size(), width)), kBold});

  std::string frame;
  for (size_t at = 0; at < rows.size(); ++at)
    frame += std::format("\033[{};1H {}\033[{}m{}\033[0m\033[K", at + 1, rows[at].label, rows[at].style, rows[at].text);
  return frame;
}

}  // namespace steppe::console

#include "init/machine/console/status_page.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "init/base/text.h"

namespace steppe::console {
namespace {

// Returns the rows that a terminal shows for the frame.
std::vector<std::string> visible_rows(const std::string& frame) {
  std::vector<std::string> rows;
  for (const std::string_view piece : split(frame, '\033')) {
    if (piece.empty()) continue;

    const size_t end = piece.find_first_of("HmK");
    if (piece[end] == 'H') rows.emplace_back();
    rows.back() += piece.substr(end + 1);
  }
  return rows;
}

TEST(StatusPage, LeavesOutWhatIsEmpty) {
  EXPECT_EQ(plain_page({.name = "rig", .addresses = {"eth0 10.0.0.7/24", "eth1 fd00::7/64"}}),
            "Name        rig\nAddresses   eth0 10.0.0.7/24\n            eth1 fd00::7/64\n\nProblems    none");
}

TEST(StatusPage, TextCannotControlTheTerminal) {
  const std::string frame = screen_frame({.name = "a\033[2J\r\233"}, {{"\033c"}, "\a"}, {});
  EXPECT_TRUE(frame.contains("a?[2J??"));
  EXPECT_FALSE(frame.contains("\033c"));
  EXPECT_EQ(frame.find_first_of("\r\n\a"), std::string::npos);
}

TEST(StatusPage, FitsEveryScreenAndKeepsTheQuestion) {
  const StatusPage page{.name = "rig", .problems = std::vector(100, std::string(300, 'p') + " and more")};
  const Dialogue dialogue{{std::string(900, 'd'), "Type the name."}, std::string(200, 'i') + "end"};

  for (const ScreenSize size : {ScreenSize{40, 10}, ScreenSize{80, 25}, ScreenSize{240, 67}}) {
    const std::vector<std::string> rows = visible_rows(screen_frame(page, dialogue, size));
    ASSERT_EQ(rows.size(), size.rows);
    for (const std::string& row : rows) EXPECT_LT(row.size(), size.columns) << row;

    EXPECT_EQ(std::ranges::count(rows, " (there is more than fits here)"), 1);
    EXPECT_EQ(rows[size.rows - 2], " Type the name.");
    EXPECT_TRUE(rows.back().ends_with("end"));
  }
}

}  // namespace
}  // namespace steppe::console

#include "drivers/isolate/script_faults.h"

#include <gtest/gtest.h>

#include "init/sys/kernel/process.h"

namespace steppe::isolate {
namespace {

TEST(ScriptFaults, OnlyACommandThatCannotStartIsRefused) {
  struct Row {
    std::string_view name, text;
    ScriptUse use;
    bool starts;
    size_t warnings;
  };
  const Row rows[] = {
      {"run", "#!/bin/sh\r\n", ScriptUse::kCommand, false, 0},
      {"run", "#! /usr/bin/env python3\r\n", ScriptUse::kCommand, false, 0},
      {"run", "#!/usr/bin/perl -w\r\n", ScriptUse::kCommand, true, 0},
      {"run", "#!/bin/sh -e\r\n", ScriptUse::kCommand, true, 1},
      {"run", "#!/bin/sh\necho \r\n", ScriptUse::kCommand, true, 0},
      {"run.sh", "set -e\r\n", ScriptUse::kArgument, true, 1},
      {"run.py", "#!/usr/bin/python3\r\n", ScriptUse::kArgument, true, 0},
  };
  for (const Row& row : rows) {
    const kernel::Fd file = kernel::sealed_memfd("script", as_bytes(row.text), kernel::Executable::kNo).value();
    std::vector<std::string> warnings;
    EXPECT_EQ(check_line_ends(file, row.name, row.use, warnings).ok(), row.starts) << row.text;
    EXPECT_EQ(warnings.size(), row.warnings) << row.text;
  }
}

TEST(ScriptFaults, TheMissingInterpreterIsNamed) {
  const auto said_of = [](std::string_view text) {
    return missing_interpreter(kernel::sealed_memfd("script", as_bytes(text), kernel::Executable::kNo).value());
  };
  EXPECT_EQ(said_of("#!/bin/bash\necho"), "its interpreter /bin/bash is missing");
  EXPECT_EQ(said_of("#! /opt/venv/bin/python\t-u\n"), "its interpreter /opt/venv/bin/python is missing");
  EXPECT_TRUE(said_of("\177ELF\2").contains("dynamic loader"));
  EXPECT_EQ(said_of("echo"), "");
}

}  // namespace

}  // namespace steppe::isolate

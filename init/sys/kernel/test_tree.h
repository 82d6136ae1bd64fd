#pragma once

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "init/sys/kernel/host_file.h"

namespace steppe::kernel {

// A temporary directory for a test. Paths are relative to it.
class TestTree {
 public:
  TestTree() { path_ = ::mkdtemp(path_.data()); }
  TestTree(const TestTree&) = delete;
  ~TestTree() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }

  std::string at(const std::string& path = "") const { return path_ + "/" + path; }
  void make_directory(const std::string& path) const { std::filesystem::create_directories(at(path)); }
  void write(const std::string& path, std::string_view content) const {
    std::filesystem::create_directories(std::filesystem::path(at(path)).parent_path());
    std::ofstream(at(path)) << content;
  }
  std::string read(const std::string& path) const { return read_host_file(at(path)).value_or("(missing)"); }

 private:
  std::string path_ = "/tmp/steppe-test-XXXXXX";
};

}  // namespace steppe::kernel

// The output of `troupe gpu-check`, which goes to the terminal and to a file, and the commands that produce
// it. There is one object, which handles SIGINT and SIGTERM. Thread: main. Errors: Failed and Interrupted.
#pragma once

#include <chrono>
#include <fstream>
#include <functional>
#include <string>
#include <vector>

namespace troupe::gpu_check {

struct Interrupted {};

class Report {
 public:
  // Throws UsageError if the file cannot be created.
  explicit Report(const std::string& path);

  const std::string& path() const { return path_; }
  void print(const std::string& line);

  // Passes each line of the command's output and errors to `on_line`, and returns its exit status. A command
  // that exceeds the limit is terminated, and has the status 1.
  int run(const std::vector<std::string>& command, std::chrono::minutes limit,
          const std::function<void(const std::string&)>& on_line);
  // Prints those lines.
  int run(const std::vector<std::string>& command, std::chrono::minutes limit);

 private:
  std::string path_;
  std::ofstream file_;
};

}  // namespace troupe::gpu_check

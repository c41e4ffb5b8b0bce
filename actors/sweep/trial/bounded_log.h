// The log of a trial. It keeps only the beginning and the end of long output.
//
// Owner: the trial's runner. Thread: one at a time. A full disk loses the log, but does not fail the trial.
#pragma once

#include <cstdint>
#include <fstream>
#include <string>
#include <string_view>

namespace troupe::sweep {

class BoundedLog {
 public:
  static constexpr std::size_t kBeginning = 4 << 20, kEnd = 1 << 20;

  // Later attempts append to the same file.
  explicit BoundedLog(const std::string& path) : out_(path, std::ios::binary | std::ios::app) {}
  void write(std::string_view text);
  void close();
  // Returns the last lines of the output, for error messages.
  std::string last_lines(std::size_t count) const;

 private:
  std::ofstream out_;
  std::size_t written_ = 0;
  std::uint64_t left_out_ = 0;
  std::string end_;   // The retained output after the beginning.
  std::string tail_;  // The last bytes of the entire output.
};

}  // namespace troupe::sweep

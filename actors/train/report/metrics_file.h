// The file metrics.jsonl of a training or a fine-tuning run: one JSON object per line, ordered by "step".
//
// Owner: the run. Thread: one at a time. Errors: Failure if the file cannot be written.
#pragma once

#include <cstdint>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

namespace troupe::train {

class MetricsFile {
 public:
  using Line = nlohmann::ordered_json;

  explicit MetricsFile(const std::string& directory);

  // Declares that the present lines belong to another run, so that truncate() leaves them.
  void keep_existing_lines();
  // Removes the lines of this step and of later ones, and a last line that is incomplete. Returns the
  // removed lines of this step. The steps before a decrease belong to an earlier run, and stay.
  std::vector<Line> truncate(std::uint64_t step);
  void append(const Line& line);  // The line may be buffered until flush().
  void flush();

 private:
  std::string path_;
  std::ofstream out_;
  std::streamoff kept_bytes_ = 0;
  std::optional<std::uint64_t> last_step_;  // The step of the last line, if this object has written it.
};

}  // namespace troupe::train

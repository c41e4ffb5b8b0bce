// Writes the output of a step's tasks to the standard streams of `srun`, or to the files of --output and
// --error. The output of several tasks is merged at line ends.
//
// Owner: srun. Thread: its only one. Errors: Failure, if a file cannot be opened or written.
#pragma once

#include <array>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/troupe/slurm/step_reservation.h"

namespace troupe::tools {

class StepOutput {
 public:
  StepOutput(const Allocation& allocation, const StepRequest& request, const StepReservation& step);

  void write(std::uint32_t task, bool is_error, std::string_view bytes);
  void finish(std::uint32_t task);

 private:
  struct Stream {
    int descriptor = -1;
    std::string label;
    std::string held;  // An incomplete line.
    bool is_mid_line = false;
  };

  int open_file(const std::string& path, bool appends);
  static void release(Stream& stream, std::size_t count);

  bool holds_lines_;
  std::vector<std::array<Stream, 2>> streams_;  // By task.
  std::map<std::string, UniqueFd> files_;
};

}  // namespace troupe::tools

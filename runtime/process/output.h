// Shows the workers' output in the driver, each line behind a short prefix.
//
// On a terminal a line is shown before it is finished, as that of a local program. There is one such line at
// a time: it is ended before another source's, and written whole, on a line of its own, when more of it
// comes.
//
// Owner: ControlPlane. Thread: the control thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe {

struct WorkerOutput {  // as in wire::JobClient
  std::string node;
  std::uint64_t process = 0;
  bool is_error = false;
  std::vector<std::string> lines;
  std::string unfinished;
  std::uint64_t dropped = 0;
};

class Screen {
 public:
  // What is to be written. `columns`: of the terminal it goes to; 0: to none.
  std::string show(const WorkerOutput& output, int columns);

 private:
  using Source = std::pair<std::uint64_t, bool>;
  void put(std::string& out, const std::string& prefix, Source source, std::string_view line, int columns);

  Source source_;      // of what stands on the unfinished line
  std::string shown_;  // empty: there is none
};

// To where the worker wrote it: standard output or error. That lines were left out is said on the latter.
void print_output(Screen& screen, const WorkerOutput& output);
// Waits for a print_output() that is in progress, and returns how many have finished. Any thread.
std::uint64_t outputs_printed();

}  // namespace troupe

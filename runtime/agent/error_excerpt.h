// Selects the lines of a worker's stderr that explain its exit. These are its last lines, or its crash report
// and the lines just before that. Troupe and the sanitizers begin such a report with "==PID==ERROR: ".
//
// Pure. A WorkerProcess owns it.
#pragma once

#include <sys/types.h>

#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/error.h"

namespace troupe {

class ErrorExcerpt {
 public:
  void add(std::string_view line, pid_t process);
  // Appends the excerpt to the message, and copies the report's first stack to the backtrace.
  Error attach_to(Error error) const;

 private:
  void add_to_report(std::string_view line);

  std::deque<std::string> last_;
  std::vector<std::string> report_;
  std::vector<std::string> backtrace_;
  int lines_since_heading_ = 0;
  int stacks_ = 0;
  int frames_ = 0;  // In the current stack.
  bool has_summary_ = false;
};

}  // namespace troupe

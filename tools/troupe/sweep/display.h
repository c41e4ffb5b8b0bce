// Shows a running sweep: as a table that is redrawn on a terminal, and otherwise as occasional lines.
//
// Owner: the sweep commands. Thread: main.
#pragma once

#include <chrono>
#include <string>

#include "actors/sweep/controller/controller.h"
#include "core/text/status_line.h"

namespace troupe::tools {

// Draws a curve such as "▁▂▅█". Non-finite values become gaps.
std::string sparkline(const std::vector<double>& values);

class SweepDisplay {
 public:
  SweepDisplay(const sweep::Plan& plan, std::string title);
  void show(const sweep::View& view);
  void print(const std::string& message);  // The message stays above the table.
  void end();                              // Erases the table.
  void keep();                             // Leaves the table on the screen. Later output appears below it.

 private:
  std::string table(const sweep::View& view) const;
  std::string summary(const sweep::View& view) const;

  const sweep::Plan& plan_;
  std::string title_, last_;
  text::StatusLine status_{stdout};
  std::chrono::steady_clock::time_point began_, shown_{};
};

}  // namespace troupe::tools

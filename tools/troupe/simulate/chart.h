// Draws a replay over time as SVG. Pure; any thread.
#pragma once

#include <string>
#include <vector>

#include "gcs/queue/replay.h"

namespace troupe::tools {

// Each panel shows the resources in use and the number of waiting jobs.
struct Panel {
  std::string title;
  const gcs::Replay* replay = nullptr;
};
std::string draw_replays(const std::vector<Panel>& panels, const std::string& unit);

}  // namespace troupe::tools

// The engines that a head starts nodes with.
//
// Owner: the head command. Thread: the control thread. The loop outlives what is made here.
#pragma once

#include <memory>
#include <string>

#include "core/auth/token.h"
#include "core/control/loop.h"
#include "gcs/head/fleet.h"
#include "tools/config/fleet_file.h"

namespace troupe::tools {

struct HeadPlace {
  ControlLoop& loop;
  Token token;
  std::string home, state;  // folders
  std::string address;      // of the head
};

std::shared_ptr<const gcs::FleetOptions> make_fleet(const FleetFile& file, const HeadPlace& place);

}  // namespace troupe::tools

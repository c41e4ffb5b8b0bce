// Creates the providers through which a head launches nodes.
//
// Owner: the head command. Thread: the control thread. The loop must outlive the providers.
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
  std::string home, state;  // Directories.
  std::string address;      // The head's address.
};

std::shared_ptr<const gcs::FleetOptions> make_fleet(const FleetFile& file, const HeadPlace& place);

}  // namespace troupe::tools

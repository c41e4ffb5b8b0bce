// The option through which a command finds the head for its HeadClient.
#pragma once

#include <optional>
#include <string>

#include "core/config/head_client.h"
#include "tools/troupe/command.h"

namespace troupe::tools {

// Adds --head to a command.
void add_head_option(App& app, std::optional<std::string>& head);

}  // namespace troupe::tools

// Responds to the page's requests under /api/. Throws Failure.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "core/config/head_client.h"

namespace troupe::tools {

// Returns JSON, with lists in the form of Rows::select, or nothing for an unknown name.
std::optional<std::string> answer_page(HeadClient& client, const std::string& name,
                                       std::map<std::string, std::string> query);

}  // namespace troupe::tools

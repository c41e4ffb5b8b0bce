// What the page asks for under /api/. Throws Failure.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "core/config/head_client.h"

namespace troupe::tools {

// JSON; lists as Rows::select has them. None: there is nothing of that name.
std::optional<std::string> answer_page(HeadClient& client, const std::string& name,
                                       std::map<std::string, std::string> query);

}  // namespace troupe::tools

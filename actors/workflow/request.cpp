#include "actors/workflow/request.h"

#include <nlohmann/json.hpp>

#include "actors/support/checked.h"
#include "core/os/files.h"
#include "core/text/strings.h"

namespace troupe::workflow {

std::string format_request(const Request& request) {
  if (request.parameters.empty() && request.targets.empty() && request.force.empty() && request.adopt.empty())
    return "";
  return text::dump_json(nlohmann::json{{"version", 1},
                                        {"parameters", request.parameters},
                                        {"targets", request.targets},
                                        {"force", request.force},
                                        {"adopt", request.adopt}});
}

Request read_request(const std::filesystem::path& file) {
  Result<std::string> content = read_file(file);
  if (content ? content->empty() : content.error().kind == ErrorKind::not_found) return {};
  try {
    auto entry = nlohmann::json::parse(checked(std::move(content)));
    if (entry.at("version") != 1) throw_invalid("{} is from a later release", file.string());
    return {entry.at("parameters"), entry.at("targets"), entry.at("force"), entry.at("adopt")};
  } catch (const nlohmann::json::exception&) {
    throw_invalid("{} is damaged; remove it", file.string());
  }
}

}  // namespace troupe::workflow

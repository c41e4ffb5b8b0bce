#include "actors/workflow/report.h"

#include <nlohmann/json.hpp>

#include "actors/workflow/plan.h"
#include "core/text/strings.h"

namespace troupe::workflow {

std::string format_report(const StepReport& report) {
  nlohmann::ordered_json entry = {{"step", report.name},
                                  {"state", name_of(report.state)},
                                  {"job", nullptr},
                                  {"note", report.note},
                                  {"log", nullptr}};
  if (report.job) entry["job"] = *report.job;
  if (!report.log.empty()) entry["log"] = report.log;
  return text::dump_json(entry);
}

StepReport parse_report(const std::string& line) {
  auto entry = nlohmann::json::parse(line);
  StepReport report{
      .name = entry.at("step"), .state = state_named(entry.at("state")), .note = entry.at("note")};
  if (entry.at("job").is_number()) report.job = entry["job"].get<std::uint64_t>();
  if (entry.at("log").is_string()) report.log = entry["log"];
  return report;
}

}  // namespace troupe::workflow

#include "tools/troupe/sweep/origin.h"

#include <fmt/core.h>

#include <vector>

#include "actors/support/checked.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/text/strings.h"

namespace troupe::tools {
namespace {

constexpr const char* kOriginFormat = "troupe sweep origin 1";
constexpr const char* kOriginTaskVariable = "TROUPE_TASK";
constexpr const char* kOriginInputsVariable = "TROUPE_WORKFLOW_INPUTS";

std::string origin_line(const std::string& directory, std::size_t index) {
  Result<std::string> content = read_file(directory + "/origin");
  std::vector<std::string> lines = text::split(content ? *content : "", '\n');
  return index < lines.size() && lines.front() == kOriginFormat ? lines[index] : "";
}

}  // namespace

void record_origin(const std::string& directory) {
  std::string task = environment_value(kOriginTaskVariable);
  if (task.empty()) return;
  checked(
      replace_file(directory + "/origin",
                   fmt::format("{}\n{}\n{}\n", kOriginFormat, task, environment_value(kOriginInputsVariable)),
                   {.mode = kSharedFileMode}));
}

bool began_in_this_job(const std::string& directory) {
  std::string task = environment_value(kOriginTaskVariable);
  return !task.empty() && origin_line(directory, 1) == task;
}

bool began_with_other_inputs(const std::string& directory) {
  std::string inputs = environment_value(kOriginInputsVariable);
  std::string recorded = origin_line(directory, 2);
  return !inputs.empty() && !recorded.empty() && recorded != inputs;
}

}  // namespace troupe::tools

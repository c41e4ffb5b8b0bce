#include "runtime/slurm/submitted_script.h"

#include <fmt/core.h>

#include <sstream>

#include "core/os/process.h"

namespace troupe::slurm {
namespace {

constexpr const char* kEntryName = "TROUPE_SUBMITTED_SLURM_SCRIPT_V1";

}  // namespace

std::string to_entry(const SubmittedScript& script) {
  return fmt::format("{}={} {:d} {} {} {:d} {}\n{}", kEntryName, script.word, script.appends_output,
                     script.signal.number, script.signal.lead_ms, script.signal.is_for_script,
                     script.required_nodes, script.text);
}

std::optional<SubmittedScript> take_submitted_script(std::vector<std::string>& environment) {
  std::optional<std::string> value = find_variable(environment, kEntryName);
  if (!value) return std::nullopt;
  erase_variable(environment, kEntryName);
  std::istringstream in(*value);
  SubmittedScript script;
  in >> script.word >> script.appends_output >> script.signal.number >> script.signal.lead_ms >>
      script.signal.is_for_script;
  if (!std::getline(in.ignore(), script.required_nodes)) return std::nullopt;
  std::getline(in, script.text, '\0');
  return script;
}

}  // namespace troupe::slurm

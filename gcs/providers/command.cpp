#include "gcs/providers/command.h"

#include "core/os/capture.h"
#include "core/os/process.h"

namespace troupe::gcs {
namespace {

std::string last_line(std::string text) {
  while (!text.empty() && text.back() == '\n') text.pop_back();
  return text.substr(text.rfind('\n') + 1);
}

}  // namespace

Result<std::string> run_command(const std::vector<std::string>& command, const CommandOptions& how) {
  std::vector<std::string> environment = overlay_environment({}, {"TROUPE_TOKEN", "TROUPE_HEAD"});
  for (const std::string& prefix : how.unset_prefixes)
    std::erase_if(environment, [&](const std::string& entry) { return entry.starts_with(prefix); });
  auto done = capture_command(command, {how.input, std::move(environment), how.limit});
  if (!done) return done.error();
  auto& [status, output, errors] = *done;
  bool reports_failure = !how.failure_text.empty() && errors.find(how.failure_text) != std::string::npos;
  if (status == 0 && !reports_failure) return std::move(output);
  std::string words = last_line(errors.empty() ? output : errors);
  std::string outcome = status == 0 ? std::string("failed") : describe_exit(status);
  return Error(ErrorKind::internal, command.front() + " " + outcome + (words.empty() ? "" : ": " + words));
}

}  // namespace troupe::gcs

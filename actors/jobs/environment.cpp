#include "actors/jobs/environment.h"

#include <fmt/core.h>
#include <fmt/ranges.h>
#include <pwd.h>
#include <unistd.h>

#include <cstdlib>
#include <map>
#include <string_view>

#include "core/auth/claim.h"
#include "core/config/find_cluster.h"
#include "core/config/host_id.h"
#include "core/os/ancestors.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/slurm/submitted_script.h"
#include "runtime/supervisor/submitter.h"

namespace troupe::jobs {
namespace {

using Variables = std::map<std::string, std::string>;

constexpr const char* kNotInherited[] = {"TROUPE_HEAD",         "TROUPE_TOKEN",        "TROUPE_ROLE",
                                         "TROUPE_WORKER",       "TROUPE_PROCESS",      "TROUPE_HERITAGE",
                                         "TROUPE_CALLED_AS",    "TROUPE_OTHER_FOLDER", "TROUPE_JOB_VARIABLES",
                                         "CUDA_VISIBLE_DEVICES"};

void set_variable(Variables& variables, std::string_view entry) {
  std::size_t equals = entry.find('=');
  if (equals == 0 || equals == std::string_view::npos) return;
  variables[std::string(entry.substr(0, equals))] = entry.substr(equals + 1);
}

// Tells the head which running work submits the job, and may wait for it.
std::string describe_submitter(const Variables& variables) {
  if (auto job = variables.find("TROUPE_JOB"); job != variables.end()) return "job " + job->second;
  if (auto worker = variables.find("TROUPE_PROCESS"); worker != variables.end())
    return "process " + worker->second;
  return fmt::format("pids {} {} {}", host_id(), ::getpid(), fmt::join(ancestors_of_this_process(), " "));
}

// The directory with an enclosing job's Slurm commands ends with that job. Without this, PATH would grow
// along a chain of jobs.
void drop_slurm_commands(Variables& variables) {
  auto directory = variables.find(slurm::kDirectoryVariable);
  auto path = variables.find("PATH");
  if (directory == variables.end() || path == variables.end()) return;
  const std::string entry = directory->second + "/bin:";
  if (std::size_t at = path->second.find(entry); at != std::string::npos)
    path->second.erase(at, entry.size());
}

}  // namespace

std::string current_user() {
  if (auto token = cluster_token(false)) {
    if (std::optional<Claim> claim = Claim::parse(token->claim())) return claim->user;
  }
  if (const char* user = std::getenv("TROUPE_USER"); user != nullptr && *user != 0) return user;
  char host[256] = "";
  ::gethostname(host, sizeof host - 1);
  char buffer[4096];
  passwd entry{};
  passwd* found = nullptr;
  ::getpwuid_r(::getuid(), &entry, buffer, sizeof buffer, &found);
  return (found != nullptr ? found->pw_name : std::to_string(::getuid())) + "@" + host;
}

void inherit_environment(JobSpec& spec, const std::vector<std::string>& overrides) {
  Variables variables;
  for (char** entry = environ; *entry != nullptr; ++entry) set_variable(variables, *entry);
  variables["TROUPE_PARENT"] = describe_submitter(variables);
  drop_slurm_commands(variables);
  // The private directory ends with the submitter's job, unlike a TMPDIR that its script has chosen.
  if (auto own = variables.find("TROUPE_TMPDIR");
      own != variables.end() && own->second == environment_value("TMPDIR"))
    variables.erase("TMPDIR");
  for (const std::string& name : text::split(variables["TROUPE_JOB_VARIABLES"], ',')) variables.erase(name);
  for (const char* name : kNotInherited) variables.erase(name);
  variables.erase(node_tasks::kScriptVariable);
  set_variable(variables, node_tasks::process_settings_entry());
  for (const std::string& entry : overrides) set_variable(variables, entry);
  std::string& user = variables["TROUPE_USER"];
  if (user.empty()) user = current_user();
  spec.user = user;
  spec.environment.clear();
  for (const auto& [name, value] : variables) spec.environment.emplace_back(name).append("=").append(value);
}

}  // namespace troupe::jobs

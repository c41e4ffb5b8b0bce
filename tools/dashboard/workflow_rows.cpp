#include "tools/dashboard/workflow_rows.h"

#include <filesystem>
#include <map>

#include "actors/jobs/queries.h"
#include "actors/workflow/controller.h"
#include "actors/workflow/definition.h"
#include "tools/client/job_views.h"

namespace troupe::tools {
namespace {

// Returns the workflow's file and the step, which is empty for the controller. Both are empty for other jobs.
std::pair<std::string, std::string> find_workflow_step(const JobSpec& spec) {
  if (spec.command.size() > 2 && spec.command[1] == workflow::kControllerArgument)
    return {spec.command[2], ""};
  // A step writes to DIRECTORY/.troupe-workflow/FILE/logs/STEP.log.
  std::filesystem::path log = spec.output;
  std::filesystem::path state = log.parent_path().parent_path();
  if (state.parent_path().filename() != workflow::Workflow::kStateDirectory) return {};
  std::string file = state.parent_path().parent_path() / state.filename();
  for (std::size_t at = 0; (at = file.find("%%", at)) != std::string::npos; ++at) file.erase(at, 1);
  return {file, log.stem()};
}

}  // namespace

nlohmann::json workflow_rows(HeadClient& client) {
  constexpr std::uint32_t kMaxJobs = 1000;
  std::map<std::pair<std::string, std::string>, nlohmann::json> latest;
  for (const jobs::BatchJob& job :
       jobs::list_job_page(client, {}, {.limit = kMaxJobs, .newest_first = true}).jobs) {
    auto step = find_workflow_step(*job.spec);
    if (step.first.empty() || (step.second.empty() && job.state == JobState::succeeded)) continue;
    latest.try_emplace(
        step,
        nlohmann::json{{"workflow", step.first},
                       {"step", step.second.empty() ? "(controller)" : step.second},
                       {"job", job.id},
                       {"phase", name_of(job.state)},
                       {"user", job.spec->user},
                       {"started", job.submitted_ms / 1000},
                       {"run_time", job.began_ms == 0 ? nlohmann::json() : nlohmann::json(run_seconds(job))},
                       {"reason", job.reason}});
  }
  nlohmann::json rows = nlohmann::json::array();
  for (auto& entry : latest) rows.push_back(std::move(entry.second));
  return rows;
}

}  // namespace troupe::tools

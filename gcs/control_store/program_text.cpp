#include "gcs/control_store/program_text.h"

#include <algorithm>
#include <filesystem>

#include "core/os/process.h"
#include "core/text/strings.h"
#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

std::string program_name(const JobInfo& program) {
  const std::vector<std::string>& words = program.arguments;
  if (program.name != "troupe" || words.empty()) return program.name;
  auto subject = std::ranges::find_if(
      words, [](const std::string& word) { return word.ends_with(".yaml") || word.ends_with(".yml"); });
  constexpr std::size_t kFirstOperand = 2;  // As in `troupe serve deploy MODEL`.
  if (subject == words.end() && words.size() > kFirstOperand) subject = words.begin() + kFirstOperand;
  if (subject == words.end() || subject->starts_with('-')) return words.front();
  std::string stem = std::filesystem::path(subject->substr(0, subject->find_last_not_of('/') + 1)).stem();
  return stem.empty() || stem == words.front() ? words.front() : words.front() + "-" + stem;
}

std::vector<std::string> program_command(const JobInfo& program) {
  std::vector<std::string> words = program.arguments;
  if (auto given = find_variable(program.environment, "TROUPE_DRIVER_ARGUMENTS"))
    words = text::split(*given, '\x1f');
  words.insert(words.begin(), program.name);
  return words;
}

std::string describe_requester(const ControlStore& core, GangId request) {
  JobId job = job_of_gang(request);
  if (const GangRecord* gang = core.gang(request)) job = gang->job;
  if (const ActorRecord* actor = core.actor({request.value})) job = actor->job;
  return job ? "job " + to_string(job) : "other work";
}

}  // namespace troupe::gcs

#include "actors/workflow/journal.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "actors/workflow/report.h"
#include "core/text/strings.h"
#include "troupe/errors.h"

namespace troupe::workflow {
namespace {

constexpr const char* kJournalKind = "troupe workflow 1";

bool have_common_output(const StepRecord& first, const StepRecord& second) {
  for (const std::string& left : first.outputs) {
    for (const std::string& right : second.outputs) {
      if ((left + "/").starts_with(right + "/") || (right + "/").starts_with(left + "/")) return true;
    }
  }
  return false;
}

void replay(History& history, std::string_view text) {
  auto entry = nlohmann::json::parse(text);
  if (!entry.contains("step")) {
    history.successes[entry.at("run")] = entry.at("success");
    for (const auto& step : entry.value("steps", nlohmann::json::array()))
      history.reports[entry.at("run")].push_back(parse_report(step.dump()));
    return;
  }
  StepRecord record{state_named(entry.at("state")), entry.at("run"),     entry.at("job"),
                    entry.at("fingerprint"),        entry.at("outputs"), entry.at("message"),
                    entry.at("stale_reason")};
  for (auto& [name, other] : history.steps) {
    if (record.state == StepState::running && have_common_output(record, other))
      other.stale_reason = "the step " + entry.at("step").get<std::string>() + " has replaced its outputs";
  }
  history.outputs.insert(record.outputs.begin(), record.outputs.end());
  history.steps[entry.at("step")] = std::move(record);
}

std::string create_journal_directory(const Workflow& workflow) {
  std::filesystem::create_directories(workflow.state_directory() / "logs");
  return workflow.state_directory() / "journal";
}

}  // namespace

const StepRecord* History::find(const std::string& step) const {
  auto found = steps.find(step);
  return found == steps.end() ? nullptr : &found->second;
}

History read_history(const Workflow& workflow) {
  History history;
  if (std::filesystem::path path = workflow.state_directory() / "journal"; std::filesystem::exists(path))
    RecordFollower(path, kJournalKind).poll([&](std::string_view record) { replay(history, record); });
  return history;
}

bool has_controller(const Workflow& workflow) {
  std::filesystem::path path = workflow.state_directory() / "journal";
  try {
    if (std::filesystem::exists(path)) RecordFile probe(path, kJournalKind, [](std::string_view) {});
    return false;
  } catch (const Failure& failure) {
    return failure.kind() == ErrorKind::already_exists;
  }
}

Journal::Journal(const Workflow& workflow)
    : file_(create_journal_directory(workflow), kJournalKind,
            [this](std::string_view record) { replay(history_, record); }) {}

void Journal::append(const std::string& record) {
  file_.add(record);
  file_.sync();
  replay(history_, record);
}

void Journal::record_step(const std::string& name, const StepRecord& record) {
  nlohmann::json entry = {{"step", name},
                          {"state", name_of(record.state)},
                          {"run", record.run},
                          {"job", record.job_name},
                          {"fingerprint", record.fingerprint},
                          {"outputs", record.outputs},
                          {"message", record.message},
                          {"stale_reason", record.stale_reason}};
  append(text::dump_json(entry));
}

void Journal::record_end(const std::string& run, const std::vector<StepReport>& steps) {
  nlohmann::json entry = {{"run", run},
                          {"success", std::ranges::count(steps, StepState::failed, &StepReport::state) == 0}};
  for (const StepReport& step : steps) entry["steps"].push_back(nlohmann::json::parse(format_report(step)));
  append(entry.dump());
}

}  // namespace troupe::workflow

#include "actors/workflow/journal.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "actors/support/checked.h"
#include "actors/workflow/compaction.h"
#include "actors/workflow/digests.h"
#include "actors/workflow/file_view.h"
#include "actors/workflow/report.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "troupe/errors.h"

namespace troupe::workflow {
namespace {

constexpr const char* kJournalKind = "troupe workflow 1";

constexpr std::string_view kEndingStart = R"({"run":")";  // The keys of a record are sorted.
constexpr std::string_view kTimeKey = R"(,"upgraded_from":)";

StepRecord read_record(const nlohmann::json& entry) {
  StepRecord record{state_named(entry.at("state")),
                    entry.at("run"),
                    entry.at("job"),
                    entry.at("fingerprint"),
                    entry.at("outputs"),
                    entry.at("message"),
                    entry.at("stale_reason"),
                    entry.value("origin", Origin::earlier_release)};
  if (entry.contains("digests")) record.digests = entry["digests"].get<Values>();
  if (entry.contains("prepared")) entry["prepared"].get_to(record.prepared);
  if (entry.contains("written")) entry["written"].get_to(record.written);
  if (entry.contains("touched")) entry["touched"].get_to(record.touched);
  if (entry.contains("targets")) entry["targets"].get_to(record.targets);
  if (entry.contains("observation")) record.observation = entry["observation"].get<std::string>();
  if (entry.contains("added")) entry["added"].get_to(record.added);
  if (entry.contains("reclaimed")) entry["reclaimed"].get_to(record.reclaimed);
  record.was_overwritten = entry.contains("was_overwritten");
  if (!entry.contains("stamps")) return record;
  for (const auto& [path, stamp] : entry["stamps"].items())
    record.stamps[path] = {stamp.at(0), stamp.at(1), stamp.at(2)};
  return record;
}

void claim_output(History& history, const std::string& output, const Writer& writer) {
  for (const auto* other : history.writers.overlapping(output)) {
    StepRecord& record = history.steps[other->second.step];
    auto is_replaced = [&](const std::string& path) { return overlap(path, output); };
    if (std::ranges::any_of(record.outputs, is_replaced))
      record.stale_reason = "the step " + writer.step + " has replaced its outputs";
  }
  for (const auto* inner : history.writers.inside(output)) history.writers.erase(std::string(inner->first));
  history.writers.set(output, writer);
}

// A journal that was written all at once is a copy, whose time says nothing about the files beside it.
std::int64_t time_of_journal(const std::string& path) {
  std::int64_t modified = modification_time(path);
  struct statx status{};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME, &status) != 0 || (status.stx_mask & STATX_BTIME) == 0)
    return modified;
  std::int64_t age = modified - (status.stx_btime.tv_sec * 1'000'000'000 + status.stx_btime.tv_nsec);
  return age >= 0 && age < resolution_of(modified) ? INT64_MAX : modified;
}

std::string create_journal_directory(const Workflow& workflow) {
  std::filesystem::create_directories(workflow.state_directory() / "logs");
  return workflow.state_directory() / "journal";
}

}  // namespace

void replay(History& history, std::string_view text) {
  if (!history.has_stored_time && text.find(kTimeKey) != text.npos) {
    auto entry = nlohmann::json::parse(text);
    history.has_stored_time = entry.contains("upgraded_from");
    history.modified = entry.value("upgraded_from", history.modified);
  }
  if (text.starts_with(kEndingStart)) {
    std::string_view rest = text.substr(kEndingStart.size());
    history.endings[std::string(rest.substr(0, rest.find('"')))] = text;
    return;
  }
  auto entry = nlohmann::json::parse(text);
  if (entry.contains("released")) return history.writers.erase(entry["released"]);
  std::string name = entry.at("step");
  StepRecord record = read_record(entry);
  if (record.state == StepState::running || record.is_result()) {
    for (const std::string& output : record.outputs) claim_output(history, output, {name, record.origin});
  }
  if (record.is_result() && record.digests) {
    std::vector<StepRecord>& results = history.results[definition_key_of(record.fingerprint)];
    std::erase_if(results, [&](const StepRecord& other) {
      return other.observation == record.observation && other.fingerprint == record.fingerprint;
    });
    results.push_back(record);
    history.good_outputs.insert(record.digests->begin(), record.digests->end());
  }
  for (const std::string& path : record.added) history.added[path] = name;
  for (const std::string& path : record.reclaimed) history.added.erase(path);
  history.written.insert(record.written.begin(), record.written.end());
  history.steps[name] = std::move(record);
}

const StepRecord* History::find(const std::string& step) const {
  auto found = steps.find(step);
  return found == steps.end() ? nullptr : &found->second;
}

const StepRecord* History::writer_of(const std::string& output) const {
  const auto* writer = writers.containing(output);
  return writer == nullptr ? nullptr : find(writer->second.step);
}

std::set<std::string> History::observations() const {
  std::set<std::string> ids;
  for (const auto& entry : steps) ids.insert(entry.second.observation.value_or(""));
  for (const auto& entry : results) {
    for (const StepRecord& result : entry.second) ids.insert(result.observation.value_or(""));
  }
  return ids;
}

std::optional<std::vector<StepReport>> History::reports_of(const std::string& run) const {
  auto found = endings.find(run);
  if (found == endings.end()) return std::nullopt;
  std::vector<StepReport> reports;
  for (const auto& step : nlohmann::json::parse(found->second).value("steps", nlohmann::json::array()))
    reports.push_back(parse_report(step.dump()));
  return reports;
}

History read_history(const Workflow& workflow) {
  std::filesystem::path path = workflow.state_directory() / "journal";
  History history{.modified = time_of_journal(path)};
  if (std::filesystem::exists(path))
    RecordFollower(path, kJournalKind).poll([&](std::string_view record) { replay(history, record); });
  return history;
}

void find_renamed_state(Workflow& workflow) {
  if (std::filesystem::exists(workflow.state_directory())) return;
  std::vector<std::string> candidates;
  int ignored = 0;
  for (const std::string& name : list_directory(workflow.path_of(Workflow::kStateDirectory), ignored)) {
    Workflow former{workflow.path_of(name)};
    if (std::filesystem::exists(former.file) || has_controller(former)) continue;
    History history = read_history(former);
    auto is_owned = [&](const std::string& output) { return history.writer_of(output) != nullptr; };
    auto has_state = [&](const Step& step) { return std::ranges::any_of(step.outputs, is_owned); };
    if (std::ranges::any_of(workflow.steps, has_state)) candidates.push_back(name);
  }
  if (candidates.size() == 1) workflow.former_name = candidates.front();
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
    : history_{.modified = time_of_journal(workflow.state_directory() / "journal")},
      file_(create_journal_directory(workflow), kJournalKind,
            [this](std::string_view record) {
              replay(history_, record);
              ++records_;
            }),
      must_store_time_(!history_.has_stored_time &&
                       std::ranges::any_of(history_.steps, [](const auto& entry) {
                         return entry.second.origin == Origin::earlier_release;
                       })) {
  if (!must_store_time_ && is_due_for_compaction(history_, records_, workflow.keep_versions))
    compact(workflow);
}

// The new file is locked before it gets the journal's name, so no second controller can start meanwhile.
void Journal::compact(const Workflow& workflow) {
  std::string path = workflow.state_directory() / "journal";
  std::vector<std::string> records;
  RecordFollower(path, kJournalKind).poll([&](std::string_view record) { records.emplace_back(record); });
  records = essential_records(std::move(records), workflow.keep_versions);
  if (records.size() == records_) return;
  std::string new_path = path + ".new";
  std::filesystem::remove(new_path);
  RecordFile file(new_path, kJournalKind, {});
  History history{.modified = history_.modified};
  for (const std::string& record : records) {
    file.add(record);
    file.write();
    replay(history, record);
  }
  file.sync();
  std::filesystem::permissions(new_path, std::filesystem::status(path).permissions());
  std::filesystem::rename(new_path, path);
  file_ = std::move(file);
  history_ = std::move(history);
  checked(sync_path(workflow.state_directory()));
}

// The time is a key of the first new record, because release 0.3 knows no other kinds of records.
void Journal::append(std::string record) {
  if (std::exchange(must_store_time_, false))
    record.insert(record.size() - 1, std::string(kTimeKey) + std::to_string(history_.modified));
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
                          {"stale_reason", record.stale_reason},
                          {"origin", record.origin}};
  if (record.digests) entry["digests"] = *record.digests;
  if (!record.prepared.empty()) entry["prepared"] = record.prepared;
  if (!record.written.empty()) entry["written"] = record.written;
  if (!record.touched.empty()) entry["touched"] = record.touched;
  if (!record.targets.empty()) entry["targets"] = record.targets;
  if (record.observation) entry["observation"] = *record.observation;
  if (!record.added.empty()) entry["added"] = record.added;
  if (!record.reclaimed.empty()) entry["reclaimed"] = record.reclaimed;
  if (record.was_overwritten) entry["was_overwritten"] = true;
  for (const auto& [path, stamp] : record.stamps)
    entry["stamps"][path] = {stamp.writes, stamp.attributes, stamp.changes};
  append(text::dump_json(entry));
}

void Journal::record_release(const std::string& output) {
  append(text::dump_json(nlohmann::json{{"released", output}}));
}

void Journal::record_end(const std::string& run, const std::vector<StepReport>& steps) {
  nlohmann::json entry = {{"run", run},
                          {"success", std::ranges::count(steps, StepState::failed, &StepReport::state) == 0}};
  for (const StepReport& step : steps) entry["steps"].push_back(nlohmann::json::parse(format_report(step)));
  append(entry.dump());
}

}  // namespace troupe::workflow

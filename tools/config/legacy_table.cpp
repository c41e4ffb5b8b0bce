#include "tools/config/legacy_table.h"

#include <fmt/core.h>

#include <charconv>
#include <map>
#include <nlohmann/json.hpp>
#include <stdexcept>

#include "core/base/labels.h"
#include "core/codec/archive.h"
#include "runtime/durable/core.h"

namespace troupe::tools {
namespace legacy {
namespace {

// These types have the layout of that release's snapshot. Times are Unix seconds.
struct Job {
  std::string plan;  // JSON
  JobState state = JobState::waiting;
  std::uint32_t attempts = 0;
  std::string node;
  std::uint64_t log = 0;
  std::int32_t status = 0;
  std::string note;
  std::int64_t submitted = 0, began = 0, ended = 0;
};

struct Output {
  std::map<std::uint64_t, std::string> by_process;
  std::uint64_t process = 0, end = 0;  // Of the latest process.
};

// The methods of the actor, in the order of their numbers in the journal.
enum class Method : std::uint16_t { submit, stop, jobs, begin, end, lose, yield, lose_node, forget, wrote };

template <class T>
T next(Reader& from) {
  T value{};
  decode(from, value);
  return value;
}

// Repeats what the actor did with its snapshot and with each call in its journal.
class Replay {
 public:
  void load(Reader from) {
    auto format = next<std::uint32_t>(from);
    if (format > 2) throw std::runtime_error(fmt::format("its format must be 1 or 2, got {}", format));
    decode(from, jobs);
    if (format == 2) decode(from, outputs);
  }

  void call(Method method, Reader from) {
    auto id = next<std::uint64_t>(from);
    if (method == Method::submit) {
      jobs[id].plan = next<std::string>(from);
      jobs[id].submitted = next<std::int64_t>(from);
    }
    if (method == Method::forget) jobs.erase(id);
    auto found = jobs.find(id);
    if (found == jobs.end()) return;
    if (method == Method::wrote) return append(outputs[id], from);
    Job& job = found->second;
    if (job.state >= JobState::succeeded) return;
    if (method == Method::stop) job.state = JobState::stopping;
    if (method == Method::begin) begin(job, from);
    if (method == Method::end) end(job, from);
    if (method == Method::lose) {
      auto why = next<std::string>(from);
      close(job, JobState::failed, why, from);
    }
    if (method == Method::yield) interrupt(job, "preempted on node " + job.node, true, from);
    if (method == Method::lose_node && !job.node.empty())
      interrupt(job, "node " + job.node + " was lost", false, from);
  }

  std::map<std::uint64_t, Job> jobs;
  std::map<std::uint64_t, Output> outputs;

 private:
  static bool has_no_retry(const Job& job) {
    return job.attempts > nlohmann::json::parse(job.plan).value("retries", 0U);
  }

  // The last argument of each such call is the time.
  static void close(Job& job, JobState state, const std::string& note, Reader& from) {
    job.state = job.state == JobState::stopping ? JobState::stopped : state;
    job.note = note;
    job.ended = next<std::int64_t>(from);
  }

  static void begin(Job& job, Reader& from) {
    auto node = next<std::string>(from);
    job.log = next<std::uint64_t>(from);
    if (job.state == JobState::stopping) return close(job, JobState::stopped, "before it started", from);
    if (job.state == JobState::running && has_no_retry(job))
      return close(job, JobState::failed, "node " + job.node + " or the job's runner on it was lost", from);
    job.state = JobState::running;
    job.note.clear();
    job.node = node;
    if (job.attempts++ == 0 && job.began == 0) job.began = next<std::int64_t>(from);
  }

  static void end(Job& job, Reader& from) {
    job.status = next<std::int32_t>(from);
    auto how = next<std::string>(from);
    if (job.state != JobState::stopping && job.status == 0) return close(job, JobState::succeeded, "", from);
    if (job.state == JobState::stopping || has_no_retry(job)) return close(job, JobState::failed, how, from);
    job.state = JobState::waiting;
    job.note = fmt::format("attempt {} {}", job.attempts, how);
  }

  static void interrupt(Job& job, const std::string& note, bool is_free, Reader& from) {
    if (job.state == JobState::stopping || (!is_free && has_no_retry(job)))
      return close(job, JobState::failed, note, from);
    job.state = JobState::waiting;
    job.note = note;
    if (is_free && job.attempts > 0) --job.attempts;
  }

  static void append(Output& output, Reader& from) {
    auto process = next<std::uint64_t>(from);
    auto end = next<std::uint64_t>(from);
    auto text = next<std::string>(from);
    std::uint64_t known = process == output.process ? output.end : 0;
    if (process < output.process || end <= known) return;
    if (end - known > text.size()) {
      output.by_process = {{process, text}};
    } else {
      output.by_process[process].append(text, text.size() - (end - known));
    }
    output.process = process;
    output.end = end;
  }
};

JobSpec spec_of(std::uint64_t id, const nlohmann::json& plan) {
  constexpr double kLabelShare = 10'000;
  JobSpec spec;
  spec.name = plan.value("name", "");
  spec.command = plan.value("command", std::vector<std::string>());
  spec.workdir = plan.value("folder", "");
  spec.environment = plan.value("environment", std::vector<std::string>());
  spec.tree = plan.value("tree", "");
  if (!spec.tree.empty()) spec.upload_name = fmt::format("jobs/{}", id);
  (void)spec.resources.set("cpu", plan.value("cpus", 1.0));
  (void)spec.resources.set("gpu", plan.value("gpus", 0.0));
  (void)spec.resources.set("memory", plan.value("memory", 0.0));
  for (const std::string& label : plan.value("labels", std::vector<std::string>()))
    (void)spec.resources.set(label, kLabelShare);
  if (std::string node = plan.value("node", ""); !node.empty())
    (void)spec.resources.set(name_label(node), kLabelShare);
  spec.nodes = std::max(plan.value("nodes", 1U), 1U);
  spec.queue = plan.value("queue", "");
  if (spec.queue.empty()) spec.queue = gcs::kDefaultQueue;
  spec.priority = plan.value("priority", 0);
  spec.estimate = plan.value("estimate_ms", gcs::Time{0});
  spec.grace = plan.value("notice_ms", spec.grace);
  spec.retries = plan.value("retries", 0U);
  spec.preemptible = plan.value("preemptible", false);
  return spec;
}

gcs::LegacyJob convert(std::uint64_t id, const Job& old, const Output& output) {
  gcs::LegacyJob out{spec_of(id, nlohmann::json::parse(old.plan)), {}, {}};
  for (const auto& [process, text] : output.by_process) out.output += text;
  gcs::BatchJob& job = out.job;
  job.id = {id};
  job.submission = {id};
  job.state = old.state == JobState::stopping && old.node.empty() ? JobState::stopped : old.state;
  job.note = old.note;
  job.attempts = old.attempts;
  job.submitted = old.submitted * 1000;
  job.began = old.began * 1000;
  job.ended = job.is_finished() ? std::max(old.ended, old.submitted) * 1000 : 0;
  if (job.state == JobState::succeeded || (job.is_finished() && old.status != 0)) job.status = old.status;
  if (old.began == 0) return out;
  // That release kept no history, so one attempt represents all.
  job.starts = std::max(old.attempts, 1U);
  JobAttempt& attempt = job.history.emplace_back();
  attempt.number = job.starts;
  attempt.nodes = {old.node};
  attempt.started = job.began;
  if (job.state == JobState::running) return out;
  attempt.cause = job.state == JobState::stopping || job.state == JobState::stopped ? AttemptCause::stopped
                  : job.state == JobState::succeeded || old.status != 0             ? AttemptCause::exited
                                                                                    : AttemptCause::node_lost;
  if (job.is_running()) return out;
  attempt.ended = std::max(job.ended, job.began);
  attempt.status = job.status;
  attempt.message = old.note;
  job.ran = attempt.ended - attempt.started;
  return out;
}

std::span<const std::byte> bytes_of(std::string_view text) { return std::as_bytes(std::span(text)); }

// The fields are "snapshot", whose value is "POSITION IMAGE", and a block under the position of its first
// call.
Replay replay(const std::vector<gcs::Entry>& journal) {
  Replay table;
  std::uint64_t position = 0;
  std::map<std::uint64_t, std::string_view> blocks;
  for (const auto& [key, value] : journal) {
    if (key == "incomplete")
      throw std::runtime_error("its latest entries were lost in a failover of the store");
    if (key == "snapshot") {
      std::from_chars(value.data(), value.data() + value.size(), position);
      auto state =
          DurableCore({}).restore(bytes_of(std::string_view(value).substr(value.find(' ') + 1)), position);
      if (!state) throw std::runtime_error(state.error().message);
      table.load(Reader(*state));
    } else if (std::uint64_t first = 0;
               std::from_chars(key.data(), key.data() + key.size(), first).ec == std::errc()) {
      blocks[first] = value;
    }
  }
  for (const auto& [first, bytes] : blocks) {
    std::optional<BlockView> block = read_block(bytes_of(bytes));
    if (!block || block->first > position + 1)
      throw std::runtime_error(fmt::format("the block of call {} is damaged or missing", position + 1));
    CallRecord record;
    for (std::uint64_t at = block->first; next_record(block->records, record); ++at) {
      if (at <= position) continue;
      position = at;
      auto method = static_cast<Method>(record.method);
      if (method <= Method::wrote && method != Method::jobs) table.call(method, Reader(record.args));
    }
  }
  return table;
}

}  // namespace
}  // namespace legacy

Result<std::vector<gcs::LegacyJob>> read_legacy_table(const std::vector<gcs::Entry>& journal) {
  try {
    legacy::Replay table = legacy::replay(journal);
    std::vector<gcs::LegacyJob> jobs;
    jobs.reserve(table.jobs.size());
    for (const auto& [id, job] : table.jobs) jobs.push_back(legacy::convert(id, job, table.outputs[id]));
    return jobs;
  } catch (const std::exception& error) {
    return Error(ErrorKind::mismatch, error.what());
  }
}

}  // namespace troupe::tools

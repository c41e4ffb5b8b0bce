#include "gcs/head/log_archive.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <ranges>

#include "core/cluster/flat_message.h"
#include "core/config/home.h"
#include "core/control/kj_error.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "gcs/head/job_wire.h"

namespace troupe::gcs {
namespace {

namespace fs = std::filesystem;

std::vector<fs::path> list_archived(const fs::path& directory) {
  std::vector<fs::path> paths;
  std::error_code failed;
  for (fs::directory_iterator at(directory, failed), end; !failed && at != end; at.increment(failed))
    paths.push_back(at->path());
  return paths;
}

std::string select_last_lines(std::string_view text, const std::string& prefix, std::size_t count) {
  std::vector<std::string_view> lines;
  for (auto line : std::views::split(text, '\n'))
    if (!line.empty() && std::string_view(line).starts_with(prefix)) lines.emplace_back(line);
  std::string selected;
  for (std::string_view line : lines | std::views::drop(lines.size() - std::min(lines.size(), count)))
    selected.append(line).push_back('\n');
  return selected;
}

}  // namespace

std::string LogArchive::directory_of(const TaskKey& task) const {
  return fmt::format("{}/task-{}.{}.{}.{}", directory_, task.job.value, task.attempt, task.rank,
                     task.started);
}

// The store has the start of a job in seconds.
std::string LogArchive::directory_of(const JobRecord& job) const {
  return fmt::format("{}/program-{}.{}", directory_, job.info.job.value, job.started_at / 1000);
}

kj::Promise<void> LogArchive::store(const std::string& directory, const std::string& name,
                                    std::string content) {
  auto stored = thread_.run<Result<void>>([directory, name, content = std::move(content)] {
    auto made = make_private_directory(directory);
    return made ? replace_file(directory + "/" + name, content) : made;
  });
  return stored.then([](const Result<void>& result) {
    if (!result) kj::throwFatalException(kj_exception(result.error()));
  });
}

kj::Promise<void> LogArchive::copy_task(wire::Agent::Client agent, const TaskKey& task,
                                        std::uint64_t position) {
  auto request = agent.castAs<wire::TaskAgent>().readTaskLogRequest();
  write(request.initKey(), task);
  request.setPosition(position);
  return request.send().then(
      [this, agent, task](auto&& response) mutable -> kj::Promise<void> {
        wire::LogChunk::Reader chunk = response.getChunk();
        std::uint64_t end = chunk.getStart();
        for (auto piece : chunk.getPieces()) end += piece.getBytes().size();
        if (end == chunk.getStart()) return kj::READY_NOW;
        auto stored = store(directory_of(task), std::to_string(end), flatten_message(chunk));
        if (end >= chunk.getSize()) return stored;
        return stored.then([this, agent, task, end]() mutable { return copy_task(agent, task, end); });
      },
      [](kj::Exception&& failure) -> kj::Promise<void> {
        if (error_of(failure).kind == ErrorKind::not_found) return kj::READY_NOW;
        return kj::mv(failure);
      });
}

kj::Promise<void> LogArchive::copy_program(wire::Agent::Client agent, const std::string& node,
                                           const JobRecord& job) {
  auto request = agent.logsRequest();
  request.setJob(job.info.job.value);
  request.setLines(UINT32_MAX);
  return request.send().then([this, directory = directory_of(job), node](auto&& response) {
    std::string text(response.getText().begin(), response.getText().size());
    return text.empty() ? kj::Promise<void>(kj::READY_NOW) : store(directory, node, std::move(text));
  });
}

// The work runs even though its promise is dropped.
void LogArchive::trim() {
  constexpr std::uint64_t kMaxArchiveBytes = std::uint64_t{4} << 30, kBytesPerLog = 8192;
  auto dropped = thread_.run<bool>([directory = directory_] {
    std::error_code ignored;
    std::multimap<fs::file_time_type, fs::path, std::greater<>> by_age;
    for (const fs::path& log : list_archived(directory))
      by_age.emplace(fs::last_write_time(log, ignored), log);
    std::uint64_t total = 0;
    for (const auto& [time, log] : by_age) {
      total += kBytesPerLog;
      for (const fs::path& file : list_archived(log))
        if (std::uint64_t size = fs::file_size(file, ignored); !ignored) total += size;
      if (total > kMaxArchiveBytes) fs::remove_all(log, ignored);
    }
    return true;
  });
}

kj::Promise<std::string> LogArchive::read_task(const TaskKey& task, std::uint64_t position) {
  return thread_.run<std::string>([directory = directory_of(task), position] {
    std::map<std::uint64_t, fs::path> chunks;
    for (const fs::path& file : list_archived(directory))
      if (text::is_digits(file.filename().native())) chunks[std::stoull(file.filename())] = file;
    if (chunks.empty()) return std::string();
    auto next = chunks.upper_bound(position);
    auto bytes = read_file((next != chunks.end() ? next : std::prev(next))->second);
    return bytes ? std::move(*bytes) : std::string();
  });
}

kj::Promise<std::map<std::string, std::string>> LogArchive::read_program(const JobRecord& job,
                                                                         ProcessId process,
                                                                         std::uint32_t lines) {
  std::string prefix = process ? fmt::format("{} ", process.value) : "";
  return thread_.run<std::map<std::string, std::string>>([directory = directory_of(job), prefix, lines] {
    std::map<std::string, std::string> logs;
    for (const fs::path& file : list_archived(directory)) {
      auto text = read_file(file);
      if (std::string last = text ? select_last_lines(*text, prefix, lines) : ""; !last.empty())
        logs[file.filename()] = std::move(last);
    }
    return logs;
  });
}

}  // namespace troupe::gcs

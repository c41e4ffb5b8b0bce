#include "tools/troupe/slurm/step_output.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "actors/support/checked.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "tools/troupe/slurm/step_frames.h"

namespace troupe::tools {
namespace {

std::string step_file_name(const std::string& pattern, const std::map<char, std::string>& values) {
  if (pattern == "none") return "/dev/null";
  std::string name;
  for (const jobs::FilePatternPart& part : jobs::split_file_pattern(pattern)) {
    const std::string& value = part.text.empty() ? values.at(part.letter) : part.text;
    name += text::is_digits(value) ? fmt::format("{:0>{}}", value, part.width) : value;
  }
  return name;
}

}  // namespace

StepOutput::StepOutput(const Allocation& allocation, const StepRequest& request, const StepReservation& step)
    : holds_lines_(request.tasks > 1 && !request.is_unbuffered), streams_(request.tasks) {
  std::string job = environment_value("TROUPE_JOB");
  std::map<char, std::string> values = {
      {'j', job},
      {'J', fmt::format("{}.{}", job, step.step)},
      {'s', std::to_string(step.step)},
      {'A', environment_value("SLURM_ARRAY_JOB_ID", job.c_str())},
      {'a', environment_value("SLURM_ARRAY_TASK_ID", std::string(jobs::kIndexOutsideArray).c_str())},
      {'u', environment_value("SLURM_JOB_USER")},
      {'x', request.name.empty() ? environment_value("SLURM_JOB_NAME") : request.name}};
  auto open = [&](const std::string& pattern, int otherwise) {
    return pattern.empty() ? otherwise : open_file(step_file_name(pattern, values), request.appends);
  };
  for (std::size_t index = 0; index < step.plan.size(); ++index) {
    values['n'] = std::to_string(index);
    values['N'] = allocation.nodes[step.plan[index].rank];
    for (const StepTask& task : step.plan[index].tasks) {
      values['t'] = std::to_string(task.id);
      std::string label;
      if (request.has_labels)
        label = fmt::format("{:>{}}: ", task.id, std::to_string(request.tasks - 1).size());
      int output = open(request.output, STDOUT_FILENO);
      streams_[task.id] = {
          Stream{output, label},
          Stream{open(request.error, request.output.empty() ? STDERR_FILENO : output), label}};
    }
  }
}

int StepOutput::open_file(const std::string& path, bool appends) {
  UniqueFd& file = files_[path];
  if (std::error_code reported_below; !file)
    std::filesystem::create_directories(std::filesystem::path(path).parent_path(), reported_below);
  if (!file)
    file.reset(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | (appends ? 0 : O_TRUNC), 0666));
  if (int number = errno; !file) throw_failure(system_error(number, "cannot open the output file " + path));
  return file.get();
}

void StepOutput::write(std::uint32_t task, bool is_error, std::string_view bytes) {
  Stream& stream = streams_.at(task)[is_error ? 1 : 0];
  stream.held += bytes;
  // Without a newline, npos + 1 is 0.
  std::size_t complete = stream.held.rfind('\n') + 1;
  release(stream,
          holds_lines_ && stream.held.size() - complete < kStepChunkBytes ? complete : stream.held.size());
}

void StepOutput::finish(std::uint32_t task) {
  for (Stream& stream : streams_.at(task)) {
    if (!stream.label.empty() && (stream.is_mid_line || !stream.held.empty())) stream.held += '\n';
    release(stream, stream.held.size());
  }
}

void StepOutput::release(Stream& stream, std::size_t count) {
  std::string bytes;
  for (char c : std::string_view(stream.held).substr(0, count)) {
    if (!std::exchange(stream.is_mid_line, c != '\n')) bytes += stream.label;
    bytes += c;
  }
  stream.held.erase(0, count);
  if (write_fully(stream.descriptor, bytes)) return;
  int number = errno;
  throw_failure(system_error(number, "cannot write the output of a task"));
}

}  // namespace troupe::tools

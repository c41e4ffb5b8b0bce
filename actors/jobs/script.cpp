#include "actors/jobs/script.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <sstream>
#include <string_view>

#include "actors/jobs/errors.h"
#include "actors/jobs/sbatch_directives.h"
#include "core/os/files.h"
#include "core/os/process.h"
#include "core/text/encoding.h"

namespace troupe::jobs {
namespace {

constexpr std::size_t kScriptBytesToRead = 65'536;
constexpr std::size_t kMaxScriptArguments = 16;

// Returns the beginning of a regular file, which has NUL bytes if the file is binary.
std::optional<std::string> read_beginning(const std::filesystem::path& path) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(path, ignored)) return std::nullopt;
  auto bytes = read_file_part(path, 0, kScriptBytesToRead);
  return bytes ? std::optional(std::move(*bytes)) : std::nullopt;
}

bool is_shell(const std::string& program) {
  std::string name = std::filesystem::path(program).filename().string();
  return name == "bash" || name == "sh" || name == "dash" || name == "zsh";
}

// Returns how many words the option has, or 0 unless it leaves a later word to be a script.
std::size_t shell_option_length(const std::string& word) {
  if (word == "--login") return 1;
  if (!word.starts_with('-') || word.find_first_not_of("elvuxo", 1) != std::string::npos) return 0;
  return 1 + static_cast<std::size_t>(std::ranges::count(word, 'o'));
}

// Returns why a shell or the kernel would misread the script, or an empty string.
std::string describe_windows_format(const std::string& script, const std::string& file) {
  if (text::without_bom(script).size() < script.size())
    return fmt::format("{} starts with a byte order mark, which a shell cannot read; remove it with dos2unix",
                       file);
  std::string_view first_line = std::string_view(script).substr(0, script.find('\n'));
  if (first_line.starts_with('#') && first_line.find('\r') < first_line.size() - 1)
    return fmt::format("{} has CR line endings, but a shell needs LF; convert it with mac2unix", file);
  // Like sbatch, this refuses a Slurm script in which only some lines have them.
  if (!first_line.ends_with('\r') && (script.find("\r\n") == std::string::npos || !has_directives(script)))
    return "";
  return fmt::format("{} has CRLF line endings, but a shell needs LF; convert it with dos2unix", file);
}

// Like the kernel, this treats the rest of the #! line as one argument.
std::vector<std::string> interpreter_of(const std::string& script, const std::string& file) {
  if (script.starts_with("#!")) {
    std::istringstream line(script.substr(2, script.find_first_of("\r\n") - 2));
    std::string program;
    std::string argument;
    line >> program >> std::ws;
    std::getline(line, argument);
    argument.erase(argument.find_last_not_of(" \t") + 1);
    if (!argument.empty()) return {program, argument};
    if (!program.empty()) return {program};
  }
  if (file.ends_with(".py")) {
    fmt::print(stderr, "note: {} has no #! line, so it runs with python3\n", file);
    return {"python3"};
  }
  return {find_program("bash") ? "bash" : "sh"};
}

}  // namespace

std::vector<std::string> shell_command(const std::string& script) {
  if (find_program("bash")) return {"bash", "-c", script};
  // A line that needs bash must fail the job instead of being skipped.
  bool has_several_lines = script.find('\n') < script.find_last_not_of('\n');
  if (has_several_lines) return {"sh", "-e", "-c", script};
  return {"sh", "-c", script};
}

ResolvedCommand resolve_script(const JobRequest& request, const std::string& workdir) {
  std::vector<std::string> command = request.command;
  const std::filesystem::path directory(workdir);
  const std::string program = command.front();
  if (command.size() > 1 && is_shell(program)) {
    std::size_t word = 1;
    for (std::size_t length = 0;
         (length = shell_option_length(command[word])) > 0 && word + length < command.size();)
      word += length;
    std::filesystem::path file = directory / command[word];
    std::optional<std::string> script = read_beginning(file);
    if (!script) return {command};
    std::string problem = describe_windows_format(*script, command[word]);
    if (!problem.empty() && script->find("#SBATCH") != std::string::npos)
      throw_failure(ErrorKind::invalid_argument, problem);
    if (!problem.empty()) fmt::print(stderr, "warning: {}\n", problem);
    return {command, file, *script, word};
  }
  bool has_directory = program.find('/') != std::string::npos;
  std::filesystem::path file = directory / program;
  std::optional<std::string> script = read_beginning(file);
  if (Result<std::string> found = find_program(program); !has_directory && found) {
    if (std::error_code ignored; script && !std::filesystem::equivalent(file, *found, ignored))
      fmt::print(stderr, "note: the job runs {0}; to run the file in the working directory, write ./{1}\n",
                 *found, program);
    script = read_beginning(*found);
    if (!script || !has_directives(*script)) return {command};
    file = command.front() = *found;
  } else if (script && !has_directory) {
    command.front() = "./" + program;
  }
  // Like sbatch, this accepts a script in the current directory together with another working directory.
  if (std::error_code ignored; !script && std::filesystem::is_directory(directory, ignored)) {
    file = std::filesystem::absolute(program).lexically_normal();
    script = read_beginning(file);
    if (script && request.uploads)
      throw_failure(ErrorKind::invalid_argument,
                    fmt::format("{} is not in the working directory {}, so it would not be uploaded", program,
                                workdir));
    if (script) command.front() = file;
    bool sets_path = std::ranges::any_of(request.environment,
                                         [](const std::string& entry) { return entry.starts_with("PATH="); });
    bool has_own_programs = !request.image.empty() || !request.requirements.empty();
    if (!script && !has_own_programs && (has_directory || !sets_path) &&
        !std::filesystem::exists(directory / program, ignored))
      fmt::print(stderr, "warning: {} was not found on this machine; the job fails unless its node has it\n",
                 program);
  }
  if (!script || (script->find('\0') != std::string::npos && !has_directives(*script))) return {command};
  std::string problem = describe_windows_format(*script, program);
  if (problem.empty() && script->starts_with("#!") && ::access(file.c_str(), X_OK) == 0 &&
      !has_directives(*script))
    return {command, file, *script};
  script = std::string(text::without_bom(*script));
  std::vector<std::string> interpreter = interpreter_of(*script, program);
  if (!problem.empty() && std::ranges::any_of(interpreter, is_shell))
    throw_failure(ErrorKind::invalid_argument, problem);
  command.insert(command.begin(), interpreter.begin(), interpreter.end());
  return {command, file, *script, interpreter.size()};
}

ResolvedCommand resolve_batch_script(std::string text, std::vector<std::string> command,
                                     std::vector<std::string> options) {
  const std::string name = command.front();
  if (std::string problem = describe_windows_format(text, name); !problem.empty())
    throw_failure(ErrorKind::invalid_argument, problem);
  if (!text.starts_with("#!"))
    throw_invalid("{} is not a batch script: its first line must begin with #!, as in #!/bin/bash", name);
  std::vector<std::string> interpreter = interpreter_of(text, name);
  command.insert(command.begin(), interpreter.begin(), interpreter.end());
  return {std::move(command), "", std::move(text), interpreter.size(), std::move(options)};
}

void warn_about_script_arguments(const ResolvedCommand& command, const std::string& workdir) {
  for (std::size_t word = 1; word < std::min(command.words.size(), kMaxScriptArguments); ++word) {
    auto text = read_beginning(std::filesystem::path(workdir) / command.words[word]);
    if (text && has_directives(*text))
      fmt::print(stderr,
                 "warning: the #SBATCH lines of {} are ignored, because it is only an argument; submit the "
                 "script itself\n",
                 command.words[word]);
  }
}

}  // namespace troupe::jobs

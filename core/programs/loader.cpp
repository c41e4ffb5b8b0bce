#include "core/programs/loader.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "core/os/capture.h"
#include "core/programs/elf_file.h"

namespace troupe {
namespace {

constexpr std::chrono::seconds kLoaderTimeout{60};

std::string file_name(std::string_view path) { return std::string(path.substr(path.rfind('/') + 1)); }

std::string_view before(std::string_view text, std::string_view end) {
  return text.substr(0, text.find(end));
}

void parse_line(std::string_view line, LoaderReport& report) {
  constexpr std::string_view kArrow = " => ";
  constexpr std::string_view kOldVersion = ": version `";
  if (line.starts_with('\t')) {
    std::string_view entry = before(line.substr(1), " (0x");
    std::string_view name = before(entry, kArrow);
    std::string_view path = entry.substr(name.size() == entry.size() ? 0 : name.size() + kArrow.size());
    if (path == "not found")
      report.problems.emplace(file_name(name), fmt::format("{} was not found", name));
    else
      report.found[file_name(name)] = path;
  } else if (std::size_t at = line.find(kOldVersion); at != line.npos) {
    // The line reads "PROGRAM: LIBRARY: version `V' not found (required by FILE)".
    std::string library = file_name(line.substr(0, at));
    std::string_view version = before(line.substr(at + kOldVersion.size()), "'");
    report.problems.emplace(library, fmt::format("its {} is too old: it lacks version {}", library, version));
  } else if (std::size_t from = line.find("error while loading"); from != line.npos) {
    report.problems.emplace("", line.substr(from));
  }
}

}  // namespace

LoaderReport parse_loader_report(std::string_view output) {
  LoaderReport report;
  while (!output.empty()) {
    std::string_view line = before(output, "\n");
    parse_line(line, report);
    output.remove_prefix(std::min(output.size(), line.size() + 1));
  }
  return report;
}

Result<LoaderReport> ask_loader(const std::string& executable, std::vector<std::string> environment,
                                const std::string& directory) {
  auto file = read_elf_file(executable);
  if (!file) return file.error();
  if (file->interpreter.empty()) return LoaderReport();
  environment.emplace_back("LD_TRACE_LOADED_OBJECTS=1");
  std::error_code ignored;  // $ORIGIN is the directory of the real file, not that of a symbolic link.
  auto loader = capture_command(
      {file->interpreter, std::filesystem::canonical(executable, ignored)},
      {.environment = std::move(environment), .limit = kLoaderTimeout, .directory = directory});
  if (!loader) return loader.error();
  return parse_loader_report(loader->errors + loader->output);
}

}  // namespace troupe

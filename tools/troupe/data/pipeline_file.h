// Reads the YAML file of `troupe data prepare` (docs/reference/data-files.md). Thread: main.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "troupe/records.h"

namespace troupe::tools {

struct PipelineFile {
  std::string name;
  std::vector<data::NamedRecords> splits;
  // Exactly one of these is set.
  std::function<data::TokenizedRecords(const data::Records&)> tokenize;
  std::optional<data::WriteOptions> output;
  std::string output_directory;
};

// Sets the interpreter of this process and its workers, unless the name is empty.
void select_python(const std::string& python);

// Paths in the text are relative to the current directory. It selects the file's Python interpreter. Throws
// InvalidArgument, which names the line, and NotFound.
PipelineFile parse_pipeline_file(const std::string& text, const std::string& file);

}  // namespace troupe::tools

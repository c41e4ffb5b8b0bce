// Reads the YAML file of `troupe data prepare` (docs/reference/data-files.md). Thread: main.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/support/settings/section.h"
#include "troupe/records.h"

namespace troupe::tools {

struct PipelineFile {
  std::string name;
  std::string python;
  std::vector<data::NamedRecords> splits;
  // Exactly one of these is set.
  std::optional<data::TokenizeOptions> tokenize;
  std::optional<data::WriteOptions> output;
  std::string output_directory;
};

// Paths in the text are relative to the current directory. Throws InvalidArgument, which names the line, and
// NotFound.
PipelineFile parse_pipeline_file(const std::string& text, const std::string& file);

// Applies the list under the key `steps`.
data::Records apply_steps(data::Records records, const settings::Section& section);
data::Record mapping_of(const settings::Section& section, const char* key);

}  // namespace troupe::tools

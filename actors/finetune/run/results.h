// Writes the model, the adapter and result.json of a finished run.
//
// Any thread. Errors: those of export_checkpoint().
#pragma once

#include "actors/finetune/run/export.h"

namespace troupe::finetune {

// Returns the contents of result.json, which is written last.
Json write_results(const ExportSource& source, const train::Result& trained, std::optional<double> base_loss);
// For a run that was exported earlier, perhaps by a release that kept the base model's stop tokens.
void warn_unless_export_stops(const ExportSource& source);
Result to_result(const Config& config, const Json& results);
// Returns, for example, "the model is in run/model".
std::string describe_results(const Result& result, const Json& results);

}  // namespace troupe::finetune

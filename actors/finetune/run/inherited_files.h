// Copies the files that an export takes over from the base model and from the run's tokenizer.
//
// Any thread. Errors: Failure, and std::filesystem::filesystem_error.
#pragma once

#include "actors/finetune/run/export.h"

namespace troupe::finetune {

// Copies what `to` lacks, except for hidden files, weights, and directories with weights.
void copy_unchanged_files(const ExportSource& source, const std::filesystem::path& to);
// The copy has the run's chat template, and one of its stop tokens as the EOS token.
void copy_tokenizer(const ExportSource& source, const std::filesystem::path& to);

}  // namespace troupe::finetune

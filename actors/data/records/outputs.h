// Writes the result of a pipeline of troupe.data. Any thread. Errors: those of RecordRun and ShardWriter.
#pragma once

#include <string>

#include "actors/data/records/pipeline.h"
#include "actors/data/report/report_builder.h"
#include "actors/data/write/shard_writer.h"

namespace troupe::data {

// After an interruption or a failure, the finished shards stay in the directory, hidden, and the same
// pipeline continues from them.
RunHistory write_pipeline(detail::RecordPipeline pipeline, const std::string& directory,
                          OutputOptions options);

}  // namespace troupe::data

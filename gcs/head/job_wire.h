// Converts batch jobs between their wire types and the job table's records. Any thread may call these
// functions. Reading throws if a value is out of range.
#pragma once

#include <vector>

#include "core/protocol/jobs.capnp.h"
#include "gcs/jobs/log_tails.h"
#include "gcs/jobs/records.h"

namespace troupe::gcs {

enum class Secrets : std::uint8_t { hidden, included };
inline constexpr const char* kPrivateText = "(private)";

TaskKey read(wire::TaskKey::Reader from);
TaskStatus read(wire::TaskStatus::Reader from);
JobSpec read(wire::JobSpec::Reader from);
JobFilter read(wire::JobFilter::Reader from);
JobUsage read(wire::JobUsage::Reader from);
Submission read(wire::Submission::Reader from);
BatchJob read(wire::BatchJobRecord::Reader from);
std::vector<LogTail> read(wire::JobOutputRecord::Reader from);

void write(wire::TaskKey::Builder to, const TaskKey& from);
void write(wire::JobSpec::Builder to, const JobSpec& from, Secrets secrets);
void write(wire::JobUsage::Builder to, const JobUsage& from);
void write(wire::Submission::Builder to, const Submission& from, Secrets secrets);
// These two leave what others may see of a job that is not shared with them.
void write_summary(wire::Submission::Builder to, const Submission& from);
void hide_details(wire::BatchJob::Builder job);
// Writes the job as users see it, except for its reason.
void write_view(wire::BatchJob::Builder to, const BatchJob& from, bool has_details, Time now);
void write(wire::BatchJobRecord::Builder to, const BatchJob& from);
void write(wire::JobOutputRecord::Builder to, const std::vector<LogTail>& from);

}  // namespace troupe::gcs

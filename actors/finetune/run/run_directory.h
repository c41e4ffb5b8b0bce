// The output directory of a run. Its run.json records what the checkpoints were trained from.
//
// A new run replaces an earlier one in two phases. begin() writes run.next.json and sets the earlier
// checkpoints aside. After the first step, commit() removes the earlier run. Until then, the destructor or
// the next run restores it.
//
// A separate checkpoint_dir has a copy of run.json, so that the run can resume without its output directory.
//
// Owner: the run, which holds a lock on the directory until the destructor. Thread: one at a time. Errors:
// AlreadyExists if another run holds the lock, and InvalidArgument if the directory cannot be resumed.
#pragma once

#include <optional>

#include "actors/finetune/run/datasets.h"
#include "actors/finetune/run/export.h"
#include "troupe/record_file.h"

namespace troupe::finetune {

class RunDirectory {
 public:
  RunDirectory(const Config& config, std::string checkpoint_dir);
  ~RunDirectory();

  std::string checkpoints() const;  // Their directory or URL.
  bool resumes() const { return first_step_ > 0; }
  // These return what the run that is resumed has begun with.
  const DataHistory& data_history() const { return data_history_; }
  std::string hub_revision(const Config& config) const;  // Unless the settings name another one.

  // Starts or resumes a run that ends after `steps`. `stage` has the settings, code and libraries with which
  // the remaining steps are trained. It adds the stages to the source's lineage.
  void begin(ExportSource& source, const Datasets& datasets, const Json& stage, std::uint64_t steps);
  void commit();
  // Returns result.json if the run has already been exported at this step, and as the settings ask.
  std::optional<Json> result_of_step(std::uint64_t step, const Config& config) const;

  std::optional<double> base_val_loss() const;
  void set_base_val_loss(double loss);

 private:
  void check_resumable(const Json& fixed, const Json& settings, std::uint64_t steps) const;
  void adopt_corrected_rows(const Json& fixed, const Json& settings, std::uint64_t rows);
  void record_stage(const Json& stage, std::uint64_t steps);
  void open_separate_checkpoints();
  void restore_earlier_run() const;
  void save() const;

  std::filesystem::path path_;
  std::string checkpoint_dir_;  // It is empty if the checkpoints are in `path_`.
  bool overwrites_, is_committed_ = true;
  std::optional<RecordFile> lock_;
  Json state_ = Json::object();
  DataHistory data_history_;
  std::uint64_t first_step_ = 0;
};

// Returns what the model has besides the base model: the hash of its initial adapter, and its trained tokens.
// Each may be null.
Json describe_additions(const ExportSource& source);

// Reads a run for an export while it may still train. `model` replaces the recorded location of the base
// model unless it is empty.
ExportSource read_export_source(const std::string& directory, const std::string& model);

}  // namespace troupe::finetune

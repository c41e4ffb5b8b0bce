// Finds the models that `troupe eval` names, and puts their files where the harness can load them.
//
// Thread: main. Errors: Failed and Failure.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "actors/finetune/io/files.h"
#include "actors/serve/registry/model_version.h"

namespace troupe::tools {

struct EvaluatedModel {
  std::string name;                            // For people.
  finetune::Json source;                       // As python/harness.py takes it.
  std::optional<serve::ModelVersion> version;  // The scores are stored with it.
  finetune::Json base;                         // The `name` and `revision` of its base model, or null.
};

class ModelFinder {
 public:
  // Copies and exports go to `directory`, which must outlive the evaluation. `base` replaces the base model
  // that a model's files name, unless it is empty. `base_option` is the option that sets it, and differs
  // among the finders of a directory.
  ModelFinder(std::filesystem::path directory, std::optional<std::string> head, std::string base,
              std::string base_option);

  // `step` selects a checkpoint of `troupe train`.
  EvaluatedModel find(const std::string& which, std::optional<std::int64_t> step = {});
  EvaluatedModel find_base(const EvaluatedModel& model);
  // Throws if the model is a deployment that serves another version by now.
  void check_unchanged(const EvaluatedModel& model) const;

 private:
  std::filesystem::path new_directory();
  EvaluatedModel locate_argument(const std::string& which, std::optional<std::int64_t> step);
  EvaluatedModel locate(const std::string& which, std::optional<std::int64_t> step);
  EvaluatedModel from_directory(std::filesystem::path directory, std::string name) const;
  EvaluatedModel from_version(const serve::ModelVersion& version);
  EvaluatedModel from_place(std::string place);
  EvaluatedModel from_run(const std::filesystem::path& run, std::optional<std::int64_t> step);
  EvaluatedModel from_deployment(const std::string& name, bool loads_files);

  std::filesystem::path directory_;
  std::optional<std::string> head_;
  std::string base_;
  std::string base_option_;
  int directories_ = 0;
};

}  // namespace troupe::tools

// A Triton model repository, or the directory of one of its models, among the files of a version.
//
// Thread: any. Errors: InvalidArgument for what Troupe cannot serve, and NotFound for a missing blob.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/registry/model_version.h"
#include "troupe/blob.h"

namespace troupe::serve {

inline constexpr std::string_view kTritonFormat = "triton";

// Judges only by the names of the files.
bool is_triton_repository(const std::vector<ModelFile>& files);

struct TritonModel {
  std::string name;
  std::string directory;                // The top directory is ".".
  std::vector<std::uint32_t> versions;  // Those that its version policy selects, in ascending order.
  std::vector<std::string> steps;       // The models of an ensemble.
  std::string config;                   // As JSON, with its backend and the name of its file.
  std::uint32_t instances = 1;
  bool is_python = false;
  bool is_only_on_cpus = false;  // All of its instance groups are KIND_CPU.
  std::int64_t batch_rows = 0;   // It is 0 without dynamic batching.
  std::int64_t batch_delay_us = 0;

  // Returns whether its replicas take their requests over a link.
  bool runs_concurrently() const { return is_python || !steps.empty(); }
};

struct TritonRepository {
  std::vector<TritonModel> models;
  std::vector<std::string> skipped;                // The fields that affect only speed, and are not applied.
  std::vector<std::string> unused_files;           // No model reads them.
  std::map<std::string, std::string> unsupported;  // The models that are left out, and why.
  bool wants_gpu = false;

  // A single model without a name in its configuration is named `default_name`.
  static TritonRepository read(const std::vector<ModelFile>& files, const std::string& default_name,
                               Blobs& blobs);
  // Returns the model that answers under the deployment's name: the one with that name, the one in the
  // directory `file`, or the only one that is no step of an ensemble. It is empty if there is none.
  std::string main_model(const std::string& deployment, const std::string& file) const;
  std::string to_json() const;  // For the Python runner.
};

}  // namespace troupe::serve

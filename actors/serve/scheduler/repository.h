// The models of a Triton repository, as the replica has described them after loading. All of them belong to
// one version of a deployment. A request names its model among its parameters.
//
// Immutable; any thread. Errors: BadRequest.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/protocol/infer.h"

namespace troupe::serve {

struct RepositoryModel {
  std::string name;
  std::string platform;
  std::vector<std::uint32_t> versions;  // The numbers of its served directories, in ascending order.
  Signature signature;
  std::int64_t max_batch_size = 0;
  bool has_dynamic_batching = false;
  std::map<std::string, std::vector<std::string>> labels;  // By output.
  std::string config;                                      // As JSON.

  // Returns 0 if it has no such version. An empty text selects the latest one.
  std::uint32_t find_version(std::string_view number) const;
  // Tells the replica and write_answer() that the request is for this model. Call it before match().
  void address(InferRequest& request, std::uint32_t version) const;
};

// Returns the version that matched inputs are for, as text. "0" is the latest one.
std::string_view addressed_version(const Values& inputs);

// What a loader reports besides its signature.
struct ModelDescription {
  std::vector<RepositoryModel> models;  // Empty for the other formats.
  std::string main;                     // The model that answers under the deployment's name, or empty.
  std::string warning;
  std::string unbatched;     // Why the loader runs each row alone, or empty.
  bool has_handler = false;  // A Python model defines handle().

  // Asks a model whose format has a description.
  static ModelDescription of(Model& model);
  const RepositoryModel* find(std::string_view name) const;  // Returns null if there is no such model.
  // Returns the model that matched inputs are for, or null if it or the addressed version does not exist.
  const RepositoryModel* addressed_by(const Values& inputs) const;
};

}  // namespace troupe::serve

// What the replica of a Python model has described after loading, such as a model of a Triton repository.
//
// Immutable; any thread. Errors: BadRequest.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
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
  bool is_decoupled = false;                               // It sends any number of responses to a request.
  std::string json;                                        // The whole description.

  // Returns 0 if it has no such version. An empty text selects the latest one.
  std::uint32_t find_version(std::string_view number) const;
  // Tells the replica the id and the outputs of the request, and write_answer() their labels. Call it before
  // match().
  void address(InferRequest& request) const;
};

// What a loader reports besides its signature.
struct ModelDescription {
  std::optional<RepositoryModel> model;  // It is empty for the other formats.
  std::string warning;
  std::string unbatched;  // Why the loader runs each row alone, or empty.
  // What the replicas take over their links: any of infer, generate, http and method.
  std::vector<std::string> operations;
  std::string
      members;  // If it is not empty, the replica has only described an application's classes, as JSON.

  // Asks a model whose format has a description.
  static ModelDescription of(Model& model);
  bool links(std::string_view operation) const;
};

}  // namespace troupe::serve

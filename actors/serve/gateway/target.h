// Finds the model and the version that a path of the Open Inference Protocol names.
//
// Pure; any thread. Errors: BadRequest.
#pragma once

#include <string>
#include <string_view>

#include "actors/serve/scheduler/table.h"

namespace troupe::serve {

// Removes the next segment of the path and returns it percent-decoded, or an empty string at the end.
std::string next_part(std::string_view& path);

// "/MODEL[/versions/VERSION][/ACTION]". The name of the model may have slashes.
struct ModelPath {
  std::string model, version, action;
  bool has_more = false;  // Further segments follow.

  static ModelPath parse(std::string_view path);
};

// It is valid as long as its table.
struct Target : ModelPath {
  std::string deployment;
  const Served* served = nullptr;
  const Served::Version* chosen = nullptr;
  Host* host = nullptr;                     // The member of the chosen version.
  const RepositoryModel* triton = nullptr;  // It is null for the other formats.
  std::uint32_t number = 0;                 // The version that the client is told.

  const Signature& signature() const { return triton != nullptr ? triton->signature : host->signature(); }
};

Target find_target(const Table& table, const ModelPath& path);

}  // namespace troupe::serve

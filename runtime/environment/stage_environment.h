// Provides the environment that a program describes (description.h) on this node.
//
// Thread: stage_environment() blocks, so the control thread must not call it. The other functions are pure.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/base/error.h"

namespace troupe {

// The paths on this node. Each is empty if the program has no such part.
struct StagedEnvironment {
  std::string upload;
  std::string packages;
};

bool describes_environment(const std::vector<std::string>& variables);

// Uses the directory and the packages in place if this node has them at the program's paths. Otherwise, it
// copies the upload into `scratch`, which the caller removes, and installs the packages in the node's cache.
// `head` is as in find_cluster().
Result<StagedEnvironment> stage_environment(std::vector<std::string> variables, const std::string& scratch,
                                            const std::optional<std::string>& head,
                                            const std::function<bool()>& is_canceled);

// Translates the paths that an environment has in a program into those that it has on this node.
class Relocation {
 public:
  Relocation() = default;
  Relocation(const std::vector<std::string>& variables, const StagedEnvironment& staged);

  std::string apply(std::string text) const;
  std::vector<std::string> apply(std::vector<std::string> texts) const;

 private:
  std::vector<std::pair<std::string, std::string>> paths_;
};

}  // namespace troupe

// Resolves methods for callers that use an actor through another class, or from another build.
//
// Owner: a route, as long as its destination is unchanged. Thread: the holder of its lane's lock.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "runtime/call/interface.h"

namespace troupe {

struct ClassFace;

class RouteViews {
 public:
  // `theirs` has the classes of the other build, or is null for the same build.
  RouteViews(std::string class_name, const Interfaces* theirs);

  // Finds a method by its number in a class of this program.
  Result<MethodMatch> find(const ClassFace& of, std::uint16_t method);
  // Finds a method by its key. `types` is as CallRequest::signature.
  Result<MethodMatch> find(std::uint64_t key, const MethodSignature* types);

 private:
  Result<const ClassInterface*> there() const;
  Result<MethodMatch> match_key(std::uint64_t key, const MethodSignature* types) const;

  std::string class_name_;
  bool foreign_;
  const ClassInterface* there_;  // It is null if the class is neither shared nor used for callbacks.
  std::vector<std::pair<const ClassFace*, MethodMap>> maps_;
  std::vector<std::uint64_t> keys_;  // Indexed by method number.
  std::map<std::pair<std::uint64_t, const MethodSignature*>, MethodMatch> by_key_;
};

}  // namespace troupe

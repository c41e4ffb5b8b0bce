// How callers that know an actor by another class than its own, or from another build, find its methods.
//
// Owner: a route, for as long as it leads to one place. Thread: under the baton of its lane.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "runtime/call/interface.h"

namespace troupe {

struct ClassFace;

class RouteViews {
 public:
  // `theirs`: the classes of the other build; null: it is this one.
  RouteViews(std::string class_name, const Interfaces* theirs);

  // By the number in a class of this program.
  Result<std::uint16_t> find(const ClassFace& of, std::uint16_t method);
  // By its signature.
  Result<std::uint16_t> find(std::uint64_t key) const;

 private:
  Result<const ClassInterface*> there() const;

  std::string class_name_;
  bool foreign_;
  const ClassInterface* there_;  // null: it is neither shared nor used for callbacks
  std::vector<std::pair<const ClassFace*, MethodMap>> maps_;
  std::vector<std::uint64_t> keys_;  // by number
};

}  // namespace troupe

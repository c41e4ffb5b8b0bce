// A condition on several parameters, such as `hidden % heads == 0`, in a subset of Python's syntax.
//
// Pure, and constant once it is constructed; any thread.
#pragma once

#include <string>
#include <vector>

#include "actors/sweep/space/value.h"

namespace troupe::sweep {

class Space;

class Constraint {
 public:
  // Throws InvalidArgument for bad syntax, an unknown parameter, or an operand of the wrong type.
  Constraint(const std::string& text, const Space& space);

  // A constraint also holds if one of its parameters is inactive, and so is missing from `parameters`.
  bool holds(const Parameters& parameters) const;
  const std::vector<std::string>& names() const { return names_; }  // Returns the parameters that it uses.

 private:
  class Parser;
  enum class Type : std::uint8_t { number, boolean, other };
  struct Node {
    Type type;
    std::string operation = {};  // It is empty for a parameter or a literal.
    std::size_t left = 0, right = 0;
    std::string parameter = {};
    Value literal = {};
  };

  std::vector<Node> nodes_;  // The root is the last.
  std::vector<std::string> names_;
};

}  // namespace troupe::sweep

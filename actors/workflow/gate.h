// A comparison of two numbers, which decides whether the steps after it run. The functions are pure.
#pragma once

#include <optional>
#include <string>

namespace troupe::workflow {

struct Gate {
  std::string file;  // A JSON object.
  // An operand is a number or a key, in which a dot selects a nested key.
  std::string left, comparison, right;
};

// Returns nothing unless the condition has the form "val_loss < base_val_loss".
std::optional<Gate> parse_gate(const std::string& file, const std::string& condition);

struct GateResult {
  bool is_open = false;
  std::string description;  // The condition with its values.
};

// Throws InvalidArgument if the content lacks a finite number for an operand.
GateResult evaluate_gate(const Gate& gate, const std::string& content);

}  // namespace troupe::workflow

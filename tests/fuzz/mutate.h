// Random changes to the input of a fuzz target.
#pragma once

#include <random>

#include "tests/fuzz/target.h"

namespace troupe::fuzz {

// Applies one to eight changes, some of which copy from `other`. The result has at most 4096 bytes.
void mutate(Input& input, const Input& other, std::mt19937_64& random);

}  // namespace troupe::fuzz

// A short notation for resources in tests.
#pragma once

#include "core/base/resources.h"

namespace troupe::gcs {

inline Resources amounts(double cpu, double gpu = 0) {
  Resources all;
  if (cpu != 0) (void)all.set("cpu", cpu);
  if (gpu != 0) (void)all.set("gpu", gpu);
  return all;
}

}  // namespace troupe::gcs

// The errors of the job client, besides HeadFailed.
#pragma once

#include "actors/support/checked.h"

namespace troupe::jobs {

// The caller has given an invalid value for an option. The `troupe` command reports it as a usage error.
struct InvalidOption : InvalidArgument {
  explicit InvalidOption(std::string message)
      : InvalidArgument(Error(ErrorKind::invalid_argument, std::move(message))) {}
};

}  // namespace troupe::jobs

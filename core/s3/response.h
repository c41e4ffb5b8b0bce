// Interprets the responses of AWS services. All functions are pure.
#pragma once

#include <string>
#include <vector>

#include "core/s3/transfer.h"

namespace troupe::s3 {

enum class Outcome {
  accepted,           // Success, or 404 or 412, which describe the state of the object.
  transient,          // The same request may succeed later.
  throttled,          // The server asks for fewer requests.
  stale_credentials,  // Newer credentials may succeed.
  rejected,
};

Outcome classify(const Answer& answer);

// Returns the bucket's region if an error response names one other than `current`, and "" otherwise.
std::string redirected_region(const Answer& answer, const std::string& current);

// Returns text such as "HTTP status 503 (SlowDown): Reduce your request rate.", with `secrets` removed.
std::string describe_response(const Answer& answer, const std::vector<std::string>& secrets);

}  // namespace troupe::s3

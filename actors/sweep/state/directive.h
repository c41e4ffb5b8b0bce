// Tells a running trial how to proceed. It is plain data, which any thread may use.
#pragma once

#include <cstdint>

namespace troupe::sweep {

struct Directive {
  enum class Kind : std::uint8_t {
    proceed,
    finish,     // It should save its files and exit. It is terminated after the timeout.
    stop,       // It is terminated now.
    interrupt,  // It is terminated now, and runs again when the sweep is resumed.
  };
  Kind kind = Kind::proceed;
  std::int64_t timeout_seconds = 0;
  // The number of reports since the trial was asked to finish. Each restarts the timeout.
  std::uint32_t renewals = 0;
};

}  // namespace troupe::sweep

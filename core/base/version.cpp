#include "core/base/version.h"

namespace troupe {

const char* version() { return TROUPE_VERSION; }

}  // namespace troupe

// The command that evaluates language models.
#pragma once

#include "tools/troupe/command.h"

namespace troupe::tools {

Run add_eval(App& app);

}  // namespace troupe::tools

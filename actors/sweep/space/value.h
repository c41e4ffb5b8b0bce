// What sweeps and other libraries share with their settings' files.
#pragma once

#include "actors/support/settings/value.h"

namespace troupe::sweep {

using settings::JsonText;
using settings::Parameters;
using settings::quote_json;
using settings::show;
using settings::show_number;
using settings::to_json;
using settings::Value;

}  // namespace troupe::sweep

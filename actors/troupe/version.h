// Declares troupe::version(), which returns the version of the linked library.
#pragma once

#include "core/base/version.h"

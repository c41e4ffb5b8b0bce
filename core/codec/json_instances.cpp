#include "core/codec/json_instances.h"

TROUPE_JSON_INSTANCES(template)
